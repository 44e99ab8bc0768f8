package terminal

import (
	"path/filepath"
	"slices"

	"coup/checker"
	"coup/internal/campaign/search"
	"coup/internal/format"
	"coup/internal/run/runner"
)

// NextCluster announces a later cluster of a search; see search.Search.
func (t *Terminal) NextCluster(number int, avoiding string) {
	t.mu.Lock()
	t.plain, t.titles = 0, nil // both belong to the previous cluster's clock and fault IDs
	t.mu.Unlock()
	t.Printf("\n")
	t.Wrapf("Cluster %d, avoiding %s:", number, format.Readable(avoiding))
}

// Search prints the result of a search.
func (t *Terminal) Search(r search.Result, interrupted bool) {
	if r.Ordinary() {
		t.unseen(r.Unseen(), interrupted)
		t.Conclusion(r.Conclusion, runner.Options{Repeat: r.Repeat}, interrupted)
		return
	}
	shown := r.Report
	shown.DistinctFailures = slices.Clone(shown.DistinctFailures)
	for i, f := range shown.DistinctFailures {
		shown.DistinctFailures[i].In = RelativePath(filepath.Join(r.Dir, f.In))
	}
	shown = format.Texts(shown, format.Readable)
	t.Printf("\n")
	t.List(format.Texts(r.Table(), format.Readable))
	t.Wrapf("%s", shown.Checkers[0].Summary)
	if r.KeepGoing {
		t.unseen(r.Unseen(), interrupted)
	}
	t.Printf("\n")
	t.Entries(r.Occurrences(), r.Known, true)
	if t.Brief {
		t.Printf("%s", t.summary(shown))
	} else {
		t.Printf("%s", t.verdict(shown))
		t.Scope(shown.Scope)
	}
	t.closing(r.Dir, r.Report, r.Repeat)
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
