package runner

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/cluster/disktrace"
	"coup/internal/format"
	"coup/internal/judge"
	"coup/internal/judge/failure"
	"coup/internal/machine"
	"coup/internal/results/rundir"
	"coup/internal/run/crashimage"
	"coup/internal/run/imageplan"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/nemesis/crashfault"
	"coup/nemesis/primitive"
	"coup/systems"
	"coup/workload"
)

const (
	// imageWatch is how long the nodes run on after they have passed on some images.
	imageWatch = 5 * time.Second
	// imageNoteEvery is how often the progress is printed as a line of its own.
	imageNoteEvery = 30 * time.Second
)

// crashImages is the state of a run that records its nodes' disks. Package imageplan makes the decisions.
type crashImages struct {
	imageplan.Plan
	recording *disktrace.Recording // nil if it does not
	formed    time.Duration        // when the cluster had formed for the first time
	tried     time.Duration        // when the trial of the membership requests began; 0 if there was none
	announced bool                 // the early end of the recording has been reported
	events    []nemesis.Event
	handover  *imageplan.Handover // nil unless a part of the duration is left for live crashes
}

// ImagePlan returns whether and how the run uses crash images.
func (s Setup) ImagePlan() imageplan.Plan {
	o := s.Options
	return imageplan.New(imageplan.Run{Spec: o.Spec(s.Faults), Policy: s.Images, Stops: o.StopAtViolation,
		HasKnown: len(s.KnownFailures()) > 0,
		Possible: s.Simulate == nil && o.Environment == "netns" && o.LoseUnsynced && !s.Team.Additional})
}

// planImages must precede splitFirstStart.
func (s Setup) planImages() (images crashImages) {
	if images.Plan = s.ImagePlan(); images.Records {
		images.recording = &disktrace.Recording{Limit: disktrace.MaxTrace}
	}
	return images
}

// context returns the context with which the cluster must be started.
func (c *crashImages) context(ctx context.Context) context.Context {
	if c.recording == nil {
		return ctx
	}
	return disktrace.NewContext(ctx, c.recording)
}

// repeatFirstStart notes that the cluster has formed, and is about to be started again on empty disks. The caller must
// call done when that is over.
func (c *crashImages) repeatFirstStart(now time.Duration) (done func()) {
	if c.formed = now; c.recording == nil {
		return func() {}
	}
	c.recording.Repeating(true)
	return func() { c.recording.Repeating(false) }
}

// excluded returns the periods of a run that have no images. formation is as in the system's traits.
func (c *crashImages) excluded(t record.Timeline, formation bool) []record.Span {
	periods := crashimage.Excluded(c.events)
	if !c.FirstStart || formation {
		return append(periods, record.Span{From: math.MinInt64, To: t.Load})
	}
	if t.Formed > 0 { // those clusters had crashes of their own
		periods = append(periods, record.Span{From: c.formed, To: t.Formed})
	}
	if c.tried > 0 { // its spare node need not serve, as under a fault that changes the members
		periods = append(periods, record.Span{From: c.tried, To: t.Load})
	}
	return periods
}

// hasImages reports whether the environment has recorded the disks.
func (r *running) hasImages() bool {
	_, can := r.cluster.(disktrace.Environment)
	return can && r.images.recording != nil && len(r.images.recording.Traces()) > 0
}

// isRecording reports whether the recording, which must exist, still goes on.
func (c *crashImages) isRecording() bool {
	_, cause := c.recording.Stopped()
	return cause == nil
}

// mayReserveTime reports whether other work may take a part of the duration. A fixed schedule has planned its faults
// for all of it, and nobody waits for virtual time.
func (o Options) mayReserveTime() bool {
	return o.Adaptive && o.Schedule == nil && o.Environment != simulatedEnvironment
}

