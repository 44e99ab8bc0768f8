package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/history"
	"coup/internal/cli"
	"coup/internal/format"
	"coup/internal/report"
	"coup/internal/runner"
	"coup/internal/terminal"
)

// ending returns the extension of a file in lower case, ignoring a final ".gz".
func ending(path string) string {
	return filepath.Ext(strings.TrimSuffix(strings.ToLower(path), ".gz"))
}

// jsonLines lists the extensions of JSON histories. All other files are parsed as EDN.
var jsonLines = []string{".jsonl", ".ndjson", ".json"}

// isHistory reports whether path names a history file, as opposed to a run directory or one of the JSON files in it.
func isHistory(path string) bool {
	info, err := os.Stat(path)
	return (err != nil || !info.IsDir()) &&
		slices.Contains(append([]string{".edn", ".txt", ".log"}, jsonLines...), ending(path)) &&
		(ending(path) != ".json" || !cli.IsRun(filepath.Dir(path)))
}

// register is the key given to operations that do not name one.
const register = "register"

// A loneHistory is a history file that is not part of a run directory.
type loneHistory struct {
	path   string
	timed  bool // its events have timestamps, not just an order
	leases bool // some reads were served under a lease
	torn   bool // its last line is truncated

	initial history.Value // see checker.Options.Initial
}

// scan passes the history's events to handleBatch, in batches.
func (h *loneHistory) scan(handleBatch func([]history.Event) error) error {
	var values history.Unquoter
	values.Argument(h.initial)
	named := func(events []history.Event) error {
		for i := range events {
			e := &events[i]
			e.Key = cmp.Or(e.Key, register)
			h.leases = h.leases || e.Lease && e.Type == history.OK
			h.timed = !e.Untimed
			if e.Type == history.Invoke {
				values.Argument(e.Value)
			} else {
				values.Result(e)
			}
		}
		return handleBatch(events)
	}
	file, err := openHistory(h.path)
	if err != nil {
		return err
	}
	defer file.Close()
	if !slices.Contains(jsonLines, ending(h.path)) {
		return history.ScanEDN(file, named)
	}
	lines := eventLines(file)
	defer lines.Close()
	h.torn, err = history.Scan(lines, h.path, named)
	return err
}

// lineOf returns the line that holds the nth event of a JSON history. For other formats it returns n, which is already
// a line number.
func (h *loneHistory) lineOf(n int) int {
	if !slices.Contains(jsonLines, ending(h.path)) {
		return n
	}
	file, err := openHistory(h.path)
	if err != nil {
		return n
	}
	defer file.Close()
	lines := eventLines(file)
	defer lines.Close()
	return history.LineOf(lines, n)
}

// damage returns a message for each defect of the file.
func (h *loneHistory) damage() (all []string) {
	if h.torn {
		all = append(all, fmt.Sprintf("The last line of %s is incomplete.", filepath.Base(h.path)))
	}
	return all
}

// check checks the history. If ctx is canceled and the checker does not stop in time, the verdict is inconclusive.
func (h *loneHistory) check(ctx context.Context, options checker.Options) (checker.Report, error) {
	h.initial = options.Initial
	of := *h // a copy, because an abandoned checker may keep modifying it
	report, err := judgeUntil(ctx,
		func() (checker.Report, error) { return checker.CheckStream(ctx, of.scan, of.damage, options) })
	if format, ok := errors.AsType[*history.FormatError](err); ok {
		if format.Path == "" { // a checker reported it, which counts events instead of lines
			format.Line = h.lineOf(format.Line)
		}
		format.Path = h.path
	}
	if !errors.Is(err, errTooLate) {
		*h = of
		return withFailures(report), err
	}
	return checker.Report{Verdict: checker.Inconclusive, Reasons: []checker.Reason{{Verdict: checker.Inconclusive,
		Text: "The check was interrupted before it reached a verdict."}}}, nil
}

// patience is how long an interrupted checker may take to return.
const patience = 700 * time.Millisecond

var errTooLate = errors.New("interrupted before a verdict was reached")

