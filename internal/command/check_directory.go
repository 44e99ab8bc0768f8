package command

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"coup/checker"
	"coup/history"
	"coup/internal/cli"
	"coup/internal/format"
	"coup/internal/report"
	"coup/internal/terminal"
)

// checkFolder checks all history files and runs below a directory, and prints one row for each.
func (a *app) checkFolder(parent context.Context, folder string, options checker.Options) error {
	folder, err := filepath.EvalSymlinks(folder) // such as Jepsen's store/latest
	if err != nil {
		return cli.Usage(err)
	}
	t := a.terminal(os.Stdout)
	stopCtx, _, release := terminal.Interrupts(parent, t)
	defer release()
	rows := [][]string{{"history", "operations", "verdict", ""}}
	var verdicts []checker.Verdict
	var others, unread []string // files that hold no history, and damaged histories
	enter := func(path string, report checker.Report) {
		why := ""
		if len(report.Reasons) > 0 {
			why = terminal.Shorten(report.Reasons[0].Text, 80)
		}
		name, err := filepath.Rel(folder, path)
		if err != nil {
			name = path
		}
		rows = append(rows, []string{name, format.Count(report.Stats.Invoked), string(report.Verdict), why})
		verdicts = append(verdicts, report.Verdict)
	}
	err = filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || stopCtx.Err() != nil {
			return errors.Join(err, stopCtx.Err())
		}
		if isCopy(path) {
			if entry.IsDir() {
				return filepath.SkipDir
			}
			return nil
		}
		if entry.IsDir() {
			if _, err := os.Stat(filepath.Join(path, "run.json")); err != nil {
				return nil
			}
			judged, err := report.Check(stopCtx, path)
			if _, lacking := errors.AsType[*report.ProgramError](err); lacking {
				unread = append(unread, terminal.RelativePath(path)+": "+err.Error())
				return filepath.SkipDir
			}
			if _, ok := errors.AsType[*report.UnwrittenError](err); err != nil && !ok {
				return err
			}
			enter(path, judged)
			return filepath.SkipDir
		}
		if !entry.Type().IsRegular() || !isHistory(path) {
			return nil
		}
		h := loneHistory{path: path}
		report, err := h.check(stopCtx, options)
		var damage *history.FormatError
		foreign := errors.As(err, &damage) && damage.Foreign
		switch {
		case err == nil:
			enter(path, report)
		case !foreign && ending(path) == ".edn" || ending(path) == ".jsonl" || strings.HasPrefix(entry.Name(), "history"):
			unread = append(unread, err.Error())
		default:
			others = append(others, entry.Name())
		}
		return nil
	})
	if err != nil {
		return err
	}
	if len(verdicts)+len(unread) == 0 {
		return cli.Usagef("%s is not a run directory and contains no history (.edn, .jsonl, .json, .txt or .log)",
			terminal.RelativePath(folder))
	}
	t.Printf("%s", t.Table(rows))
	if len(others) > 0 {
		t.Printf("\n%s", t.Paragraph("No history: "+strings.Join(others, ", ")))
	}
	for _, damage := range unread {
		t.Printf("\n%s", t.Paragraph("Not checked: "+damage))
		verdicts = append(verdicts, checker.Inconclusive)
	}
	worst := checker.Worst(checker.Pass, verdicts...)
	t.Printf("\n%s", t.Headline(worst, worst.Meaning()))
	return cli.Finish(worst, nil, false, nil)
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
