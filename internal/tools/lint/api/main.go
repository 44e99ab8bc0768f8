// Command api checks that Go programs written against an earlier commit of coup still compile.
//
// The directory releases holds a snapshot of each release's API, so the check needs no git history and works in a
// shallow clone. The snapshot releases/next.txt follows the working tree. It protects a name from the commit that adds
// it, even if nobody records the next release. Run these commands in this directory:
//
//	go run .                   compare the working tree with every snapshot, and find names that are in none
//	go run . -update           add the working tree's new names to releases/next.txt
//	go run . -record COMMIT    add the snapshot of a released commit
//
// It is a module of its own, so that apidiff does not become a dependency of coup's users.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// root is the repository's root directory.
const root = "../../../.."

// guaranteed lists the packages whose API every later release must keep. The guarantee extends to the types of other
// packages that appear in their signatures.
var guaranteed = []string{
	"coup", "coup/couptest", "coup/checker", "coup/cluster", "coup/history", "coup/workload",
	"coup/host", "coup/host/pebblefs", "coup/host/raftlog",
	"coup/systems", "coup/systems/conformance", "coup/systems/file/kit",
	"coup/raftnode/api", "coup/raftnode/client",
}

// next is the name of the snapshot that follows the working tree.
const next = "next"

func main() {
	commit := flag.String("record", "", "add the snapshot of this commit instead of checking")
	update := flag.Bool("update", false, "record the working tree's new names, if it is compatible with all snapshots")
	flag.Parse()
	var err error
	if *commit != "" {
		err = record(*commit)
	} else {
		err = check(root, ".", *update)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "api:", err)
		os.Exit(1)
	}
}

// check compares the module in tree with every snapshot below dir. Guaranteed names that are missing from the snapshot
// next are an error, or are recorded if update is set.
func check(tree, dir string, update bool) error {
	releases, err := readSnapshots(dir)
	if err != nil {
		return err
	}
	conflicts, err := os.ReadFile(filepath.Join(dir, "conflicts.txt"))
	if err != nil {
		return err
	}
	// A type that a release exposed must keep its name even if no guaranteed package refers to it today.
	all, err := load(tree, fromExportData, func(path string) bool { return !isInternal(path) })
	if err != nil {
		return err
	}
	problems, err := compare(releases, snapshot(all), string(conflicts))
	if err != nil {
		return err
	}
	if len(problems) > 0 {
		return fmt.Errorf("incompatible changes:\n%s\nRestore the old API. If only %q is listed above, and those names "+
			"were never released, delete releases/%s.txt and run make api", strings.Join(problems, "\n"), next, next)
	}
	current := snapshot(slices.DeleteFunc(all, func(p *types.Package) bool {
		return !slices.Contains(guaranteed, p.Path())
	}))
	if update {
		return os.WriteFile(snapshotFile(dir, next), []byte(current), 0o644)
	}
	added, err := additions(cmp.Or(releases[next], snapshot(nil)), current)
	if err != nil {
		return err
	}
	if len(added) > 0 {
		return fmt.Errorf("these public names are in no snapshot, so nothing protects them:\n%s\nRun make api, and "+
			"commit internal/tools/lint/api/releases/%s.txt", strings.Join(added, "\n"), next)
	}
	fmt.Printf("the API is compatible with %d snapshots\n", len(releases))
	return nil
}

func snapshotFile(dir, name string) string { return filepath.Join(dir, "releases", name+".txt") }

// readSnapshots returns the snapshots below dir, by name.
func readSnapshots(dir string) (map[string]string, error) {
	files, err := filepath.Glob(snapshotFile(dir, "*"))
	if err != nil || len(files) == 0 {
		return nil, errors.New("no snapshots in the directory releases; run this command in internal/tools/lint/api")
	}
	releases := map[string]string{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		releases[strings.TrimSuffix(filepath.Base(file), ".txt")] = string(text)
	}
	return releases, nil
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
	return os.WriteFile(snapshotFile(".", commit), []byte(snapshot(all)), 0o644)
}
