// Package coverage converts stored crash point coverage to today's form. It is apart from the other migrations because
// those import the nemesis, which depends on the reader of these files.
package coverage

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Version is the version of a coverage file, including the way points are named. Version 1 has the counts of a single
// build, which it does not name, and no classes. Version 2 has no situations, so all count as untried.
const Version = 3

// Decode decodes a coverage file of any version. build is used if the file does not name its own.
func Decode(text []byte, build string, into any) error {
	var header struct{ Version int }
	err := json.Unmarshal(text, &header)
	switch {
	case err != nil:
		return err
	case header.Version < 1 || header.Version > Version:
		return fmt.Errorf("it has version %d, and this program reads versions 1 to %d", header.Version, Version)
	case header.Version == 1:
		if text, err = addBuild(text, build); err != nil {
			return err
		}
	}
	return json.Unmarshal(text, into)
}

// addBuild converts a file of version 1.
func addBuild(text []byte, build string) ([]byte, error) {
	var stored struct {
		Triggers map[string]int
		Points   map[string]struct {
			Seen, Hits map[string]int
			Misses     int
		}
	}
	if err := json.Unmarshal(text, &stored); err != nil {
		return nil, err
	}
	type object = map[string]any
	points := object{}
	for name, p := range stored.Points {
		hits := 0
		for _, n := range p.Hits {
			hits += n
		}
		points[name] = object{"seen": p.Seen, "hits": p.Hits, "misses": p.Misses, "builds": object{build: hits}}
	}
	return json.Marshal(object{"version": Version, "triggers": stored.Triggers, "points": points, "ungrouped": true,
		"builds": []object{{"id": build, "triggers": stored.Triggers}}})
}

// A File is a file with the coverage of one build.
type File struct{ Path, Build string }

// maxFiles is the number of files of other builds that a new coverage file takes over.
const maxFiles = 5

// FilesOfBuilds returns the latest files of version 1 in dir, the oldest first. Each build had its own, named after the
// system and the digest of the program. build is the ID of the current build, which has existed since changed.
func FilesOfBuilds(dir, system, program, build string, changed time.Time) (files []File) {
	modified := func(name string) time.Time {
		info, err := os.Stat(filepath.Join(dir, name))
		if err != nil {
			return time.Time{}
		}
		return info.ModTime()
	}
	prefix := system + "-"
	names, _ := fs.Glob(os.DirFS(dir), prefix+strings.Repeat("[0-9a-f]", len(program))+".json") // the pattern is valid
	slices.SortFunc(names, func(a, b string) int { return modified(a).Compare(modified(b)) })
	for i, name := range names {
		digest := strings.TrimSuffix(name[len(prefix):], ".json")
		switch {
		case digest == program && modified(name).After(changed):
			files = append(files, File{filepath.Join(dir, name), build})
		case i >= len(names)-maxFiles:
			files = append(files, File{filepath.Join(dir, name), "v1-" + digest})
		}
	}
	return files
}

// StoredNames returns the names under which a coverage file or a recorded fault may have a crash point or class. The
// earliest ones have it in lower case, which cannot be converted before the point is seen again.
func StoredNames(point string) [2]string { return [2]string{point, strings.ToLower(point)} }
