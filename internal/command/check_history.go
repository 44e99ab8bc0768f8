package command

import (
	"context"
	"os"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/guarantee"
	"coup/checker/model"
	"coup/checker/record"
	"coup/history"
	"coup/internal/command/cli"
	"coup/internal/command/historyfile"
	"coup/internal/command/terminal"
	"coup/internal/format"
	"coup/internal/results/report"
	"coup/internal/run/runner"
)

// checkHistory checks a single history file. If options.Pages names a directory, it writes visualizations of the
// violations there.
func (a *app) checkHistory(parent context.Context, path string, options checker.Options, asJSON bool) error {
	pages := options.Pages
	if info, err := os.Stat(pages); err == nil && !info.IsDir() {
		return cli.Usagef("--pages: %s is not a directory", pages)
	}
	begun := time.Now()
	h := historyfile.File{Path: path}
	t := a.terminal(cli.HumanOutput(asJSON))
	stopCtx, _, release := terminal.Interrupts(parent, t)
	defer release()
	t.Step(runner.Step{Name: "check", State: runner.StepBegan})
	report, err := h.Check(stopCtx, options)
	if err != nil {
		t.Step(runner.Step{Name: "check", State: runner.StepFailed, Took: time.Since(begun)})
		return cli.Usage(err)
	}
	t.Step(runner.Step{Name: "check", Detail: format.Of(report.Stats.Invoked, "operation"), State: runner.StepDone,
		Took: time.Since(begun)})
	warnInapplicable(options, report.Scope)
	printHistoryVerdict(t, h, report, pages)
	return cli.Finish(report.Verdict, nil, asJSON, resultOf("", report))
}

// warnInapplicable warns about the declared guarantees that concern none of the checked operations.
func warnInapplicable(options checker.Options, scopes ...*record.Scope) {
	lacks := func(f history.F) bool {
		return !slices.ContainsFunc(scopes, func(s *record.Scope) bool {
			return s == nil || slices.Contains(s.Operations, f)
		})
	}
	if g, _ := guarantee.Parse(options.Consistency); g.Weak() &&
		!slices.ContainsFunc(scopes, func(s *record.Scope) bool { return s == nil || s.Consistency != nil }) {
		cli.Warnf("warning: --consistency has no effect, because it applies to none of the checked objects")
	}
	if options.Isolation != "" && lacks(history.Txn) {
		cli.Warnf("warning: --isolation has no effect, because no transaction was checked")
	}
	if options.Queue != (model.QueueGuarantee{}) && lacks(history.Dequeue) {
		cli.Warnf("warning: --delivery and --ordering have no effect, because no dequeue was checked")
	}
}

// printHistoryVerdict prints the result for a history file. It includes all details, because there is no HTML report to
// refer to.
func printHistoryVerdict(t *terminal.Terminal, h historyfile.File, r checker.Report, pages string) {
	t.Printf("\n")
	if rows := report.Operations(r.Stats); len(rows) > 1 && h.Timed {
		t.Printf("%s  longest period without a successful operation: %s\n\n", t.Table(rows),
			format.Latency(r.Stats.Gap.Length()))
	} else if len(rows) > 1 {
		for i := range rows {
			rows[i] = rows[i][:4] // without latencies
		}
		t.Printf("%s\n%s\n", t.Table(rows),
			t.Paragraph(
				"Some events have no time, so only their order counts. They are shown one second apart."))
	}
	t.Checkers(r.Checkers)
	t.Printf("\n%s",
		t.Paragraph(
			"Not checked, because a history alone does not record them: fault coverage, availability, and whether "+
				"the nodes agreed on leaders, votes and logs."))
	if h.Leases {
		t.Wrapf("Lease reads were required to be linearizable like all other reads, because clock faults are not recorded.")
	}
	meaning := r.Meaning()
	registers := r.Linearizability.Keys > 0
	switch weak := r.Scope != nil && r.Scope.Consistency != nil; {
	case r.Verdict == record.Pass && weak:
		meaning = "the history satisfies " + r.Scope.Consistency.Guarantee
	case r.Verdict == record.Pass && registers:
		meaning = "the history is linearizable"
	case r.Verdict == record.Pass:
		meaning = "no violation was found in the history"
	case r.Verdict == record.Violation && !registers:
		meaning = "the history violates its model"
	case r.Verdict == record.Violation:
		meaning = "the history is not linearizable"
	}
	t.Printf("\n%s", t.Headline(r.Verdict, meaning))
	for _, reason := range r.Reasons {
		t.Printf("  - %s\n", t.Hanging(reason.Text, 4))
		for _, detail := range reason.Details {
			t.Printf("    %s\n", t.Hanging(detail, 6))
		}
		if reason.Hint != "" {
			t.Printf("    %s\n", t.Hanging(format.Readable(reason.Hint), 6))
		}
	}
	t.Scope(r.Scope)
	var selected []string
	for _, path := range historyfile.WritePages(r, pages) {
		selected = append(selected, terminal.RelativePath(path))
	}
	transactions := slices.ContainsFunc(r.Reasons, func(r record.Reason) bool { return r.Drawing != "" })
	switch {
	case len(selected) > 0:
		t.Printf("\n  pages   %s\n", strings.Join(selected, "\n          "))
	case r.Verdict != record.Violation || !registers && !transactions:
	case pages == "":
		t.Printf("\n  use --pages DIR to visualize the violation\n")
	default:
		t.Printf("\n  no visualization could be written to %s\n", terminal.RelativePath(pages))
	}
}
