package file

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"
)

// Product returns the version of the product under test and the path of its server program. The program that a node
// starts is often only a shell. Either result is empty if it is not known.
func (s *System) Product(ctx context.Context) (version, program string) {
	if s.attached() || s.containers() {
		return "", ""
	}
	if s.Server != "" && s.release == "" { // Program has returned the server itself
		return s.Version(ctx), ""
	}
	for _, word := range slices.Concat(s.Start, s.Needs) {
		program = cmp.Or(program, s.made[word])
	}
	if len(s.Start) > 0 && program == "" {
		program = s.installedServer()
	}
	return s.Version(ctx), program
}

// installedServer returns the path of the server program on this machine or in the unpacked release, or "".
func (s *System) installedServer() string {
	name := s.tested()
	if slices.Contains([]string{"sh", "bash"}, filepath.Base(name)) && len(s.Needs) > 0 {
		name = s.Needs[0]
	}
	switch {
	case s.release != "" && filepath.IsAbs(name):
		return lastMatch(filepath.Join(s.root, name))
	case s.release != "":
		return cmp.Or(lastMatch(filepath.Join(s.root, "usr/sbin", name)), lastMatch(filepath.Join(s.root, "usr/bin", name)))
	case strings.Contains(name, "/"):
		name = cmp.Or(lastMatch(name), name)
	}
	program, _ := s.program(name)
	return program
}

// lastMatch returns the last path that matches a glob pattern, or "".
func lastMatch(pattern string) string {
	found, _ := filepath.Glob(pattern)
	if len(found) == 0 {
		return ""
	}
	return found[len(found)-1]
}
