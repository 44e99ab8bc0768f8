// Package search runs several clusters under one verdict: at the same time, to use all CPUs, and one after another, so
// that one bug does not hide the next.
//
// Each cluster is an ordinary run, and those that run at once divide the opening of the adaptive schedule (member.go).
// A worker runs one planned cluster at a time (plan.go). A search that keeps going ends a cluster at its first failure,
// and leaves the suspected faults out of the later ones (avoid.go). One that grows adds clusters while the machine has
// room (grow.go). In the end, the failures that running side by side may have caused are replayed (confirm.go).
//
// Package clusters decides what the results mean.
package search

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/campaign/control"
	"coup/internal/campaign/replay"
	"coup/internal/judge/clusters"
	"coup/internal/judge/failure"
	"coup/internal/run/runner"
	"coup/internal/run/schedule"
	"coup/systems"
)

// A Search is a run of several clusters.
type Search struct {
	// Setup is the run as planned. Options.Duration is the time for all clusters of a worker together. After a failure,
	// Options.Overtime is only used if all failures are known, and too little has been tested besides.
	Setup runner.Setup
	// KeepGoing continues after a failure. Otherwise the first failure ends all clusters.
	KeepGoing bool
	// Implied means that a batch has added KeepGoing; see clusters.Run.
	Implied bool
	// Controlled compares the new failures with a run without faults after the verdict; see package control.
	Controlled bool
	// Announce, if not nil, gets the result once its verdict is stored, and the length of the control that follows, or 0.
	Announce func(r Result, control time.Duration)
	// Workers is the number of clusters at a time; 0 means 1.
	Workers int
	// Grows adds clusters while the machine has room. It needs one worker. Smaller lets them have fewer nodes. They have
	// a lower rate if Options.Bursts allows changing it.
	Grows, Smaller bool
	// Run executes the run of one cluster; see runner.Run. It is called concurrently.
	Run func(ctx, killCtx context.Context, s runner.Setup, m Member) (runner.Conclusion, error)
	// Starting is called before each cluster but a worker's first, with its number from 1 and a phrase that says what it
	// avoids.
	Starting func(number int, avoiding string)
	// Observe, if not nil, returns the observer of a cluster in place of Setup.Observer, which must be safe for
	// concurrent use.
	Observe func(clusters.Facts) runner.Observer
	// Room measures the machine. It may be nil unless the search grows.
	Room RoomFunc
	// Now returns the time; nil means time.Now.
	Now func() time.Time
}

// ImpliedVariable is the environment variable with which a batch sets [Search.Implied].
const ImpliedVariable = "COUP_IMPLIED_KEEP_GOING"

// ReadKnown reads a file of known failures for runner.Setup.Known.
func ReadKnown(path string) ([]checker.KnownFailure, error) { return failure.ReadFile(path) }

// Supports returns why a run cannot have several clusters, or nil if it can.
func Supports(s runner.Setup) error {
	switch {
	case s.Options.Recipe != "":
		return errors.New("a recipe has no faults that could be divided or skipped: omit --recipe")
	case s.System.Traits().Preexisting() && s.System.Traits().Attached.Compose != "":
		return errors.New("the clusters would not be fresh, because the system file sets `shared`")
	case s.System.Traits().Preexisting():
		return errors.New("coup cannot start a fresh cluster of a system that is already running")
	}
	return nil
}

const (
	// MaxWorkers bounds Search.Workers.
	MaxWorkers = 64
	// minCluster is the shortest workload of a later cluster, unless the whole search is shorter.
	minCluster = 20 * time.Second
	// maxHarnessErrors is how many clusters may end without a failure and with a harness error.
	maxHarnessErrors = 3
	// maxClusters bounds the number of run directories that a search leaves.
	maxClusters = 1000
	// maxSeedTries bounds the search for a seed whose fixed schedule fits into the run.
	maxSeedTries = 1000
)

// A worker runs one cluster after another.
type worker struct {
	index             int
	clusters          int
	inBroad, inNarrow time.Duration // the time that its clusters took, by the kind of avoidance
	inMaintenance     time.Duration // and that of those which concentrated on maintenance
	inImages          time.Duration // the part of all that which went to crash images
	repeated          bool          // its latest cluster has shown only failures that the search already had
	ctx               context.Context
	stop              context.CancelCauseFunc
}

