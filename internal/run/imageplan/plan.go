// Package imageplan decides which runs check crash images, for which part of their workload and for how long, and when
// that time goes back to live crashes. Package crashimage does the checking.
package imageplan

import (
	"os"
	"slices"
	"time"

	"coup/checker"
	"coup/cluster/disktrace"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/nemesis/crashfault"
)

const (
	// If the search is the only fault of a run of at least soleImagesFrom, crash images take two thirds of its duration.
	// They take one third if the recording has stopped by then, so that the rest of the search is live.
	// Maintenance does not count as another fault.
	soleImagesFrom = 30 * time.Second
	// Any other run of at least schedule.LongRun spends 1/imageShare of its duration on them.
	imageShare = 8
	// A search that goes on past failures spends up to twice that share to reach leastSearchTime, because the controls
	// and the first trials take equally long however short it is.
	leastSearchTime = 75 * time.Second
	// finishingTime is for the final reads before the images, and for the trials that outlast their budget.
	finishingTime = 15 * time.Second
	// replayedImageTime is how long a replay tries the images of a recorded point, if live hits have not failed.
	replayedImageTime = time.Minute
	// mostRefund suffices for the controls and the confirmation of an outage.
	mostRefund = 2 * time.Minute
)

// After is a kind of failure of the workload after which a run still checks crash images.
type After int

// The kinds of failures.
const (
	KnownFailures After = iota // unless the run stops at a violation
	AnyFailure
	NoFailure
)

// A Policy adapts a run to the search that it is a part of. The zero Policy is for a run by itself.
type Policy struct {
	After After
	// Owed is the time for images that the search has left. Unless it is 0, the run spends it, however short it is.
	Owed time.Duration
	// Continues is nil unless the run continues the search of another with live crashes.
	Continues *Handover `json:"-"`
}

// A Run holds the settings from which a Plan follows.
type Run struct {
	Spec schedule.Spec
	Policy
	Possible bool // its disks can be recorded, and no other cluster is responsible for images
	Stops    bool // at a violation
	HasKnown bool // failures are listed as known
}

// A Plan is the use that a run makes of crash images.
type Plan struct {
	Records    bool     // it has any
	FirstStart bool     // the first start has images
	Only       []string // the points of a replay

	run  Run
	sole bool // the images take a part of the duration
}

// New returns the plan of a run.
func New(r Run) Plan {
	p, s := Plan{run: r}, r.Spec
	i := slices.IndexFunc(s.Faults, crashfault.UsesImages)
	if i < 0 || !r.Possible || s.MaxLeadership > 0 || r.Continues != nil {
		return p
	}
	for _, entry := range s.Recorded {
		if entry.CrashHits == nil {
			continue
		}
		for _, c := range slices.Concat(entry.CrashHits.Install.Hits(), entry.CrashHits.Recovery.Hits()) {
			if c.Image {
				p.Only = append(p.Only, c.Hit.Point)
			}
		}
	}
	p.FirstStart, _ = crashfault.HitsFirstStart(s.Faults[i])
	others := func(f nemesis.Fault) bool { return !crashfault.UsesImages(f) && f.Maintenance == "" }
	p.sole = s.Recorded == nil && s.Adaptive && !slices.ContainsFunc(s.Faults, others) && s.Duration >= soleImagesFrom
	p.Records = p.sole || p.Only != nil || s.Recorded == nil && s.Recipe == "" &&
		(s.Duration >= schedule.LongRun || r.Owed > 0)
	return p
}

// Owed returns the least time that a search with this plan must still spend on images, after it has spent some.
func (p Plan) Owed(spent time.Duration) time.Duration {
	share := p.run.Spec.Duration / imageShare
	if least := max(share, min(2*share, leastSearchTime)); p.Records && spent < least/2 {
		return least - spent
	}
	return 0
}

// Reserved returns the time for images that is known before the workload, and that shortens it.
func (p Plan) Reserved() time.Duration {
	if !p.Records || p.sole || p.Only != nil {
		return 0
	}
	return p.Budget(0, Window{}) + finishingTime
}

// LiveDuration returns how long the workload runs, given its recording so far. loaded is when it began.
func (p Plan) LiveDuration(recording *disktrace.Recording, loaded time.Time) time.Duration {
	d := p.run.Spec.Duration
	least := min(d, 2*p.run.Spec.WarmUp)
	switch end, cause := recording.Stopped(); {
	case !p.sole:
		return d
	case cause == nil:
		return max(d/3, least)
	case !end.After(loaded) || disktrace.CheckSpace(os.TempDir()) != nil:
		return d
	}
	return max(2*d/3, least)
}

// Budget returns the time for images, once the run has spent some of its duration.
func (p Plan) Budget(ranFor time.Duration, w Window) time.Duration {
	d := p.run.Spec.Duration
	switch {
	case p.Only != nil:
		return replayedImageTime
	case p.sole && w.Intact == 0:
		return d - ranFor
	case p.sole && p.run.After != AnyFailure: // otherwise later clusters need the time
		return max(d-ranFor, d/imageShare)
	}
	return max(d/imageShare, p.run.Owed)
}

// Refund returns how long the confirmations of failures may take without using up the budget. A search that goes on
// past a failure must not lose its other images to it.
func (p Plan) Refund() time.Duration {
	if p.run.After != AnyFailure {
		return 0
	}
	return mostRefund
}

// EndsAt reports whether no further image is checked after one has shown a failure.
func (p Plan) EndsAt(f checker.Failure) bool {
	return p.Only != nil || p.run.Stops && f.Known == "" && (p.sole || p.run.After != AnyFailure)
}
