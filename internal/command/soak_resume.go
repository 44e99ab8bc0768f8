package command

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/docker"
	"coup/internal/campaign/soak"
	"coup/internal/command/cli"
	"coup/internal/present/archive"
	"coup/internal/present/report"
	"coup/internal/present/terminal"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/systems"
)

// automatic is the value of --resume that selects the latest soak with the same command line.
const automatic = "auto"

// findSoak sets f.directory to the soak that --resume selects, if any, and returns a note for the user.
func (f *soakFlags) findSoak(cmd *cobra.Command) (why string, err error) {
	switch f.resume {
	case "":
		return "", nil
	case automatic:
		return f.resumeLatest()
	}
	var more []string
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		if !slices.Contains([]string{"resume", "results", "json", "verbose"}, flag.Name) {
			more = append(more, "--"+flag.Name)
		}
	})
	if len(more) > 0 {
		return "", fmt.Errorf("a resumed soak keeps its original settings: omit %s", strings.Join(more, ", "))
	}
	dir := f.resume
	if dir == "latest" {
		soaks, err := soak.List(f.options.Results)
		if err != nil || len(soaks) == 0 {
			return "", errors.Join(err, fmt.Errorf("there is no soak in %s", f.options.Results))
		}
		dir = soaks[0]
	} else if found, err := archive.Find(f.options.Results, dir); err == nil {
		dir = found.Dir
	}
	if !soak.Exists(dir) {
		return "", fmt.Errorf("there is no soak %s: see `coup runs`", report.Quote(f.resume))
	}
	if err := soak.Resumable(dir); err != nil {
		return "", fmt.Errorf("%s cannot be resumed: %w", terminal.RelativePath(dir), err)
	}
	f.directory, err = filepath.Abs(dir)
	return "resuming " + terminal.RelativePath(dir), err
}

// resumeLatest selects the latest soak with the same command line. If it cannot be resumed, a new soak starts.
func (f *soakFlags) resumeLatest() (why string, err error) {
	dir, err := soak.Latest(f.options.Results, os.Args[1:])
	if err != nil || dir == "" {
		return "", err
	}
	if err := soak.Resumable(dir); err != nil {
		return fmt.Sprintf("starting a new soak, because %s cannot be resumed: %v", terminal.RelativePath(dir), err), nil
	}
	f.directory, err = filepath.Abs(dir)
	return "resuming " + terminal.RelativePath(dir), err
}

// recorded loads the settings of the soak to resume. The node binary must be unchanged.
func (f *soakFlags) recorded(cmd *cobra.Command) (e environment, err error) {
	refuse := func(err error) error {
		return cli.Usagef("--resume: %s cannot be resumed: %w", terminal.RelativePath(f.directory), err)
	}
	info, recorded, err := soak.Recorded(f.directory)
	if err != nil {
		return e, refuse(err)
	}
	o := runner.Defaults()
	if err := json.Unmarshal(info.Options, &o); err != nil {
		return e, refuse(err)
	}
	o.Results, f.window, f.always = f.options.Results, recorded.Window, recorded.Always
	if o.Pods != nil {
		f.app.usePods(o.Pods)
		// The helpers of the killed soak would keep the pods from being used.
		if _, err := f.app.pods.Clean(cmd.Context(), false, false); err != nil {
			return e, err
		}
	}
	if f.system, err = f.app.findSystem(o.System, o.Containers...); err != nil {
		return e, refuse(err)
	}
	if len(o.Faults) > 0 {
		if f.selected, err = nemesis.Parse(strings.Join(o.Faults, ","), systems.Faults(f.system)...); err != nil {
			return e, refuse(err)
		}
	}
	if info.Program != nil {
		if o.Binary, err = info.Program.Again(f.directory,
			func() (string, error) { return "", errors.ErrUnsupported }); err != nil {
			return e, refuse(err)
		}
	}
	f.options = o
	if e, err = f.app.chooseFor(cmd.Context(), info.Environment, f.system); err != nil {
		return e, err
	}
	if e.clean != nil {
		_, err = e.clean(cmd.Context(), docker.CleanOptions{}) // remove the cluster of the killed soak
	}
	return e, err
}
