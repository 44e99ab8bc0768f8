package runner

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"coup/checker"
	"coup/internal/format"
	"coup/internal/run/crashimage"
	"coup/nemesis"
)

// leastHandover is the part of the duration below which the time that useful images have left is not worth a cluster.
const leastHandover = 10

// A handover gives the time that a search had set aside for crash images back to live crashes. The images have ended
// the run's cluster, so that takes a second run.
type handover struct {
	duration time.Duration
	why      string // a clause
	images   crashimage.Result
	from     string // the directory of the first run; empty if it is not kept
}

// liveRate returns the hits per second of a workload.
func liveRate(events []nemesis.Event, t checker.Timeline) float64 {
	hits := 0
	for _, e := range events {
		if !e.InFirstStart() {
			hits += len(e.CrashPoint.Hits())
		}
	}
	return float64(hits) / max(t.Quiet-t.Load, time.Second).Seconds()
}

// handOver decides how much of the images' budget goes back to live crashes. Images that were not worthwhile replace
// none of it, however long they took.
func (r *running) handOver(result crashimage.Result, budget time.Duration) {
	h := &handover{duration: budget, why: "crash images were unusable or slower than live crashes", images: result}
	if result.Worthwhile {
		h.duration, h.why = budget-result.Counts.Took, "no crash image was left to check"
	}
	if !r.images.sole || result.Worthwhile && h.duration < r.Options.Duration/leastHandover {
		return
	}
	r.images.handover = h
	r.info.Scope.Note(fmt.Sprintf("This run covers only a part of the search, because %s. If it passes, a second run "+
		"spends the remaining %s on live crashes.", h.why, format.Short(h.duration.Round(time.Second))))
}

// continueLive executes a run, and then the one that it hands over to. The first must have passed, so that the verdict
// of the second applies to both.
func continueLive(s Setup, run func(Setup) (Conclusion, *handover, error)) (Conclusion, error) {
	first, h, err := run(s)
	if err != nil || h == nil || first.Report.Verdict != checker.Pass {
		return first, err
	}
	if !s.ReportOnlyFailures || os.RemoveAll(first.Dir) != nil { // such a caller would never learn of the directory
		h.from = first.Dir
	}
	if s.Observer != nil {
		s.Observer.Note(0, h.why+": the search continues live on a new cluster")
	}
	s.continues, s.Options.Duration = h, s.Options.WarmUp+max(h.duration.Round(time.Second), minDuration)
	second, _, err := run(s)
	if second.Unwritten == nil {
		second.Unwritten = first.Unwritten
	}
	return second, err
}

// describe adds the results of the first run to the scope of the second. h may be nil.
func (h *handover) describe(scope *checker.Scope) {
	if h == nil {
		return
	}
	first := "an earlier run"
	if h.from != "" {
		first = "the run " + filepath.Base(h.from)
	}
	scope.Note(fmt.Sprintf("This run continued the search of %s, which passed, because %s.", first, h.why))
	if scope.Note(h.images.Notes...); h.images.Counts.Took > 0 {
		scope.CrashImages = &h.images.Counts
	}
}
