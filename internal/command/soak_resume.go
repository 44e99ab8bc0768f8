package command

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"coup/internal/campaign/soak"
	"coup/internal/command/terminal"
	"coup/internal/command/testbed"
	"coup/internal/format"
	"coup/internal/results/archive"
	"coup/internal/spec"
)

// automatic is the value of --resume that selects the latest soak with the same command line.
const automatic = "auto"

// findSoak sets f.directory to the soak that --resume selects, if any, and returns a note for the user.
func (f *soakFlags) findSoak(cmd *cobra.Command) (why string, err error) {
	switch f.resume {
	case "":
		return "", nil
	case automatic:
		return f.resumeLatest(cmd)
	}
	if more := specOf(cmd).Lacking(spec.Renewable).Names(); len(more) > 0 {
		return "", fmt.Errorf("a resumed soak keeps its original settings: omit --%s", strings.Join(more, ", --"))
	}
	dir := f.resume
	if dir == "latest" {
		soaks, err := soak.List(f.Options.Results)
		if err != nil || len(soaks) == 0 {
			return "", errors.Join(err, fmt.Errorf("there is no soak in %s", f.Options.Results))
		}
		dir = soaks[0]
	} else if found, err := archive.Find(f.Options.Results, dir); err == nil {
		dir = found.Dir
	}
	if !soak.Exists(dir) {
		return "", fmt.Errorf("there is no soak %s: see `coup runs`", format.Quote(f.resume))
	}
	if err := f.Resumable(dir); err != nil {
		return "", fmt.Errorf("%s cannot be resumed: %w", terminal.RelativePath(dir), err)
	}
	f.directory, err = filepath.Abs(dir)
	runs := filepath.Dir(filepath.Dir(f.directory))
	if filepath.Base(runs) == "runs" && !cmd.Flags().Changed("results") {
		f.Options.Results = terminal.RelativePath(filepath.Dir(runs))
	}
	return "resuming " + terminal.RelativePath(dir), err
}

// resumeLatest selects the latest soak with the same command line. If it cannot be resumed, a new soak starts.
func (f *soakFlags) resumeLatest(cmd *cobra.Command) (why string, err error) {
	dir, err := soak.Latest(f.Options.Results, os.Args[1:], f.testedSystem(cmd))
	if err != nil || dir == "" {
		return "", err
	}
	if err := f.Resumable(dir); err != nil {
		return fmt.Sprintf("starting a new soak, because %s cannot be resumed: %v", terminal.RelativePath(dir), err), nil
	}
	f.directory, err = filepath.Abs(dir)
	return "resuming " + terminal.RelativePath(dir), err
}

// recorded loads the settings of the soak to resume.
func (f *soakFlags) recorded(cmd *cobra.Command) (testbed.Environment, error) {
	e, recorded, err := f.LoadSoak(cmd.Context(), f.directory)
	f.window, f.always, f.origin = recorded.Window, recorded.Always, recorded.Origin
	return e, err
}
