package file

import (
	"cmp"
	"context"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Product returns the version of the product under test and the path of its server program. The program that a node
// starts is often only a shell. Either result is empty if it is not known.
func (s *System) Product(ctx context.Context) (version, program string) {
	switch {
	case s.attached() || s.containers():
		return "", ""
	case s.root != "":
		out, _ := exec.CommandContext(ctx, "dpkg-query", "--admindir="+filepath.Join(s.root, "var/lib/dpkg"), "--show",
			"--showformat=${Version}", s.Packages[0]).Output()
		return makersVersion(string(out)), ""
	}
	for _, word := range slices.Concat(s.Start, s.Needs) {
		program = cmp.Or(program, s.made[word])
	}
	if len(s.Start) > 0 && program == "" {
		name := s.Start[0]
		if slices.Contains([]string{"sh", "bash"}, filepath.Base(name)) && len(s.Needs) > 0 {
			name = s.Needs[0]
		}
		if found, _ := filepath.Glob(name); strings.Contains(name, "/") && len(found) > 0 {
			name = found[len(found)-1]
		}
		program, _ = s.program(name)
	}
	return s.Version(ctx), program
}