// reservedTime returns the part of the duration that the search of the first start has taken, and that crash images
// will take after the workload.
func (r *running) reservedTime(l *loop) (reserved time.Duration) {
	o := r.Options
	if !o.mayReserveTime() || r.earlier != nil {
		return 0
	}
	if l.timeline.Formed > 0 && o.Duration >= schedule.LongRun {
		reserved = l.timeline.Formed - r.images.formed
	}
	if r.hasImages() && r.images.isRecording() {
		reserved += r.images.Reserved()
	}
	return min(reserved, o.Duration/2)
}

// liveDuration returns how long the workload runs, as far as is known now.
func (r *running) liveDuration(l *loop) time.Duration {
	most := r.Options.Duration - l.reserved
	if !r.hasImages() || l.live.found != "" { // a run that has failed sets no further time aside
		return most
	}
	return min(most, r.images.LiveDuration(r.images.recording, r.clock.Add(r.info.Timeline.Load)))
}

// announceEndOfRecording tells the user once if the recording has stopped early.
func (r *running) announceEndOfRecording() {
	if r.images.recording == nil || r.images.announced {
		return
	}
	if end, cause := r.images.recording.Stopped(); cause != nil {
		text := fmt.Sprintf("There are no crash images after %s, because %v. The search went on with live crashes.",
			format.Time(max(0, end.Sub(r.clock))), cause)
		r.images.announced = true
		r.info.Scope.Note(text)
		r.Observer.Note(time.Since(r.clock), fmt.Sprintf("%v: the search for crash points continues live", cause))
	}
}

// ending returns how the workload has ended.
func (r *running) ending(ctx context.Context, l *loop) imageplan.Ending {
	e := imageplan.Ending{Events: r.images.events, Timeline: l.timeline, Broken: l.broken(),
		Failed: len(l.missed) > 0 || l.live.found != "",
		Disturbed: l.ended || l.interrupted || l.unhealed || l.setupError != nil ||
			len(l.problems)+len(l.inconclusive) > 0,
		Diagnose: func() []checker.Failure { return r.failuresSoFar(ctx) }}
	if r.images.Only != nil { // a failed first start does not end the loop
		e.Failed = e.Failed || slices.ContainsFunc(l.exits.rules.Judge(l.evidence()).Reasons, failure.IsSymptom)
	}
	return e
}

// handOver gives the time that the images have not used back to live crashes.
func (r *running) handOver(result crashimage.Result, budget time.Duration) {
	r.images.handover = r.images.HandOver(result, budget, &r.info.Scope)
}

// failuresSoFar checks the record of the run. It returns nil if it cannot, which the final check then reports.
func (r *running) failuresSoFar(ctx context.Context) []checker.Failure {
	if r.Run.Flush() != nil || r.Run.Update(r.info) != nil {
		return nil
	}
	checked, _ := judge.Diagnose(ctx, r.Run.Dir())
	return checked.DistinctFailures
}

