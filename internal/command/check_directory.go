package command

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"coup/checker"
	"coup/internal/command/cli"
	"coup/internal/format"
	"coup/internal/judge/historyfile"
	"coup/internal/present/terminal"
)

// checkDirectory checks all history files and runs below a directory, and prints one row for each.
func (a *app) checkDirectory(parent context.Context, dir string, options checker.Options) error {
	dir, err := filepath.EvalSymlinks(dir) // such as Jepsen's store/latest
	if err != nil {
		return cli.Usage(err)
	}
	t := a.terminal(os.Stdout)
	stopCtx, _, release := terminal.Interrupts(parent, t)
	defer release()
	rows := [][]string{{"history", "operations", "verdict", ""}}
	var verdicts []checker.Verdict
	var scopes []*checker.Scope // of the history files
	enter := func(path string, report checker.Report) {
		if !cli.IsRun(path) {
			scopes = append(scopes, report.Scope)
		}
		why := ""
		if len(report.Reasons) > 0 {
			why = terminal.Shorten(report.Reasons[0].Text, 80)
		}
		name, err := filepath.Rel(dir, path)
		if err != nil {
			name = path
		}
		rows = append(rows, []string{name, format.Count(report.Stats.Invoked), string(report.Verdict), why})
		verdicts = append(verdicts, report.Verdict)
	}
	rest, err := historyfile.CheckAll(stopCtx, dir, options, enter)
	if err != nil {
		return err
	}
	if len(verdicts)+len(rest.Unchecked) == 0 {
		return cli.Usagef("%s is not a run directory and contains no history (.edn, .jsonl, .json, .txt or .log)",
			terminal.RelativePath(dir))
	}
	if len(scopes) > 0 {
		warnInapplicable(options, scopes...)
	}
	declares := options.Isolation != "" || options.Consistency != "" || options.Queue != (checker.QueueGuarantee{})
	if declares && len(scopes) < len(verdicts) {
		cli.Warnf("warning: the given guarantee applies only to history files; a run records its own")
	}
	t.Printf("%s", t.Table(rows))
	if len(rest.Others) > 0 {
		t.Printf("\n%s", t.Paragraph("No history: "+strings.Join(rest.Others, ", ")))
	}
	for _, damage := range rest.Unchecked {
		t.Printf("\n%s", t.Paragraph("Not checked: "+damage))
		verdicts = append(verdicts, checker.Inconclusive)
	}
	worst := checker.Worst(checker.Pass, verdicts...)
	t.Printf("\n%s", t.Headline(worst, worst.Meaning()))
	return cli.Finish(worst, nil, false, nil)
}
