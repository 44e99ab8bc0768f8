package terminal

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge/crashlog"
	"coup/internal/judge/failure"
	"coup/internal/results/answers"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
)

// Failure implements runner.FailureObserver.
func (t *Terminal) Failure(f checker.Failure) {
	t.mu.Lock()
	defer t.mu.Unlock()
	text := format.Readable(f.Title)
	if f.Known != "" {
		text += " (known)"
	}
	t.failed = t.failed || f.Known == ""
	t.event(cmp.Or(f.At, t.now), "FAILED", Red, text)
}

// mostSymptoms is how many reasons are printed for a failure. The report has all of them.
const mostSymptoms = 3

// withoutSymptoms returns a report without the reasons that belong to its distinct failures.
func withoutSymptoms(r checker.Report) checker.Report {
	all := r.Reasons
	r.Reasons = nil
	for i, reason := range all {
		if !slices.ContainsFunc(r.DistinctFailures, func(f checker.Failure) bool { return slices.Contains(f.Reasons, i) }) {
			r.Reasons = append(r.Reasons, reason)
		}
	}
	return r
}

// leastProof returns how many lines of a proof are shown in any case. The statements of an only failure are worth more
// than one screen.
func leastProof(r checker.Report) int {
	inSQL := func(reason record.Reason) bool { return reason.Anomaly != nil && reason.Anomaly.SQL }
	if len(r.DistinctFailures) == 1 && slices.ContainsFunc(r.Reasons, inSQL) {
		return 100
	}
	return 4
}

// failures formats each failure with its proof, and with what the answers have not said about it.
func (t *Terminal) failures(r checker.Report, a answers.Answers) (passages []passage) {
	all := r.DistinctFailures
	for i, f := range all {
		title := f.Title
		if len(all) > 1 {
			title = fmt.Sprintf("%d. %s", i+1, title)
		}
		if f.Known != "" {
			title += " [known]"
		}
		heading := prose(t.Hanging(title, 0), 2, essential)
		for j, line := range heading.lines {
			heading.lines[j] = "  " + t.Paint(Bold, line)
		}
		if passages = append(passages, whole("")); len(all) > 1 || !a.Describes(f) {
			passages = append(passages, heading)
		}
		passages = append(passages, whole("  "+t.Paint(Dim, report.FailureSummary(f))))
		if len(f.Proof) > 0 {
			passages = append(passages, newPassage(t.bullet(f.Proof[0]), 3, essential))
		}
		if len(f.Proof) > 1 {
			passages = append(passages, t.proof(r, f)...)
		}
		for j, index := range f.Reasons[:min(len(f.Reasons), mostSymptoms)] {
			if j > 0 && index >= 0 && index < len(r.Reasons) && !t.Brief {
				passages = append(passages, whole(t.bullet(r.Reasons[index].Text)))
			}
		}
		lines := report.FailureDetails(f, a)
		if lines[0].Label == answers.Hint {
			passages, lines = append(passages, whole(t.failureLine(lines[0]))), lines[1:]
		}
		for j, line := range lines {
			least := 0
			if j == 0 && !a.Describes(f) || line.Label == "signature" || line.Label == "includes" { // the first line has the main suspect
				least = 3
			}
			passages = append(passages, prose(t.failureLine(line), least, useful))
		}
		if f.In != "" && !a.Describes(f) {
			passages = append(passages, whole(t.failureLine(report.FailureLine{Label: "run", Text: filepath.FromSlash(f.In)})))
		}
	}
	if len(all) > 0 {
		passages = append(passages, whole(""))
	}
	return passages
}

// mostCalls is how many calls of a Go panic are printed.
const mostCalls = 6

