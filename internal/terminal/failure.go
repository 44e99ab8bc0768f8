package terminal

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"coup/checker"
	"coup/internal/failure"
	"coup/internal/format"
	"coup/internal/report"
)

// Failure implements runner.FailureObserver.
func (t *Terminal) Failure(f checker.Failure) {
	t.mu.Lock()
	defer t.mu.Unlock()
	text := format.Readable(f.Title)
	if f.Known != "" {
		text += " (known)"
	}
	t.event(f.At, "FAILED", Red, text)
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

// failures formats each failure with its proof and its suspects.
func (t *Terminal) failures(r checker.Report) string {
	const indent = 16
	all := r.DistinctFailures
	var b strings.Builder
	for i, f := range all {
		title := f.Title
		if len(all) > 1 {
			title = fmt.Sprintf("%d. %s", i+1, title)
		}
		if f.Known != "" {
			title += " [known]"
		}
		fmt.Fprintf(&b, "\n  %s\n  %s\n", t.Paint(Bold, t.Hanging(title, 2)), t.Paint(Dim, report.FailureSummary(f)))
		for j, line := range f.Proof {
			if j == 0 {
				b.WriteString("  - " + t.Hanging(line, 4) + "\n")
			} else {
				b.WriteString("      " + t.Hanging(line, 8) + "\n")
			}
		}
		for j, index := range f.Reasons[:min(len(f.Reasons), mostSymptoms)] {
			if j > 0 && index >= 0 && index < len(r.Reasons) {
				b.WriteString("  - " + t.Hanging(r.Reasons[index].Text, 4) + "\n")
			}
		}
		for _, line := range report.FailureLines(f) {
			text := format.OneLine(line.Text) // a signature or path must survive being copied
			if line.Label != "signature" && line.Label != "data" {
				text = t.Hanging(line.Text, indent)
			}
			fmt.Fprintf(&b, "    %s %s\n", t.Paint(Dim, fmt.Sprintf("%-11s", line.Label)), text)
			for _, quote := range line.Quotes {
				fmt.Fprintf(&b, "%*s%s\n", indent+2, "", format.OneLine(quote))
			}
		}
		if f.In != "" {
			fmt.Fprintf(&b, "    %s %s\n", t.Paint(Dim, fmt.Sprintf("%-11s", "run")), filepath.FromSlash(f.In))
		}
	}
	if len(all) > 0 {
		b.WriteString("\n")
	}
	return b.String()
}

// Entries prints how to list the unknown ones among failures as known. keepGoing is whether --keep-going is
// possible.
func (t *Terminal) Entries(failures []checker.Failure, known []checker.KnownFailure, keepGoing bool) {
	lines := failure.Entries(failures)
	if len(lines) == 0 {
		return
	}
	for _, miss := range failure.NearMisses(failures, known) {
		t.Wrapf("%s", format.Readable(miss))
	}
	effect := "Later runs then mark it as known"
	if keepGoing {
		effect = "--keep-going then accepts it"
	}
	t.Wrapf("Once you have reported a failure, add its entry and link to the end of the system file, or to a file for "+
		"--known. %s:", effect)
	t.Printf("\n")
	for _, line := range lines {
		t.Printf("%s\n", strings.TrimRight("    "+line, " "))
	}
}
