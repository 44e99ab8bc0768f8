package imageplan

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge/imagetrial"
	"coup/internal/run/crashimage"
	"coup/nemesis"
)

// leastHandover is the part of the duration below which the time that useful images have left is not worth a cluster.
const leastHandover = 10

// A Handover gives the time that a search had set aside for crash images back to live crashes. The images have ended
// the run's cluster, so that takes a second run.
type Handover struct {
	Duration time.Duration
	Why      string // a clause
	From     string // the directory of the first run; empty if it is not kept

	images crashimage.Result
}

// LiveRate returns the hits per second of a workload, or 0 if no live crashes would take the place of images.
func (p Plan) LiveRate(events []nemesis.Event, t record.Timeline, w Window) float64 {
	hits := 0
	for _, e := range events {
		if p.sole && w.Intact == 0 && !e.FirstStart {
			hits += len(e.CrashPoint.Hits())
		}
	}
	return float64(hits) / max(t.Quiet-t.Load, time.Second).Seconds()
}

// HandOver decides how much of the images' budget goes back to live crashes, and notes that in the scope. It returns
// nil if none does. Images that were not worthwhile replace none of it, however long they took.
func (p Plan) HandOver(result crashimage.Result, budget time.Duration, scope *record.Scope) *Handover {
	h := &Handover{Duration: budget, Why: "crash images were unusable or slower than live crashes", images: result}
	if result.Worthwhile {
		h.Duration, h.Why = budget-result.Counts.Took, "no crash image was left to check"
	}
	if !p.sole || result.Worthwhile && h.Duration < p.run.Spec.Duration/leastHandover {
		return nil
	}
	h.Duration = h.Duration.Round(time.Second)
	scope.Note(fmt.Sprintf("This run covers only a part of the search, because %s. If it passes, a second run "+
		"spends the remaining %s on live crashes.", h.Why, format.Short(h.Duration)))
	return h
}

// Follows reports whether the second run takes place. The first must have passed, so that the verdict of the second
// applies to both. h may be nil.
func (h *Handover) Follows(first record.Verdict) bool { return h != nil && first == record.Pass }

// Describe adds the results of the first run to the scope of the second. h may be nil.
func (h *Handover) Describe(scope *record.Scope) {
	if h == nil {
		return
	}
	first := "an earlier run"
	if h.From != "" {
		first = "the run " + filepath.Base(h.From)
	}
	scope.Note(fmt.Sprintf("This run continued the search of %s, which passed, because %s.", first, h.Why))
	if scope.Note(h.images.Notes...); h.images.Counts.Took > 0 {
		scope.CrashImages = &h.images.Counts
	}
}

// Inherited returns the directories outside {data} from which the first cluster was seen to recover, unless they were
// removed with it. h may be nil.
func (h *Handover) Inherited() (dirs []string) {
	if h == nil {
		return nil
	}
	for _, s := range h.images.Suspects {
		for _, dir := range s.Outside {
			if _, err := os.Stat(dir); err == nil && s.Outcome == imagetrial.ControlFailed && !slices.Contains(dirs, dir) {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs
}
