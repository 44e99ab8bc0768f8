package soak

import (
	"errors"
	"path/filepath"
	"slices"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster/pinned"
	"coup/internal/results/rundir"
	"coup/systems"
)

// programDir is the subdirectory of a soak that holds copies of the program and the scripts that it began with.
const programDir = "program"

// programFiles returns the files that the nodes run, as far as coup knows them.
func (k *soaking) programFiles() (paths []string) {
	for _, p := range []*rundir.Program{k.info.Program, k.info.Server} {
		if p != nil {
			paths = append(paths, p.Path)
		}
	}
	if scripted, ok := k.System.(systems.Scripted); ok {
		_, files := scripted.Code()
		paths = append(paths, slices.DeleteFunc(files, func(path string) bool { return !pinned.IsCode(path) })...)
	}
	return paths
}

// checkProgram notes the files of the program that have changed. It ends the soak if a node may have run one of them.
// Only nodes in namespaces run the files of this machine.
func (k *soaking) checkProgram(scope *record.Scope) {
	for _, path := range k.program.Changed() {
		if k.info.Environment != "netns" || k.program.Replaces(path) {
			scope.Note(path + " was changed during the soak. The nodes kept running the earlier version.")
			continue
		}
		k.problems = append(k.problems, record.Reason{Verdict: record.Inconclusive, Checker: checker.NameRun,
			Text: path + " was changed during the soak, and the nodes may have run the new version. Start a new soak."})
	}
}

// keepProgram stores the binary that the nodes ran in the directory of a failed window, for a replay.
func (k *soaking) keepProgram(window string) error {
	if k.info.Program == nil {
		return nil
	}
	copied := rundir.Program{Path: pinned.CopyOf(filepath.Join(k.report.Dir, programDir), k.info.Program.Path)}
	return copied.Keep(window)
}

// Program returns the path of the binary that the soak in dir began with. That is its copy if the file has changed.
func Program(dir string, p *rundir.Program) (string, error) {
	path, err := p.Again(dir, func() (string, error) { return "", errors.ErrUnsupported })
	if err != nil {
		copied := rundir.ProgramAt(pinned.CopyOf(filepath.Join(dir, programDir), p.Path))
		if copied != nil && copied.SHA256 == p.SHA256 {
			return copied.Path, nil
		}
	}
	return path, err
}
