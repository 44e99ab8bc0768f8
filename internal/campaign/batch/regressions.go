package batch

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"coup/internal/campaign/regression"
	"coup/internal/spec"
)

// RegressionCells returns a cell for each of the profile's regression tests. The Tested field of its cells must be set.
func (p Profile) RegressionCells() (cells []Cell, err error) {
	if p.Regressions == "" {
		return nil, nil
	}
	if _, err := os.Lstat(p.Regressions); errors.Is(err, fs.ErrNotExist) && p.Regressions == regression.Directory {
		return nil, nil
	}
	files, err := regression.List(p.Regressions)
	for _, f := range files {
		cells = append(cells, p.cellOfSystem(f.System).playing(f))
	}
	return cells, err
}

// cellOfSystem returns the first cell that tests a system, preferably on real nodes. If none does, the system may have
// been renamed, so it returns the first of the others.
func (p Profile) cellOfSystem(system string) Cell {
	unversioned := func(name string) string { return strings.Split(name, "@")[0] }
	distance := func(c Cell) (d int) {
		if unversioned(c.Tested) != unversioned(system) {
			d += 2
		}
		if c.spec().Is("env", "sim") {
			d++
		}
		return d
	}
	return slices.MinFunc(p.Cells, func(a, b Cell) int { return distance(a) - distance(b) })
}

// playing returns the cell that plays a regression test with the program, the nodes and the known failures of c.
func (c Cell) playing(f regression.File) Cell {
	own := c.spec()
	command := own.Only(spec.Replayed | spec.Environment | spec.Checks).Lacking(spec.NeedsSimulator).For("run")
	if own.Has("containers") {
		command = command.WithAll("containers", strings.Split(own.Value("containers"), ","))
	}
	return Cell{Name: "regression " + filepath.Base(f.Path), Program: c.Program, Sought: f.Sought(),
		Command: command.With("faults", regression.Faults(f.Path)).Args(),
		Entries: c.Entries, Prepare: c.Prepare, Lasts: f.Lasts()}
}
