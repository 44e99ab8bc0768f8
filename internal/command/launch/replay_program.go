package launch

import (
	"context"
	"fmt"
	"os"

	"coup/internal/campaign/exactreplay"
	"coup/internal/command/terminal"
	"coup/internal/format"
	"coup/internal/results/rundir"
	"coup/internal/usage"
)

// useProgram selects the program that the run tested, or for git bisect its current build. That also comes first if it
// is identical: in a checkout that has moved, a launcher then still finds the files beside it.
func (r *Replay) useProgram(ctx context.Context, tested *rundir.Program) (notes []string, err error) {
	r.run.Options.Binary = r.Recording.NamedBinary()
	current, unavailable := r.run.Testbed.PrepareProgram(r.run.withResults(ctx), r.run.System, r.run.Options.Binary)
	if r.CurrentBuild {
		return []string{"testing " + terminal.RelativePath(current)}, unavailable
	}
	if unavailable == nil && r.Recording.Tested(current) {
		return nil, nil
	}
	if r.run.Options.Binary, err = tested.Again(r.Dir, r.MakeTemporaryDir); err != nil {
		return nil, usage.Errorf("%s cannot be replayed with its original binary: %w. Use --binary to choose which %s to test",
			terminal.RelativePath(r.Dir), err, r.run.System.Name())
	}
	if unavailable != nil {
		return []string{"using the binary saved with the run; to test another, use --binary"}, nil
	}
	current = terminal.RelativePath(current)
	return []string{fmt.Sprintf("using the binary saved with the run. %s differs from it; to test that, use --binary %s",
		current, format.Quote(current))}, nil
}

// MakeTemporaryDir creates the directory for a copy of the binary.
func (r *Replay) MakeTemporaryDir() (dir string, err error) {
	r.TemporaryDir, err = exactreplay.MkdirTemp("", "coup-tests-")
	return r.TemporaryDir, err
}

// Forget removes the copy of the binary.
func (r *Replay) Forget() {
	if r.TemporaryDir != "" {
		_ = os.RemoveAll(r.TemporaryDir)
	}
}
