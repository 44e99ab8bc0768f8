package rundir

import (
	"cmp"
	"fmt"
	"os"
	"runtime/debug"
	"strings"

	"coup/checker/specification"
	"coup/internal/format"
	"coup/workload"
)

// An Extension identifies the user's program that defined a run's workload.
type Extension struct {
	Workload string `json:"workload"`
	Package  string `json:"package"`        // import path of the program's main package, or of the package under test
	Path     string `json:"path,omitempty"` // of its executable; empty for a Go test, whose executable is temporary
}

// ExtensionFor returns this program as the Extension for the named workload, or nil if the workload is built in.
func ExtensionFor(name string) *Extension {
	if !workload.IsUserDefined(name) {
		return nil
	}
	e := &Extension{Workload: cmp.Or(name, workload.Default), Package: "unknown"}
	if build, ok := debug.ReadBuildInfo(); ok {
		e.Package = build.Path
	}
	var test bool
	if e.Package, test = strings.CutSuffix(e.Package, ".test"); !test {
		e.Path, _ = os.Executable() // the package alone still identifies the program
	}
	return e
}

// A ProgramError means that this program cannot check or repeat a run, because it lacks the run's workload.
type ProgramError struct{ Needed Extension }

func (e *ProgramError) Error() string {
	n := format.Texts(e.Needed, format.Readable)
	if n.Path == "" {
		return fmt.Sprintf("the workload %s is defined by the Go tests of %s, and not by this program: run the same "+
			"command with a program that registers that workload and calls coup.Main", n.Workload, n.Package)
	}
	return fmt.Sprintf("the workload %s is defined by the program %s (built from %s), and not by this one: run the same "+
		"command with that program", n.Workload, format.Quote(n.Path), n.Package)
}

// CanCheck returns a *ProgramError if the run's model is part of another program.
func (i Info) CanCheck() error {
	if _, own := specification.WorkloadOf(i.Check.Model); own && i.Extension != nil {
		return i.CanRepeat(i.Extension.Workload)
	}
	return nil
}

// CanRepeat returns an error unless this program has the same workload under the name that the run used. The error is a
// *ProgramError if the workload is part of another program.
func (i Info) CanRepeat(name string) error {
	if i.Extension == nil {
		if workload.IsUserDefined(name) {
			return fmt.Errorf("it used coup's own workload %s, which this program replaces: run the same command with coup",
				cmp.Or(name, workload.Default))
		}
		return nil
	}
	if w, _ := workload.Find(name); !workload.IsUserDefined(name) || w.Model() != i.Check.Model {
		return &ProgramError{*i.Extension}
	}
	return nil
}

// RequireProgram returns a *ProgramError if dir is a run whose model is part of another program.
func RequireProgram(dir string) error {
	info, err := LoadInfo(dir)
	if err != nil {
		return nil // whatever reads the run reports this
	}
	return info.CanCheck()
}
