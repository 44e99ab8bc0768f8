package file

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"coup/cluster/pinned"
	"coup/systems"
)

var _ systems.Scripted = (*System)(nil)

// maxCodeFiles bounds the time that it takes to identify a build.
const maxCodeFiles = 1000

// Code implements systems.Scripted. The files are those that start and environment name, also within a word such as a
// class path or a shell command. A script's neighbors with the same extension count too, because it may import
// them.
func (s *System) Code() (description string, files []string) {
	description = fmt.Sprintf("%q %q %q %q %q", s.Start, s.Environment, s.description.Files, s.Image, s.content)
	if s.Formation != nil {
		description += fmt.Sprintf(" %v", *s.Formation)
	}
	if s.containers() { // the paths are inside the image
		return description, nil
	}
	texts := slices.Concat(s.arguments(), slices.Collect(maps.Values(s.Environment)))
	if s.Server != "" && !s.attached() {
		texts = append(texts, s.Start[0], s.Server)
	}
	for _, text := range texts {
		for _, word := range append(strings.FieldsFunc(text, separatesPaths), text) {
			if made := s.made[word]; made != "" {
				word = made
			} else if !filepath.IsAbs(word) {
				word = filepath.Join(s.dir, word)
			}
			files = append(files, filesNamedBy(word)...)
		}
	}
	slices.Sort(files)
	files = slices.Compact(files)
	return description, files[:min(len(files), maxCodeFiles)]
}

func separatesPaths(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`:;,="'`, r) }

// filesNamedBy returns the regular file at a path and, for a script, its neighbors. As in a Java class path, dir/*
// stands for the JAR files in dir.
func filesNamedBy(path string) (files []string) {
	dir, extension := filepath.Dir(path), filepath.Ext(path)
	switch {
	case filepath.Base(path) == "*":
		extension = ".jar"
	case !isRegular(path):
		return nil
	case !pinned.IsScript(path):
		return []string{path}
	}
	entries, _ := os.ReadDir(dir) // a build is then told apart by its other files
	for _, entry := range entries {
		if name := filepath.Join(dir, entry.Name()); filepath.Ext(name) == extension && isRegular(name) {
			files = append(files, name)
		}
	}
	return files
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
