package terminal

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/history"
	"coup/internal/judge"
	"coup/internal/results/report"
	"coup/internal/run/runner"
	"coup/nemesis"
)

func summaryOf(t *Terminal, r checker.Report) string {
	return t.summary("dir", r, report.Answers("dir", r))
}

// Catches a verdict that scrolls off the screen, and one that was shortened by its most important lines.
func TestABriefRunFitsOnOneScreen(t *testing.T) {
	long := strings.Repeat("many words ", 30)
	many := slices.Repeat([]string{long}, 20)
	scope := &record.Scope{Injected: many, Background: many, Notes: many, SkippedChecks: many,
		UntestedClasses: []string{"membership"}, Operations: []history.F{history.Read}}
	reasons := func(v record.Verdict) []record.Reason {
		return slices.Repeat([]record.Reason{{Verdict: v, Text: strings.Join(many[:5], "\n") + "\nKeyError"}}, 20)
	}
	failure := checker.Failure{Verdict: record.Violation, Title: long, Signature: "the-signature", Proof: append(slices.Clone(many), "last-read"),
		Suspects: slices.Repeat([]checker.Suspect{{Text: "power-loss " + long, Log: many, Repeat: many}}, 3)}
	for _, c := range []struct {
		report checker.Report
		limit  int
		last   string
		keeps  []string
	}{
		{checker.Report{Verdict: record.Pass}, 15, "coup run", []string{"membership"}},
		{checker.Report{Verdict: record.Harness, Reasons: reasons(record.Harness)}, 30, "coup run", []string{"KeyError"}},
		{checker.Report{Verdict: record.Violation, Reasons: reasons(record.Harness),
			DistinctFailures: []checker.Failure{failure}}, 30, "coup run",
			[]string{"coup replay dir", "last-read", "power-loss", "the-signature", "harness"}},
	} {
		for width, live := range map[int]bool{60: true, 80: false, 200: true} {
			t.Run(fmt.Sprint(c.report.Verdict, width), func(t *testing.T) {
				var out strings.Builder
				screen := &Terminal{Out: &out, Program: "coup", Brief: true, Live: live, Color: live,
					Width: func() int { return width }}
				for now := time.Second; now <= time.Minute; now += time.Second {
					screen.Step(runner.Step{Name: "heal", State: runner.StepDone})
					screen.Fault(nemesis.Event{Fault: "kill-all"})
					screen.Leader(runner.Leadership{Node: "n1"})
					screen.Note(now, "n1 exited")
					screen.Progress(runner.Progress{Now: now})
				}
				require.LessOrEqual(t, strings.Count(out.String(), "\n"), 5, out.String())

				c.report.Scope, c.report.Stats = scope, stats.Stats{Invoked: 9, OK: 9}
				screen.Conclusion(runner.Conclusion{Dir: "dir", Report: c.report}, runner.Options{Repeat: "coup run"}, false)
				_, verdict, _ := strings.Cut(out.String(), strings.ToUpper(string(c.report.Verdict)))
				require.LessOrEqual(t, strings.Count(verdict, "\n"), c.limit, verdict)
				require.True(t, strings.HasSuffix(verdict, c.last+"\n"), verdict)
				require.NotContains(t, verdict, "[[")
				require.Equal(t, strings.Count(verdict, "\x1b[")/2, strings.Count(verdict[1:], "\x1b[0m"), "a color stays on")
				for _, text := range c.keeps {
					require.Contains(t, verdict, text)
				}
			})
		}
	}
}

// Catches a sentence that an omission interrupts, and that then goes on.
func TestSentencesAreShortenedAtTheirEnd(t *testing.T) {
	long := "Beginning " + strings.Repeat("many words ", 300) + "ending."
	for name, r := range map[string]checker.Report{
		"title": {Verdict: record.Violation, DistinctFailures: []checker.Failure{{Verdict: record.Violation, Title: long}}},
		"suspect": {Verdict: record.Violation,
			DistinctFailures: []checker.Failure{{Verdict: record.Violation, Suspects: []checker.Suspect{{Text: long}}}}},
		"scope": {Verdict: record.Pass, Scope: &record.Scope{UntestedClasses: []string{long}}},
	} {
		summary := summaryOf(&Terminal{Brief: true, Width: func() int { return 80 }}, r)
		require.Regexp(t, `(?s)Beginning.*\w \.\.\.\n`, summary, name)
		require.NotContains(t, summary, "ending", name)
	}
}

