// Package compat holds fixtures for testing that the programs, flags and stored files of earlier versions still work.
// The oldest fixtures come from commit 488d3b0, and all must keep working in every later release. After a release, add
// its new flags and metrics to the lists in testdata.
package compat

import (
	"archive/tar"
	"compress/gzip"
	"embed"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
)

//go:embed testdata
var files embed.FS

// File returns the content of a file in testdata: flags-coup.txt, flags-raftnode.txt, metrics.txt or status.json.
func File(name string) string {
	text, err := files.ReadFile("testdata/" + name)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// MissingFlags returns the commands and flags in list that the program no longer has, or whose type or shorthand has
// changed.
func MissingFlags(root *cobra.Command, list string) (missing []string) {
	for _, line := range strings.Split(strings.TrimSpace(list), "\n") {
		words, flag, _ := strings.Cut(line, " --")
		c, rest, err := root.Find(strings.Fields(words)[1:])
		if err != nil || len(rest) > 0 {
			missing = append(missing, line)
			continue
		}
		if flag == "" {
			continue
		}
		want := strings.Fields(flag)
		f := c.Flags().Lookup(want[0])
		if f == nil {
			f = c.InheritedFlags().Lookup(want[0])
		}
		if f == nil || f.Value.Type() != want[1] || len(want) > 2 && f.Shorthand != want[2] {
			missing = append(missing, line)
		}
	}
	return missing
}

// Unpack extracts an archive in testdata into a directory. Those named store-*.tar.gz hold a node's data, and the
// others hold a run directory.
func Unpack(name, dir string) error {
	archive, err := files.Open("testdata/" + name)
	if err != nil {
		return err
	}
	defer archive.Close()
	plain, err := gzip.NewReader(archive)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	for entries := tar.NewReader(plain); ; {
		entry, err := entries.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		path := filepath.Join(dir, entry.Name)
		if entry.FileInfo().IsDir() {
			err = os.MkdirAll(path, 0o755)
		} else {
			var content []byte
			if content, err = io.ReadAll(entries); err == nil {
				err = os.WriteFile(path, content, 0o644)
			}
		}
		if err != nil {
			return err
		}
	}
}
