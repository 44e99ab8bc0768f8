package historyfile

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
)

// Rest holds what CheckAll found no verdict for.
type Rest struct {
	Others    []string // the names of files that hold no history
	Unchecked []string // why a history or a run could not be checked
}

// A CheckSeries checks the series of runs in a directory, if there is one. It returns [fs.SkipDir] to omit the
// directory.
type CheckSeries func(ctx context.Context, dir string) (r checker.Report, found bool, err error)

// CheckAll checks all history files, runs and series below a directory, and passes each verdict to each.
func CheckAll(ctx context.Context, dir string, options checker.Options, checkSeries CheckSeries,
	each func(path string, r checker.Report)) (rest Rest, err error) {
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		if isCopy(path) {
			if entry.IsDir() {
				return filepath.SkipDir
			}
			return nil
		}
		if entry.IsDir() {
			if checked, found, err := checkSeries(ctx, path); errors.Is(err, fs.SkipDir) {
				return fs.SkipDir
			} else if found {
				if _, unwritten := errors.AsType[*rundir.UnwrittenError](err); err == nil || unwritten {
					each(path, checked)
					return filepath.SkipDir
				}
				rest.Unchecked = append(rest.Unchecked, terminal.RelativePath(path)+": "+err.Error())
			}
			if !cli.IsRun(path) {
				rest.addSeries(path)
				return nil
			}
			cli.ConserveMemory(path)
			checked, err := report.Check(ctx, path)
			if _, lacking := errors.AsType[*rundir.ProgramError](err); lacking {
				rest.Unchecked = append(rest.Unchecked, terminal.RelativePath(path)+": "+err.Error())
				return filepath.SkipDir
			}
			if _, ok := errors.AsType[*rundir.UnwrittenError](err); err != nil && !ok {
				return err
			}
			each(path, checked)
			return filepath.SkipDir
		}
		if !entry.Type().IsRegular() || !Is(path) {
			return nil
		}
		h := File{Path: path}
		checked, err := h.Check(ctx, options)
		var damage *history.FormatError
		foreign := errors.As(err, &damage) && damage.Foreign
		switch {
		case err == nil:
			each(path, checked)
		case !foreign && extension(path) == ".edn" || extension(path) == ".jsonl" || strings.HasPrefix(entry.Name(), "history"):
			rest.Unchecked = append(rest.Unchecked, err.Error())
		default:
			rest.Others = append(rest.Others, entry.Name())
		}
		return nil
	})
	return rest, err
}

// addSeries adds any other series that did not pass. The runs that it has kept may not show why.
func (r *Rest) addSeries(dir string) {
	if !cli.Exists(filepath.Join(dir, report.FileSeries)) {
		return
	}
	if stored, err := rundir.LoadVerdict(dir); err != nil {
		r.Unchecked = append(r.Unchecked, err.Error())
	} else if stored.Verdict != record.Pass {
		r.Unchecked = append(r.Unchecked, fmt.Sprintf("%s: its stored verdict is %s", terminal.RelativePath(dir), stored.Verdict))
	}
}

// isCopy reports whether path is one of the derived files that Jepsen stores next to a history: the same operations in
// another format or split by key, or Jepsen's own results.
func isCopy(path string) bool {
	originals := []string{"history.edn"}
	switch strings.TrimSuffix(filepath.Base(path), ".gz") {
	case "jepsen.log":
		originals = append(originals, "history.txt")
	case "history.txt", "results.edn", "test.edn", "independent":
	default:
		return false
	}
	return slices.ContainsFunc(originals, func(name string) bool {
		original := filepath.Join(filepath.Dir(path), name)
		return cli.Exists(original) || cli.Exists(original+".gz")
	})
}