// Catches a brief verdict that hides the setup mistake behind a failure, or that lists what merely follows from one.
func TestABriefFailureShowsTheDoubtsOfItsRun(t *testing.T) {
	r := checker.Report{Verdict: record.Violation, Reasons: []record.Reason{
		{Verdict: record.Violation, Text: "A write was lost."},
		{Verdict: record.Inconclusive, Checker: runner.NameRun, Doubt: doubt.DataElsewhere,
			Text: "Power loss was not tested: {data} is unused."},
		{Verdict: record.Inconclusive, Checker: runner.NameRun, Text: "Ended early."},
		{Verdict: record.Inconclusive, Checker: checker.NameCoverage, Text: "Too few reads."}}}
	screen := &Terminal{Program: "coup", Brief: true, Width: func() int { return 80 }}
	require.Contains(t, summaryOf(screen, r), "{data}")
	require.NotRegexp(t, "Too few|coverage|Ended early", summaryOf(screen, r))

	r.Reasons = slices.Insert(r.Reasons, 1, record.Reason{Verdict: record.Harness, Text: "The client exited."})
	require.NotContains(t, summaryOf(screen, r), "{data}")
}

// Catches a hint that is lost when reasons are grouped, or that is cut off to make room for a long proof.
func TestAHintIsShownInFull(t *testing.T) {
	r := checker.Report{Verdict: record.Violation, Reasons: []record.Reason{{Verdict: record.Violation,
		Checker: checker.NameLinearizability, Text: "k1 is not linearizable.", At: 1,
		Details: slices.Repeat([]string{strings.Repeat("word ", 40)}, 12),
		Hint:    strings.Repeat("Check this. ", 25) + "Finally."}}}
	r.DistinctFailures = judge.HistoryFailures(r.Reasons)
	screen := &Terminal{Brief: true, Width: func() int { return 80 }}
	require.Regexp(t, `(?s)check first +Check this.*Finally`, summaryOf(screen, r))
}

func TestAFailureShowsTheWarningsThatMayExplainIt(t *testing.T) {
	scope := new(record.Scope)
	scope.Note("The store was never compacted.")
	record.Warn(scope, "syncfs can fail with EINTR.")
	r := checker.Report{Verdict: record.Violation, Scope: new(record.Scope).Merge(scope), Stats: stats.Stats{OK: 9},
		DistinctFailures: []checker.Failure{{Verdict: record.Violation, Proof: slices.Repeat([]string{"line"}, 50)}}}
	text := summaryOf(&Terminal{Brief: true, Width: func() int { return 80 }}, r)
	require.Regexp(t, "warning +syncfs can fail with EINTR", text)
	require.NotContains(t, text, "compacted")
}

// Catches inventory that a reader can do nothing about.
func TestAPassPrintsOnlyItsAnswers(t *testing.T) {
	scope := &record.Scope{Injected: []string{"kill-all", "kill-leader", "split", "compact+load", "mine"}, Injections: 7,
		Skipped: make([]record.SkippedFault, 70), SkippedChecks: []string{"votes"}, UntestedClasses: []string{"clock"},
		Keys: 5, PorcupineKeys: 5, LinearizableOps: 900, MembershipChanges: 1, Operations: []history.F{history.Read},
		Refusals: &record.Refusals{Count: 464, MostFrequent: "not_leader"}, ExcuseCounts: map[string]int{"no-quorum": 2},
		Disruptions: &record.Disruptions{Kills: 3, LeaderKills: 2, Partitions: 4, Failovers: map[int64]int{500: 2, 900: 1}}}
	record.AddNotes(scope, record.NoteDetail, "Injected as parts of other faults: stall-point.")
	require.Equal(t, `PASS  no violation was found in what was tested
  history      linearizable: 900 operations on 5 keys, all checked by Porcupine
  survived     2 leader kills, 4 partitions and 1 membership change; 7 injections of 5 fault types
  failover     median 500ms, longest 900ms (3 measured)
  not tested   clock faults; 70 of 75 selected fault types
`, summaryOf(&Terminal{Brief: true, Width: func() int { return 100 }},
		checker.Report{Verdict: record.Pass, Scope: scope}))

	scope.Combinations = &record.Combinations{Episodes: 9, Reached: map[string]int{"crash+partition": 4, "crash+pause": 1}}
	text := summaryOf(&Terminal{Brief: true, Width: func() int { return 200 }},
		checker.Report{Verdict: record.Pass, Scope: scope})
	require.Contains(t, strings.Join(strings.Fields(text), " "), "of 5 fault types; 9 episodes with 2 kinds of overlap")
	require.Contains(t, text, "not tested   clock faults\n")
}

func TestLongLogLinesAreShortened(t *testing.T) {
	line := "error:" + strings.Repeat("x", 300)
	r := checker.Report{Verdict: record.Violation, DistinctFailures: []checker.Failure{{Checker: checker.NameProcesses,
		Proof: []string{"n1 crashed.", line}, Suspects: []checker.Suspect{{Text: "A kill.", Log: []string{line}}}}}}
	text := summaryOf(&Terminal{Brief: true, Width: func() int { return 80 }}, r)
	require.Equal(t, 2, strings.Count(text, "error:x"), text)
	require.LessOrEqual(t, strings.Count(text, "x"), 2*160, text)
}

