package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/internal/campaign/replay"
	"coup/internal/campaign/search"
	"coup/internal/command/terminal"
	"coup/internal/format"
	"coup/internal/results/archive"
	"coup/internal/results/rundir"
)

// IsRun reports whether a directory holds a single run.
func IsRun(dir string) bool { return Exists(filepath.Join(dir, "run.json")) }

// RunArgument returns the run that the arguments name, or "latest" if there are none.
func RunArgument(args []string) string {
	if len(args) == 0 {
		return "latest"
	}
	return args[0]
}

// FindRun returns the directory of a run or a series of runs. name is a path, a name from "coup runs", or "latest".
func FindRun(directory, name string) (string, error) {
	if name == "latest" {
		dir, err := rundir.Latest(filepath.Join(directory, "runs"))
		if errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("there are no runs in %s yet: start one with `coup verify`", directory)
		}
		if err != nil {
			return "", err
		}
		name = dir
	}
	dir, err := filepath.EvalSymlinks(name)
	if info, missing := os.Stat(dir); missing == nil && !info.IsDir() && IsRun(filepath.Dir(dir)) {
		dir = filepath.Dir(dir) // accept the path of the report, which is what a run prints
	}
	there := err == nil && name != ""
	if there && (IsRun(dir) || archive.At(dir).Dir != "") { // soaks and batches have no run.json
		return filepath.Abs(dir)
	}
	if found, err := archive.Find(directory, name); err == nil { // takes precedence over an unrelated file of that name
		return filepath.Abs(found.Dir)
	}
	if there {
		return "", fmt.Errorf("%s is not a run directory: it has no run.json", terminal.RelativePath(dir))
	}
	return "", fmt.Errorf(
		"there is no run at %s: give a name from `coup runs`, a run directory, or latest", format.Quote(name))
}

// FindSingleRun is like FindRun, but for a series such as a soak it returns the one run that was kept. It fails if
// there are none or several.
func FindSingleRun(directory, name string) (string, error) {
	dir, err := FindRun(directory, name)
	if err != nil || IsRun(dir) {
		return dir, err
	}
	if run := failedRun(dir); run != "" {
		return run, nil
	}
	var kept []string
	clusters, _ := search.Load(dir) // other series have none
	for _, c := range clusters.Clusters {
		if c.Dir != "" && IsRun(c.Dir) {
			kept = append(kept, c.Dir)
		}
	}
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && IsRun(path) {
			kept = append(kept, path)
			return filepath.SkipDir
		}
		return err
	})
	switch {
	case err != nil:
		return "", err
	case len(kept) == 0:
		return "", fmt.Errorf("%s is a series of runs, and none of them was kept: its report shows how to reproduce them",
			terminal.RelativePath(dir))
	case len(kept) > 1:
		return "", fmt.Errorf("%s is a series of runs: name one of them, such as %s", terminal.RelativePath(dir),
			format.Quote(terminal.RelativePath(kept[0])))
	}
	return kept[0], nil
}

// FindFailedRun returns the directory of the run that the user named. A series stands for the run that showed the
// failure with the number in its own verdict, by default the first that is not known. choice then selects that failure.
// If the latest run is a replay without a failure, it stands for the run that it replayed.
func FindFailedRun(cmd *cobra.Command, results, name string, choice *replay.Choice) (string, error) {
	dir, err := FindRun(results, name)
	if err != nil {
		return "", Usage(err)
	}
	if original, signature := replay.Original(results, dir); name == "latest" && original != "" {
		if !cmd.Flags().Changed("failure") {
			choice.Signature = signature
		}
		name = original
	}
	if verdict, _ := rundir.LoadVerdict(dir); !IsRun(dir) && len(verdict.DistinctFailures) > 0 {
		all, number, given := verdict.DistinctFailures, choice.Number, cmd.Flags().Changed("failure")
		if !given {
			number = 1 + max(0, slices.IndexFunc(all, func(f checker.Failure) bool { return f.Known == "" }))
		}
		listed, err := replay.Choice{Number: number}.Pick(all)
		if err != nil {
			return "", Usage(err)
		}
		if run := filepath.Join(dir, filepath.FromSlash(listed.In)); IsRun(run) {
			choice.Signature, choice.Known = listed.Signature, listed.Known
			return run, nil
		} else if given {
			return "", Usagef("--failure %d: the run that showed it was not kept", number)
		}
	}
	if dir, err = FindSingleRun(results, name); err != nil {
		return "", Usage(err)
	}
	return dir, nil
}

// failedRun returns the run that showed the first failure of the series in dir, preferring one that is not known. It
// returns "" if there is none.
func failedRun(dir string) (run string) {
	verdict, _ := rundir.LoadVerdict(dir) // the caller has another way
	for _, f := range verdict.DistinctFailures {
		in := filepath.Join(dir, filepath.FromSlash(f.In))
		if IsRun(in) && f.Known == "" {
			return in
		} else if IsRun(in) && run == "" {
			run = in
		}
	}
	return run
}

// IsDir reports whether path names a directory.
func IsDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// Exists reports whether path names a file or directory.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