// judgeUntil runs judge and waits for its verdict. Once ctx is canceled it waits only briefly and then returns
// errTooLate, because some searches ignore cancellation.
func judgeUntil(ctx context.Context, judge func() (checker.Report, error)) (report checker.Report, err error) {
	done := make(chan struct{})
	var late checker.Report
	var failed error
	go func() {
		defer close(done)
		late, failed = judge()
	}()
	select {
	case <-done:
		return late, failed
	case <-ctx.Done():
	}
	select {
	case <-done:
		return late, failed
	case <-time.After(patience):
		return checker.Report{}, errTooLate
	}
}

// checkHistory checks a single history file. If options.Pages names a directory, it writes visualizations of the
// violations there.
func (a *app) checkHistory(parent context.Context, path string, options checker.Options, asJSON bool) error {
	pages := options.Pages
	if info, err := os.Stat(pages); err == nil && !info.IsDir() {
		return cli.Usagef("--pages: %s is not a directory", pages)
	}
	begun := time.Now()
	h := loneHistory{path: path}
	t := a.terminal(cli.HumanOutput(asJSON))
	stopCtx, _, release := terminal.Interrupts(parent, t)
	defer release()
	t.Step(runner.Step{Name: "check", State: runner.StepBegan})
	report, err := h.check(stopCtx, options)
	if err != nil {
		t.Step(runner.Step{Name: "check", State: runner.StepFailed, Took: time.Since(begun)})
		return cli.Usage(err)
	}
	t.Step(runner.Step{Name: "check", Detail: format.Of(report.Stats.Invoked, "operation"), State: runner.StepDone,
		Took: time.Since(begun)})
	printHistoryVerdict(t, h, report, pages)
	return cli.Finish(report.Verdict, nil, asJSON, resultOf("", report))
}

// printHistoryVerdict prints the result for a history file. It includes all details, because there is no HTML report to
// refer to.
func printHistoryVerdict(t *terminal.Terminal, h loneHistory, r checker.Report, pages string) {
	t.Printf("\n")
	if rows := report.Operations(r.Stats); len(rows) > 1 && h.timed {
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
	if h.leases {
		t.Wrapf("Lease reads were required to be linearizable like all other reads, because clock faults are not recorded.")
	}
	meaning := r.Meaning()
	registers := r.Linearizability.Keys > 0
	switch {
	case r.Verdict == checker.Pass && registers:
		meaning = "the history is linearizable"
	case r.Verdict == checker.Pass:
		meaning = "no violation was found in the history"
	case r.Verdict == checker.Violation && !registers:
		meaning = "the history violates its model"
	case r.Verdict == checker.Violation:
		meaning = "the history is not linearizable"
	}
	t.Printf("\n%s", t.Headline(r.Verdict, meaning))
	for _, reason := range r.Reasons {
		t.Printf("  - %s\n", t.Hanging(reason.Text, 4))
		for _, detail := range reason.Details {
			t.Printf("    %s\n", t.Hanging(detail, 6))
		}
	}
	t.Scope(r.Scope)
	var drawn []string
	for _, key := range r.Linearizability.Suspect {
		if key.Page != "" {
			drawn = append(drawn, terminal.RelativePath(filepath.Join(pages, key.Page)))
		}
	}
	for _, reason := range r.Reasons {
		if reason.Page != "" {
			drawn = append(drawn, terminal.RelativePath(filepath.Join(pages, reason.Page)))
		}
		if pages == "" || reason.Drawing == "" {
			continue
		}
		path := filepath.Join(pages, reason.Rule+".svg")
		if os.MkdirAll(pages, 0o755) == nil && os.WriteFile(path, []byte(reason.Drawing), 0o644) == nil {
			drawn = append(drawn, terminal.RelativePath(path))
		}
	}
	transactions := slices.ContainsFunc(r.Reasons, func(r checker.Reason) bool { return r.Drawing != "" })
	switch {
	case len(drawn) > 0:
		t.Printf("\n  pages   %s\n", strings.Join(drawn, "\n          "))
	case r.Verdict != checker.Violation || !registers && !transactions:
	case pages == "":
		t.Printf("\n  use --pages DIR to visualize the violation\n")
	default:
		t.Printf("\n  no visualization could be written to %s\n", terminal.RelativePath(pages))
	}
}