func TestAdviceOnKnownFailuresIsOneLineAfterTheVerdict(t *testing.T) {
	for link, lines := range map[string]int{"": 1, "https://example.com/1": 0} {
		var out strings.Builder
		screen := &Terminal{Out: &out, Program: "coup", Brief: true, Width: func() int { return 80 }}
		r := checker.Report{Verdict: record.Violation, DistinctFailures: []checker.Failure{{
			Signature: "crash: the log has a gap", Cause: "kill", Specific: true, Controlled: true, Known: link}}}
		screen.Conclusion(runner.Conclusion{Dir: "dir", Report: r}, runner.Options{}, false)
		before, after, _ := strings.Cut(out.String(), "VIOLATION")
		require.Empty(t, strings.TrimSpace(before))
		require.Equal(t, lines, strings.Count(after, "\n  known   to list it as known: coup check dir\n"), after)
		require.NotContains(t, after, "known_failures")
	}
}

// Catches a pass whose counts are cut off in favor of a remark.
func TestABriefPassSaysWhatWasChecked(t *testing.T) {
	scope := &record.Scope{Injected: []string{"kill-all"}, Keys: 652, PorcupineKeys: 652, LinearizableOps: 10271,
		Leaders: 21, MembershipChanges: 10,
		Refusals: &record.Refusals{Count: 4, Times: 2, MostFrequent: strings.Repeat("many words ", 100)}}
	terminal := &Terminal{Program: "coup", Brief: true, Width: func() int { return 80 }}
	text := summaryOf(terminal, checker.Report{Verdict: record.Pass, Scope: scope})
	require.Contains(t, strings.Join(strings.Fields(text), " "), "10,271 operations on 652 keys, all checked by Porcupine")
}

// Catches a pass that omits what it could not have detected, because the warning is longer than the spare lines.
func TestABriefPassKeepsItsWarnings(t *testing.T) {
	const warning = "Killed containers kept their unsynced writes, so a missing fsync would pass. To test power loss, " +
		"use --disk-helper, and leave --lose-unsynced on."
	scope := &record.Scope{Injected: []string{"kill-all"},
		Refusals: &record.Refusals{Count: 4, Times: 2, MostFrequent: strings.Repeat("many words ", 100)}}
	record.Warn(scope, warning)
	terminal := &Terminal{Program: "coup", Brief: true, Width: func() int { return 80 }}
	text := summaryOf(terminal, checker.Report{Verdict: record.Pass, Scope: scope})
	require.Contains(t, strings.Join(strings.Fields(text), " "), warning)
	require.LessOrEqual(t, strings.Count(text, "\n"), passLines)
}

// Catches a stack trace that is cut where the store's own frames are: at its top, or below those of a logger.
func TestAPanicKeepsTheStoresOwnFrames(t *testing.T) {
	frames := func(n int, function, file string) []string {
		return slices.Repeat([]string{function + "({0x17a6224da1c6?, 0x0?}, 0x0?)", "\t" + file + " +0x1d"}, n)
	}
	const module = "example.org/somebody/distributed-key-value-store/"
	own := slices.Concat(frames(1, module+"server.(*Service).forward", module+"server/service.go:8"),
		frames(1, module+"server.(*Service).Handle", module+"server/service.go:13"),
		frames(12, module+"middleware.Log", module+"middleware/chain.go:7"))
	for name, above := range map[string][]string{
		"plain":  nil,
		"logged": frames(6, "go.uber.org/zap.(*Logger).Panic", "go.uber.org/zap@v1.27.0/logger.go:284"),
		"recovered": slices.Concat(frames(1, module+"middleware.Recover.func1", module+"middleware/recover.go:9"),
			frames(1, "panic", "runtime/panic.go:860")),
	} {
		log := slices.Concat([]string{"panic: no leader", "", "goroutine 6 [running]:"}, above, own)
		reason := record.Reason{Verdict: record.Violation, Checker: checker.NameProcesses, Text: "n1 exited.", Details: log}
		crash := checker.Failure{Title: "n1 crashed", Checker: checker.NameProcesses, Reasons: []int{0},
			Proof: append([]string{reason.Text}, log[:12]...)}
		screen := &Terminal{Brief: true, Width: func() int { return 80 }}
		r := checker.Report{Verdict: record.Violation, Reasons: []record.Reason{reason},
			DistinctFailures: []checker.Failure{crash}}
		text := fit(screen.verdictPassages("dir", r, report.Answers("dir", r)), 10)
		require.Contains(t, text, "panic: no leader\n      server.(*Service).forward at server/service.go:8\n"+
			"      server.(*Service).Handle at server/service.go:13\n", name)
	}
}