// proof formats the details of a failure. A Go panic keeps the program's innermost calls, wherever they are in its
// stack trace.
func (t *Terminal) proof(r checker.Report, f checker.Failure) []passage {
	log := f.Proof[1:]
	for _, reason := range r.Reasons {
		if reason.Text == f.Proof[0] && len(reason.Details) > len(log) { // the proof has only the start
			log = reason.Details
			break
		}
	}
	message, calls := crashlog.GoTrace(log)
	if len(calls) == 0 || f.Checker != checker.NameProcesses {
		return []passage{newPassage(t.details(proofLines(f)), leastProof(r), essential)}
	}
	var passages []passage
	if len(message) > 0 {
		message = message[:min(len(message), mostCalls)]
		passages = append(passages, prose(t.details(format.Texts(message, shortLogLine)), 2, essential))
	}
	if more := len(calls) - mostCalls; more > 0 {
		calls = append(calls[:mostCalls], "and "+format.Of(more, "more call")+" in the report")
	}
	calls = format.Texts(calls, shortLogLine)
	innermost := min(2, len(calls))
	passages = append(passages, whole(t.details(calls[:innermost])))
	if len(calls) > innermost {
		passages = append(passages, prose(t.details(calls[innermost:]), 1, useful))
	}
	return passages
}

// proofLines returns the details of a failure's proof, with shortened log lines.
func proofLines(f checker.Failure) []string {
	if f.Checker == checker.NameProcesses {
		return format.Texts(f.Proof[1:], shortLogLine)
	}
	return f.Proof[1:]
}

// shortLogLine shortens a log line to about two rows. The report has more of it.
func shortLogLine(line string) string { return format.Shorten(line, 160) }

// entryHint says in one line where the advice on known failures is, if the run in dir has any.
func (t *Terminal) entryHint(dir string, failures []checker.Failure) {
	if t.controlPending {
		return
	}
	known := rundir.KnownFailures(dir)
	var purpose string
	switch {
	case len(failure.NearMisses(failures, known)) > 0:
		purpose = "why an entry does not match"
	case len(failure.Warnings(known))+len(failure.LooseMatches(failures, known)) > 0:
		purpose = "an entry may hide other bugs"
	case len(failure.Entries(failures)) > 0:
		purpose = "to list it as known"
	default:
		return
	}
	t.Printf("  %-7s %s: %s\n", "known", purpose, t.Program.Command("coup check "+format.Quote(RelativePath(dir))))
}

func (t *Terminal) failureLine(line report.FailureLine) string {
	const indent = 16
	text := format.OneLine(line.Text) // a signature or path must survive being copied
	if !slices.Contains([]string{"signature", "data", "run"}, line.Label) {
		text = t.Hanging(line.Text, indent)
	}
	text = fmt.Sprintf("    %s %s", t.Paint(Dim, fmt.Sprintf("%-11s", line.Label)), text)
	for _, quote := range line.Quotes {
		quote = format.OneLine(quote)
		if line.Label == "logged" {
			quote = shortLogLine(quote)
		}
		text += fmt.Sprintf("\n%*s%s", indent+2, "", quote)
	}
	return text
}

// Entries prints how to list the unknown ones among failures as known. keepGoing is whether --keep-going is
// possible.
func (t *Terminal) Entries(failures []checker.Failure, known []checker.KnownFailure, keepGoing bool) {
	if t.controlPending {
		return
	}
	t.entryAdvice(failures, known)
	lines := failure.Entries(failures)
	if len(lines) == 0 {
		return
	}
	effect := "Later runs then mark it as known"
	if keepGoing {
		effect = "--keep-going then accepts it"
	}
	if t.Brief {
		t.Wrapf("To list a failure as known, add this to the system file or the --known file:")
	} else {
		t.Wrapf("Once you have reported a failure, add its entry and link to the end of the system file, or to a file "+
			"for --known. %s:", effect)
		t.Printf("\n")
	}
	for _, line := range lines {
		t.Printf("%s\n", strings.TrimRight("    "+line, " "))
	}
}

// entryAdvice prints the problems with the entries that are listed or offered for failures.
func (t *Terminal) entryAdvice(failures []checker.Failure, known []checker.KnownFailure) {
	if t.controlPending {
		return
	}
	warnings := failure.Warnings(slices.Concat(known, failure.Offer(failures)))
	for _, sentence := range slices.Concat(warnings, failure.LooseMatches(failures, known),
		failure.NearMisses(failures, known)) {
		t.Wrapf("%s", format.Readable(sentence))
		t.Printf("\n")
	}
	if slices.ContainsFunc(failures, func(f checker.Failure) bool { return f.Known == "" && !failure.HasEntry(f) }) {
		t.Wrapf("A known-failure entry needs a confirmed cause here, or it could hide other bugs. " +
			"To get one, run `coup bisect` and then `coup check` on the run.")
		t.Printf("\n")
	}
}