// An attempt is a cluster from its plan to its end.
type attempt struct {
	clusters.Facts
	worker   *worker
	member   Member
	setup    runner.Setup
	replays  *replay.Recording // nil unless it repeats another cluster
	script   replay.Script     // with which it does so
	avoiding string
	broad    bool
	focused  bool // it concentrates on maintenance
	light    int  // as in schedule.Team
	// skipsOpening is as in Member.
	skipsOpening bool

	begun     time.Time
	warm      bool      // its warm-up is over
	dismissed time.Time // zero unless it is to end early
	ended     bool
	recent    []runner.Progress // of the latest settleTime
	usage     Usage             // zero until it has been measured under faults
}

// A searching is a search in progress. Its methods need mu, except for those that wait for clusters.
type searching struct {
	Search
	ctx, killCtx context.Context
	dir          string // see Member.Dir
	running      sync.WaitGroup

	mu            sync.Mutex
	attempts      []*attempt // by number
	stopped       bool       // see stopOthers
	result        Result
	avoid         *avoidance
	subsets       subsets
	growth        growth
	load          load
	nextSeed      uint64
	harnessErrors int
	err           error // an invalid option, or why the only cluster has no verdict
}

func (g *searching) locked(do func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	do()
}

// Do performs the search. The contexts work as in runner.Run. If it has only one cluster, and does not go on past a
// failure, the result is the same as for an ordinary run. An error means that there is no verdict.
func (s Search) Do(ctx, killCtx context.Context) (Result, error) {
	if s.Now == nil {
		s.Now = time.Now
	}
	s.Workers = max(s.Workers, 1)
	dir, err := os.MkdirTemp("", "coup-team-")
	if err != nil {
		return Result{}, err
	}
	defer os.RemoveAll(dir)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g := &searching{Search: s, ctx: ctx, killCtx: killCtx, dir: dir, result: newResult(s), avoid: newAvoidance(s.Setup),
		nextSeed: s.Setup.Options.Seed}
	g.locked(func() {
		for i := range s.Workers { // in order, so that a seed repeats the plan
			g.start(g.plan(g.newWorker(i)))
		}
	})
	g.await()
	r := &g.result
	if g.err != nil {
		return *r, g.err
	}
	g.confirm()
	if r.Unfinished = ""; ctx.Err() != nil {
		r.Unfinished = "The run was interrupted."
	}
	if s.Workers > 1 {
		r.Warnings = g.load.warnings()
	}
	r.publish(s.Setup)
	g.announceAndControl()
	return *r, nil
}

// announceAndControl announces the verdict, and then runs one control for the failures that count.
func (g *searching) announceAndControl() {
	r := &g.result
	var failed []runner.Conclusion
	for _, c := range r.Clusters {
		if g.Controlled && r.Rule(c).Standing == clusters.Counts {
			failed = append(failed, c.Conclusion)
		}
	}
	planned := control.Plan(g.ctx, g.Setup, failed...)
	if g.Announce != nil {
		g.Announce(*r, planned.Length)
	}
	if planned.Length == 0 {
		return
	}
	unwritten := planned.Run(g.ctx, func(s runner.Setup) (runner.Conclusion, error) {
		return g.Run(g.ctx, g.killCtx, s, Member{Number: len(g.attempts) + 1, Role: clusters.Control, Dir: g.dir})
	})
	r.publish(g.Setup)
	r.Unwritten = errors.Join(r.Unwritten, unwritten)
}

func (g *searching) newWorker(index int) *worker {
	w := &worker{index: index}
	w.ctx, w.stop = context.WithCancelCause(g.ctx)
	return w
}

// start runs a cluster in the background, unless a is nil.
func (g *searching) start(a *attempt) {
	if a == nil {
		return
	}
	g.attempts = append(g.attempts, a)
	a.Number, a.Nodes, a.begun = len(g.attempts), a.setup.Options.Nodes, g.Now()
	a.member = Member{Number: a.Number, Role: a.Role, Dir: g.dir, Leads: g.Grows && a.Role == clusters.Planned,
		Light: a.light, SkipsOpening: a.skipsOpening, InTurn: g.Grows && g.KeepGoing && a.Role != clusters.Additional}
	if a.Role == clusters.Additional {
		a.member.Removal = g.growth.first.Removal
	}
	if a.worker.clusters > 1 {
		g.Starting(a.Number, a.avoiding)
	}
	if g.Observe != nil {
		a.setup.Observer = g.Observe(a.Facts)
	}
	g.running.Go(func() {
		c, err := g.cluster(a)
		g.locked(func() { g.finish(a, c, err) })
	})
}

// await follows the load of the machine until no cluster is left.
func (g *searching) await() {
	done := make(chan struct{})
	go func() {
		g.running.Wait()
		close(done)
	}()
	for tick := time.Tick(time.Second); ; {
		select {
		case <-done:
			return
		case <-tick:
			if g.Room != nil {
				g.locked(g.adjust)
			}
		}
	}
}