// crashImages is the phase that starts nodes on the states that other crashes would have left, if the run has recorded
// its disks. It stops the nodes.
func (r *running) crashImages(ctx context.Context) {
	l := r.loop
	if l == nil {
		return
	}
	r.announceEndOfRecording()
	if !r.hasImages() || ctx.Err() != nil {
		return
	}
	window, ok := r.images.Window(r.ending(ctx, l))
	budget := r.images.Budget(l.ranFor+l.reserved, window)
	if ctx.Err() != nil || budget <= 0 {
		return
	} else if !ok {
		r.handOver(crashimage.Result{}, budget) // the verdict may still be a pass
		return
	}
	const step = "check crash images"
	r.Observer.Step(Step{Name: step, State: StepBegan})
	stalls := detectStalls(time.Now())
	defer stalls.Close()
	setup, err := r.imageSetup(l)
	if err != nil {
		r.problem("The history could not be read for the crash images: %v.", err)
		return
	}
	setup.Budget, setup.Until, setup.Intact = budget, window.Until, window.Intact
	setup.Refund = r.images.Refund()
	setup.LiveRate = r.images.LiveRate(r.images.events, l.timeline, window)
	r.info.Scope.Note(window.Notes()...)
	var drawn, noted time.Duration
	setup.Stalled, setup.Progress = stalls.Stalled, func(c record.CrashImages, activity string) {
		if activity != "" || c.Took >= drawn+progressEvery {
			drawn = c.Took
			r.Observer.Step(Step{Name: step, Detail: imageProgress(c, activity, setup.Budget), State: StepUnderWay})
		}
		if c.Took >= noted+imageNoteEvery {
			noted = c.Took
			r.Observer.Note(time.Since(r.clock), "crash images: "+imageProgress(c, activity, setup.Budget))
		}
	}
	setup.Confirmed = func(f checker.Failure) bool {
		if r.announcer != nil {
			r.announcer.announce([]checker.Failure{f})
		}
		return r.images.EndsAt(f)
	}
	r.dismantle()
	result, state := crashimage.Explore(ctx, setup), StepDone
	for _, f := range result.Failures {
		state = StepFailed
		r.info.ImageFailures = append(r.info.ImageFailures, rundir.ImageFailure(f))
		r.info.Findings = append(r.info.Findings, rundir.ImageFailure(f).Reason())
	}
	if ctx.Err() != nil {
		r.find(record.Inconclusive, "Interrupted while crash images were being checked.")
	}
	r.info.Scope.CrashImages, r.info.ImageSuspects = &result.Counts, result.Suspects
	r.info.Scope.Note(result.Notes...)
	if state == StepDone && ctx.Err() == nil && window.Intact == 0 {
		r.handOver(result, setup.Budget)
	}
	r.Observer.Step(Step{Name: step, Detail: imageProgress(result.Counts, "", 0), State: state, Took: result.Counts.Took})
}

func imageProgress(c record.CrashImages, activity string, budget time.Duration) string {
	text := fmt.Sprintf("%s checked, %s partly, %d of %d classes", format.Count(c.Checked+c.Failed),
		format.Count(c.PartlyChecked), c.CheckedClasses+c.PartlyCheckedClasses, c.Classes)
	if activity != "" {
		return text + "; " + activity
	} else if budget > c.Took {
		return text + "; " + format.Short((budget - c.Took).Round(time.Second)) + " left"
	}
	return text
}

func (r *running) imageSetup(l *loop) (crashimage.Setup, error) {
	if err := r.Run.Flush(); err != nil {
		return crashimage.Setup{}, err
	}
	_, evidence, err := judge.Load(r.Run.Dir())
	check, traits := r.info.Check, r.System.Traits()
	s := crashimage.Setup{
		Environment: r.cluster.(disktrace.Environment), Recording: r.images.recording, Coverage: r.crash.coverage,
		Traits: traits, Exits: r.exitRules(), Triggers: crashfault.Config{Action: "kill"}.Triggers(r.cluster),
		Clock: r.clock, Timeline: l.timeline, Excluded: r.images.excluded(l.timeline, traits.Formation),
		Ops: evidence.Ops, Load: l.loaded, Known: r.info.Known, Dir: r.Run.Dir(),
		Check: checker.Options{Model: check.Model, Isolation: check.Isolation, Queue: check.Queue,
			Consistency: consistencyOfImages(check.Consistency, r.Options.Nodes),
			LossWindows: checker.LossWindows(evidence, r.info.CheckOptions())},
		Delays:    checker.SyncDelays(evidence),
		Formation: primitive.FormationTime(r.cluster) + traits.Restart(r.Options.Nodes),
		Watch:     imageWatch, CPUs: machine.WholeCPUs(), Seed: r.Options.Seed, Only: r.images.Only,
	}
	for _, e := range r.images.events {
		s.LastID = max(s.LastID, e.ID)
	}
	settings := r.Options.Settings()
	settings.Clients, settings.Readers = 1, 0
	s.Connect = func(nodes func() []cluster.Node) (systems.Connection, func() workload.Client, error) {
		connection, err := r.System.Connect(settings, nodes)
		if err != nil {
			return nil, nil, err
		}
		return connection, r.clients(connection), nil
	}
	// The nodes' last points must be counted before they are stopped. Faults report a failure.
	_ = crashfault.CollectPoints(context.Background(), r.cluster, r.crash.coverage, crashpoint.Load)
	return s, err
}
