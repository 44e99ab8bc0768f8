// Package stored holds data that earlier releases wrote, in each version of each format. Its tests check the runs,
// replay the reproducers and resume the soaks. The tests of cmd/raftnode start a node on each store.
//
// An archive is named after the commit that wrote it. Its files are unchanged, but programs, rendered reports and the
// data of nodes are omitted. When a release changes a format, add an archive that this release wrote.
//
//	488d3b0   store format 4, and run directories
//	322cf55   feature level 2, and a minimized scenario
//	b89ad86   feature level 3
//	b038794   a run directory
//	e1fe2d5   failed-before.json 1, and windows.jsonl 1
//	4d5fa56   a configuration with a retiring voter
//	68a2bfc   crash point coverage 1, and the faults of adaptive schedules
//	1494570   crash point coverage 2, minimized.json, and clusters.json 1
//	df6e438   run.json 2, replay.json, and the cache of --endpoints
//	e68afe1   failed-before.json 2, crash point coverage 3, clusters.json 3, windows.jsonl 2, and control.json 1
//	538fdd4   control.json 2, and stream.1.tsv
//	04ec85d7  course.json, and the flags and fault names that 0.10.0 was the last to accept
//
// The archives without a commit in their names are the input of tests of reports.
package stored

import (
	"archive/tar"
	"compress/gzip"
	"embed"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

//go:embed testdata
var files embed.FS

// Unpack extracts an archive in testdata into a directory.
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
		if err := extract(entries, entry, filepath.Join(dir, entry.Name)); err != nil {
			return err
		}
	}
}

func extract(entries io.Reader, entry *tar.Header, path string) error {
	if entry.FileInfo().IsDir() {
		return os.MkdirAll(path, 0o755)
	}
	content, err := io.ReadAll(entries)
	if err != nil {
		return err
	}
	return os.WriteFile(path, content, 0o644)
}
