// Command api checks that Go programs written against a released commit of coup still compile.
//
// The directory releases holds a snapshot of each release's API, so the check needs no git history and works in a
// shallow clone. Run these commands in this directory:
//
//	go run .                   compare the working tree with every snapshot
//	go run . -record COMMIT    add the snapshot of a released commit
//
// It is a module of its own, so that apidiff does not become a dependency of coup's users.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// root is the repository's root directory.
const root = "../../.."

// guaranteed lists the packages whose API every later release must keep. The guarantee extends to the types of other
// packages that appear in their signatures.
var guaranteed = []string{
	"coup", "coup/couptest", "coup/checker", "coup/cluster", "coup/history", "coup/workload",
	"coup/host", "coup/host/pebblefs", "coup/host/raftlog",
	"coup/systems", "coup/systems/conformance", "coup/systems/file/kit",
	"coup/raftnode/api", "coup/raftnode/client",
}

func main() {
	commit := flag.String("record", "", "add the snapshot of this commit instead of checking")
	flag.Parse()
	var err error
	if *commit != "" {
		err = record(*commit)
	} else {
		err = check()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "api:", err)
		os.Exit(1)
	}
}

// check compares the working tree with every snapshot.
func check() error {
	files, err := filepath.Glob("releases/*.txt")
	if err != nil || len(files) == 0 {
		return errors.New("no snapshots in the directory releases; run this command in internal/lint/api")
	}
	releases := map[string]string{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		releases[strings.TrimSuffix(filepath.Base(file), ".txt")] = string(text)
	}
	conflicts, err := os.ReadFile("conflicts.txt")
	if err != nil {
		return err
	}
	// A type that a release exposed must keep its name even if no guaranteed package refers to it today.
	all, err := load(root, fromExportData, func(path string) bool { return !isInternal(path) })
	if err != nil {
		return err
	}
	problems, err := compare(releases, snapshot(all), string(conflicts))
	if err != nil {
		return err
	}
	if len(problems) > 0 {
		return fmt.Errorf("incompatible changes:\n%s", strings.Join(problems, "\n"))
	}
	fmt.Printf("the API is compatible with %d releases\n", len(releases))
	return nil
}

// record writes the snapshot of a commit.
func record(commit string) error {
	dir, err := os.MkdirTemp("", "coup-api-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	archive := filepath.Join(dir, "source.tar")
	for _, command := range [][]string{
		{"git", "-C", root, "archive", "-o", archive, commit},
		{"tar", "-C", dir, "-xf", archive},
	} {
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("extract commit %s: %w: %s", commit, err, out)
		}
	}
	all, err := load(dir, fromSource, func(path string) bool { return slices.Contains(guaranteed, path) })
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join("releases", commit+".txt"), []byte(snapshot(all)), 0o644)
}
