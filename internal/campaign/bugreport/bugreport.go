// Package bugreport writes a failure as a report for the issue tracker of the system under test: a directory with
// Markdown text and the files that it mentions. Its readers know their product, and need not know coup.
package bugreport

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"coup/checker"
	"coup/cluster"
	"coup/internal/campaign/bisect"
	"coup/internal/campaign/replay"
	"coup/internal/judge/failure"
	"coup/internal/judge/recurrence"
	"coup/nemesis"
)

// TextFile is the name of the Markdown text in a report's directory.
const TextFile = "README.md"

// A Report is a failure with everything that is known about it.
type Report struct {
	// Software starts the nodes. It is nil if the system is no longer available, and the report then has no commands.
	Software cluster.Software
	// Project is the directory to which the nodes' relative paths refer. Empty means the working directory.
	Project string
	// Dockerfile is the file from which the nodes' image is built, with its directory as the context. It is empty unless
	// coup builds the image.
	Dockerfile string

	run       *replay.Recording // the run whose logs and data are shown; the minimized one, if it is still there
	failure   checker.Failure   // of that run
	steps     []replay.Step
	minimized *bisect.Summary // nil if the failure was not minimized
	command   string          // that repeats the recorded run
}

// Load prepares the report for a failure of a recorded run. own lists the system's custom faults.
func Load(ctx context.Context, run *replay.Recording, f checker.Failure, own []nemesis.Fault) (*Report, error) {
	r := &Report{run: run, failure: f, command: run.Options.Repeat}
	summary, err := bisect.LoadSummary(run.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err != nil || !failure.HasSignature(f, summary.Signature) {
		if err := run.Focus(f); err != nil {
			return nil, err
		}
		r.steps = replay.Steps(run.Faults, own, run.Options.LoseUnsynced)
		return r, nil
	}
	r.steps, r.minimized = summary.Faults, &summary
	// The evidence of the minimized run fits the steps. If that run was deleted, the recorded one shows the same failure.
	if small, err := replay.Load(summary.Run); err == nil {
		failures, _ := replay.Failures(ctx, small.Dir)
		if same, match := recurrence.Compare(f, checker.Report{DistinctFailures: failures}); match >= recurrence.Similar {
			r.run, r.failure = small, same
		}
	}
	return r, nil
}

// Minimized reports whether the steps are the result of a minimization.
func (r *Report) Minimized() bool { return r.minimized != nil }

// Write creates the directory dir with the report. It refuses a directory that is not empty, and leaves nothing behind
// if it fails.
func (r *Report) Write(dir string) error {
	if entries, err := os.ReadDir(dir); len(entries) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s exists, and is not an empty directory: name a new one", dir)
	}
	root, err := os.OpenRoot(r.run.Dir) // a downloaded run must not lead to other files
	if err != nil {
		return err
	}
	defer root.Close()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err = r.write(root.FS(), dir); err != nil {
		entries, _ := os.ReadDir(dir)
		for _, e := range entries {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	return err
}

func (r *Report) write(run fs.FS, dir string) error {
	logs, err := r.copyLogs(run, dir)
	if err != nil {
		return err
	}
	if err := r.copyImages(run, dir); err != nil {
		return err
	}
	restart, err := r.writeRestart(run, dir)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, TextFile), []byte(r.text(run, logs, restart)), 0o644)
}
