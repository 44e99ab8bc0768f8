package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"coup/internal/archive"
	"coup/internal/report"
	"coup/internal/terminal"
)

func IsRun(folder string) bool { return Exists(filepath.Join(folder, "run.json")) }

// RunArgument is the run that a command line names, which is the latest when it names none.
func RunArgument(args []string) string {
	if len(args) == 0 {
		return "latest"
	}
	return args[0]
}

// FindRun finds the folder of a run.
func FindRun(folder, name string) (string, error) {
	if name == "latest" {
		dir, err := report.Latest(filepath.Join(folder, "runs"))
		if errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("there is no run in %s yet: `coup verify` makes one", folder)
		}
		if err != nil {
			return "", err
		}
		name = dir
	}
	dir, err := filepath.EvalSymlinks(name)
	if info, missing := os.Stat(dir); missing == nil && !info.IsDir() && IsRun(filepath.Dir(dir)) {
		dir = filepath.Dir(dir) // of the report, whose path is what a run prints
	}
	there := err == nil && name != ""
	if there && (IsRun(dir) || archive.At(dir).Dir != "") { // a soak has another record, and a batch has a verdict alone
		return filepath.Abs(dir)
	}
	if found, err := archive.Find(folder, name); err == nil { // whatever else has that name here
		return filepath.Abs(found.Dir)
	}
	if there {
		return "", fmt.Errorf("%s is no run's folder: it has no run.json", terminal.RelativePath(dir))
	}
	return "", fmt.Errorf(
		"there is no run at %s: `coup runs` lists all; give a name from there, the folder of a run, or latest", report.Quote(name))
}

// FindSingleRun finds the folder of a single run, with its history. Of a soak or another series that is the only run
// that was kept.
func FindSingleRun(folder, name string) (string, error) {
	dir, err := FindRun(folder, name)
	if err != nil || IsRun(dir) {
		return dir, err
	}
	var kept []string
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
		return "", fmt.Errorf("%s is a series of runs, and keeps the record of none: its report says how to do them again",
			terminal.RelativePath(dir))
	case len(kept) > 1:
		return "", fmt.Errorf("%s is a series of runs: name one of them, such as %s", terminal.RelativePath(dir), report.Quote(terminal.RelativePath(kept[0])))
	}
	return kept[0], nil
}

func IsDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// Exists reports whether path names a file or directory.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
