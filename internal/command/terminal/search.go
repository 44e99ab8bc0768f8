package terminal

import (
	"fmt"
	"path/filepath"
	"slices"

	"coup/checker"
	"coup/internal/campaign/search"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/internal/results/answers"
	"coup/internal/results/report"
	"coup/internal/run/runner"
)

// NextCluster announces a later cluster of a search; see search.Search.
func (t *Terminal) NextCluster(number int, avoiding string) {
	t.mu.Lock()
	t.plain, t.titles = 0, nil // both belong to the previous cluster's clock and fault IDs
	t.mu.Unlock()
	if !t.Brief { // otherwise nothing may follow, and the table of the result says the same
		t.Printf("\n")
		t.Wrapf("Cluster %d, avoiding %s:", number, format.Readable(avoiding))
	}
}

// Search prints the result of a search.
func (t *Terminal) Search(r search.Result, o runner.Options, interrupted bool) {
	if r.KeepGoing {
		t.unseen(r.Unseen(), interrupted)
	}
	if r.Single() {
		t.single(r, o, interrupted)
		return
	}
	a, shown := report.Answers(r.Dir, r.Report), r.Report
	shown.DistinctFailures = slices.Clone(shown.DistinctFailures)
	for i, f := range shown.DistinctFailures {
		shown.DistinctFailures[i].In = RelativePath(filepath.Join(r.Dir, f.In))
	}
	shown = format.Texts(shown, format.Readable)
	t.Printf("\n")
	t.clusterTable(format.Texts(r.Table(), format.Readable))
	t.Wrapf("%s", shown.Checkers[0].Summary)
	t.Printf("\n")
	t.entryAdvice(r.Occurrences(), r.Known)
	if t.Brief && len(shown.DistinctFailures) > mostDetailed {
		t.Printf("%s", t.digest(r.Dir, shown, a))
	} else if t.Brief {
		t.Printf("%s", t.summary(r.Dir, shown, a))
	} else {
		t.Printf("%s", t.verdict(r.Dir, shown, a))
		t.inventory(a, shown.Scope)
	}
	t.entriesFile(r)
	t.closing(r.Dir, r.Repeat)
}

// The limits of the brief result of a search.
const (
	mostRows     = 12 // of the table of clusters
	mostDetailed = 3  // failures that are shown with their proofs
	digestLines  = 6  // for each of more failures than that
)

func (t *Terminal) clusterTable(rows [][]string) {
	if more := len(rows) - 1 - mostRows; t.Brief && more > 1 {
		t.List(rows[:1+mostRows])
		t.Printf("... (%d more clusters in the report)\n", more)
		return
	}
	t.List(rows)
}

// digest is like summary, but has only the beginning of each failure, and the run that has the rest.
func (t *Terminal) digest(dir string, r checker.Report, a answers.Answers) string {
	passages := t.answerPassages(dir, a.Without(answers.Others))
	for i, f := range r.DistinctFailures {
		title := fmt.Sprintf("%d. %s", i+1, f.Title)
		if f.Known != "" {
			title = fmt.Sprintf("%d. [known] %s", i+1, f.Title)
		}
		passages = append(passages, whole(""), newPassage("  "+t.Hanging(title, 5), 1, essential))
		if len(f.Proof) > 0 {
			passages = append(passages, newPassage(t.bullet(f.Proof[0]), 1, useful))
		}
		if lines := report.FailureLines(f); len(lines) > 0 { // the hint, or else the main suspect
			passages = append(passages, newPassage(t.failureLine(lines[0]), 1, useful))
		}
		passages = append(passages, whole(t.failureLine(report.FailureLine{Label: "run", Text: filepath.FromSlash(f.In)})))
	}
	return fit(slices.Concat(passages, []passage{whole("")}, t.warnings(r), t.reasons(r)),
		digestLines*(1+len(r.DistinctFailures)))
}

// unseen names the known failures that a whole search did not show.
func (t *Terminal) unseen(known []checker.KnownFailure, interrupted bool) {
	for _, k := range known {
		if !interrupted {
			t.Wrapf("The known failure %q did not occur. If %s is fixed, remove its entry.", format.Readable(k.Signature),
				format.Readable(k.Link))
		}
	}
}

// entriesFile names the file with the entries of a search, if it has one.
func (t *Terminal) entriesFile(r search.Result) {
	if !t.controlPending && len(failure.Entries(r.Occurrences())) > 0 {
		t.Printf("  %-7s %s (for --known, once you have added the links)\n", "entries",
			RelativePath(filepath.Join(r.Dir, search.FileEntries)))
	}
}