// finish adds the outcome of a cluster to the result, and starts its successor, if there is one.
func (g *searching) finish(a *attempt, c Cluster, err error) {
	r, w := &g.result, a.worker
	a.ended = true
	_, invalid := errors.AsType[*systems.OptionError](err)
	if err != nil && len(g.attempts) == 1 && !g.Grows || invalid && a.Number <= g.Workers {
		g.err = err
		for _, other := range g.attempts {
			other.worker.stop(errStopped)
		}
		return
	} else if err != nil {
		c.withoutVerdict(err)
	}
	r.took, c.Took = g.Now().Sub(r.started), g.Now().Sub(a.begun)
	g.noteCompany(a, &c)
	earlier := r.Occurrences()
	r.Clusters = append(r.Clusters, c)
	slices.SortFunc(r.Clusters, func(a, b Cluster) int { return a.Number - b.Number })
	if g.KeepGoing || c.Report.Verdict != record.Pass {
		a.member.withdraw()
	}
	a.member.release(schedule.EarlyScripts) // unlike a move, they are never done
	avoidable := g.KeepGoing && (a.Role == clusters.Planned || len(c.Report.DistinctFailures) > 0)
	if c.Report.Verdict != record.Pass && !avoidable {
		g.growth.until = time.Time{} // the next one would fare no better
	}
	if r.Rule(c).Standing == clusters.Open {
		g.dismissAll()
	}
	broken := a.Role == clusters.Planned && len(c.Report.DistinctFailures) == 0 && c.Report.Verdict == record.Harness
	if broken {
		g.harnessErrors++
	}
	if broken || r.record().Decided() {
		g.stopOthers(w)
	}
	r.Unfinished = "The run was killed before it had finished."
	if next, _ := r.record().Pending(); !g.Grows || r.record().Searched() || next > 0 && g.attempts[0].ended {
		r.publish(g.Setup)
	}
	if a.Role == clusters.Additional && g.KeepGoing && r.Rule(c).Standing == clusters.Counts {
		g.avoid.learn(c.Report.DistinctFailures)
	}
	if a.Role != clusters.Planned {
		return
	}
	var next *attempt
	if r.record().Searched() && w.ctx.Err() == nil {
		g.learn(a, c, earlier)
		next = g.plan(w)
	}
	if g.start(next); next == nil {
		g.dismissAll()
	}
}

// hasGrown reports whether an additional cluster has been started.
func (g *searching) hasGrown() bool {
	return slices.ContainsFunc(g.attempts, func(a *attempt) bool { return a.Role == clusters.Additional })
}

// noteCompany records how other clusters may have affected one.
func (g *searching) noteCompany(a *attempt, c *Cluster) {
	if a.Confirms > 0 || g.Workers == 1 && !g.hasGrown() {
		return
	}
	if now := a.latest(); now.Now >= shortestWatch {
		share := now.Stalled.Seconds() / now.Now.Seconds()
		c.Starved, g.load.stalled = share >= stalledFrom, max(g.load.stalled, share)
	}
	if !a.member.Leads { // additional clusters cannot change the files of the first
		c.Outside = a.member.outside()
	}
	if a.Role == clusters.Additional && c.Outside == nil { // but they can read them
		c.Outside = g.attempts[0].member.outside()
	}
}

// latest returns the latest progress of the cluster, if it has reported any.
func (a *attempt) latest() (p runner.Progress) {
	if len(a.recent) > 0 {
		p = a.recent[len(a.recent)-1]
	}
	return p
}

// errStopped is the cause with which a worker is stopped because the cluster of another has failed.
var errStopped = errors.New("another cluster failed")

// stopOthersIfDecided ends the other clusters if the report of one that is still being removed decides the search.
// They are then all removed at the same time.
func (g *searching) stopOthersIfDecided(a *attempt, report checker.Report) {
	c := Cluster{Report: report, Facts: a.Facts}
	g.noteCompany(a, &c)
	run := g.result.record()
	run.Clusters = append(run.Clusters, c.record())
	if run.Decided() {
		g.growth.until = time.Time{}
		g.stopOthers(a.worker)
	}
}

// stopOthers ends the clusters of the other workers, unless the search keeps going. Only the first call has an effect,
// so that the cluster that failed first completes its evidence.
func (g *searching) stopOthers(failed *worker) {
	if g.KeepGoing || g.stopped {
		return
	}
	g.stopped = true
	for _, a := range g.attempts {
		if a.worker != failed {
			a.worker.stop(errStopped)
		}
	}
}
