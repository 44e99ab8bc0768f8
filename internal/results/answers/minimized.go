package answers

import (
	"fmt"
	"path"
	"path/filepath"
	"strings"

	"coup/checker"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/internal/results/migrate"
	"coup/internal/results/rundir"
)

// Minimized is the script to which `coup bisect` has reduced a failure. It is zero if there is none.
type Minimized struct {
	Signature     string
	Failed, Tries int
	Script        string `text:"whole"`                // the content of the file
	KeepAs        string `json:"keep_as" text:"whole"` // where it belongs in the user's project
	Path          string `json:"-" text:"whole"`       // where it is now
}

// MinimizedOf returns the script for a failure of the run in dir.
func MinimizedOf(dir string, f checker.Failure) (m Minimized) {
	err := rundir.ReadBounded(filepath.Join(dir, rundir.FileMinimized), "faults", rundir.MaxSteps,
		migrate.Minimized(dir).Into(&m))
	if err != nil || !failure.HasSignature(f, m.Signature) {
		return Minimized{}
	}
	m.Path = relative(filepath.Join(dir, rundir.FileScript))
	return m
}

// Lines returns the steps of the script, and the command that makes it a regression test.
func (m Minimized) Lines() []Line {
	if m.Script == "" || !filepath.IsLocal(m.KeepAs) {
		return nil
	}
	steps := Line{Label: Script, Text: fmt.Sprintf("These steps failed in %d of %s:", m.Failed, format.Of(m.Tries, "run"))}
	for line := range strings.Lines(m.Script) {
		if !strings.HasPrefix(line, "#") {
			steps.Block = append(steps.Block, strings.TrimSpace(line))
		}
	}
	return []Line{steps, {Label: Keep, Command: m.KeepCommand()}}
}

// KeepCommand returns the command that copies the script to the regression tests of the project.
func (m Minimized) KeepCommand() string {
	return fmt.Sprintf("mkdir -p %s && cp %s %s", format.Quote(path.Dir(m.KeepAs)), format.Quote(m.Path),
		format.Quote(m.KeepAs))
}
