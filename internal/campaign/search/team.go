package search

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"coup/checker"
	"coup/internal/format"
	"coup/internal/random"
	"coup/internal/run/plan"
	"coup/internal/run/runner"
	"coup/nemesis"
)

// A Team is a default run that adds clusters while the machine has room for them. They divide the opening; see
// schedule.Team.
//
// The first cluster is the run as planned, and tests all required faults. So an additional cluster can add a failure or
// a doubt, or widen the scope of a pass, but no pass depends on one.
type Team struct {
	Setup runner.Setup // of the first cluster; its Observer must be safe for concurrent use
	// Lighter lets additional clusters have fewer nodes and a lower rate.
	Lighter bool
	// Run executes the run of one cluster; see runner.Run. It is called concurrently.
	Run func(ctx, killCtx context.Context, s runner.Setup, m Member) (runner.Conclusion, error)
	// Observe returns the observer of an additional cluster.
	Observe func(number int) runner.Observer
	Room    RoomFunc
}

// A RoomFunc returns what the machine has had to spare in the latest period, given how much the clusters were stalled.
type RoomFunc func(period time.Duration, stalled float64) Room

const (
	// settleTime is how long the load is watched after a change, before the number of clusters changes again.
	settleTime = 6 * time.Second
	// shortestAdditional is the shortest workload of an additional cluster, for a system with a fast failover.
	shortestAdditional = 15 * time.Second
	// maxSeed keeps the seeds of additional clusters easy to type.
	maxSeed = 1_000_000_000
)

// MayGrow reports whether a run could have additional clusters.
func MayGrow(s runner.Setup) bool {
	return s.Options.Adaptive && len(s.Faults) > 1 && Supports(s) == nil && s.Options.Duration > shortest(s)
}

func shortest(s runner.Setup) time.Duration {
	return max(shortestAdditional, 6*s.System.Traits().Failover)
}

// A teamwork is a Team in progress. Only the goroutine of Do uses it.
type teamwork struct {
	Team
	ctx, killCtx context.Context
	dir          string
	members      []*member
	calls        chan func() // for the goroutine of Do
	result       TeamResult

	usage   Usage     // of the first cluster
	until   time.Time // when the workload of additional clusters ends; zero unless more of them may start
	changed time.Time // when the number of clusters last did
}

// A member is a cluster of a teamwork.
type member struct {
	Member
	options          runner.Options
	ended, dismissed bool
	recent           []runner.Progress // of the latest settleTime
}

// Do performs the run. The contexts work as in runner.Run. An error means that an option is invalid, or that the run
// could not begin.
func (t Team) Do(ctx, killCtx context.Context) (TeamResult, error) {
	dir, err := os.MkdirTemp("", "coup-team-")
	if err != nil {
		return TeamResult{}, err
	}
	defer os.RemoveAll(dir)
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	w := &teamwork{Team: t, ctx: ctx, killCtx: killCtx, dir: dir, calls: make(chan func())}
	w.start(t.Setup)
	for tick := time.Tick(time.Second); len(w.result.Clusters) < len(w.members); {
		select {
		case call := <-w.calls:
			if call(); w.result.failed() {
				stop(errStopped)
			}
		case <-tick:
			w.adjust()
		}
	}
	return w.result.conclude(t.Setup.Options.Results)
}

// start runs a cluster in the background.
func (w *teamwork) start(s runner.Setup) {
	m := &member{Member: Member{Number: len(w.members) + 1, Dir: w.dir}, options: s.Options}
	w.members, w.changed = append(w.members, m), time.Now()
	if m.Additional() {
		s.Observer = w.Observe(m.Number)
	}
	s.Observer = relay{s.Observer, w, m}
	go func() {
		begun := time.Now()
		conclusion, err := w.Run(w.ctx, w.killCtx, s, m.Member)
		c := Cluster{Conclusion: conclusion, Number: m.Number, Seed: s.Options.Seed, Took: time.Since(begun)}
		w.calls <- func() { w.record(m, c, err) }
	}()
}

// measured starts the first additional clusters.
func (w *teamwork) measured(m Measurement) {
	o := w.Setup.Options
	// A long run has time for the opening anyway, and its histories would multiply the memory that the checks need.
	w.usage, w.until = m.Usage, time.Now().Add(min(o.Duration, o.EssentialsFrom))
	room := w.room(measuredTime)
	room.Idle += max(0, m.CPUs-m.underFaults()) // the first cluster needs less from now on
	if m.Alone == "" {
		w.grow(room)
	} else if w.until = (time.Time{}); room.carries(m.Usage, m.underFaults()) > 0 {
		w.note("one cluster runs alone, because " + m.Alone)
	}
}

// sizes returns the size of the first cluster, and of an additional one.
func (w *teamwork) sizes() (first, additional size) {
	first = size{w.Setup.Options.Nodes, w.Setup.Options.Rate}
	if w.Lighter {
		return first, size{min(lighterNodes, first.nodes), lighterRate * first.rate}
	}
	return first, first
}

// working returns the additional clusters that still inject faults, oldest first.
func (w *teamwork) working() []*member {
	return slices.DeleteFunc(slices.Clone(w.members[1:]), func(m *member) bool { return m.ended || m.dismissed })
}

func (w *teamwork) room(period time.Duration) Room {
	var stalled float64
	for _, m := range w.members {
		if n := len(m.recent); n > 1 && !m.ended {
			from, to := m.recent[0], m.recent[n-1]
			stalled = max(stalled, (to.Stalled-from.Stalled).Seconds()/max(to.Now-from.Now, time.Second).Seconds())
		}
	}
	return w.Room(period, stalled)
}

// adjust adds clusters if room has become free, and dismisses one if the machine is overloaded.
func (w *teamwork) adjust() {
	if time.Since(w.changed) < settleTime {
		return
	}
	room, working := w.room(settleTime), w.working()
	if len(working) == 0 || !room.overloaded() {
		w.grow(room)
		return
	}
	newest := working[len(working)-1]
	newest.dismiss()
	newest.dismissed, w.changed, w.until = true, time.Now(), time.Time{}
}

// grow starts as many clusters as there is room for.
func (w *teamwork) grow(room Room) {
	left := time.Until(w.until)
	if left < shortest(w.Setup) || w.ctx.Err() != nil {
		return
	}
	first, additional := w.sizes()
	each := w.usage.scaled(first, additional)
	busy := w.usage.underFaults() + float64(len(w.working()))*each.underFaults()
	n := min(room.carries(each, busy), 1+maxAdditional-len(w.members))
	for range n {
		w.start(w.additional(additional, left))
	}
	if n > 0 {
		w.note(fmt.Sprintf("%.1f CPUs are idle: adding %s of %s, at %.1f CPUs each", room.Idle, format.Of(n, "cluster"),
			format.Of(additional.nodes, "node"), each.underFaults()))
	}
}

// additional returns the run of the next additional cluster.
func (w *teamwork) additional(of size, length time.Duration) runner.Setup {
	s := w.Setup
	o := &s.Options
	o.Nodes, o.Rate, o.Required, o.EssentialsFrom = of.nodes, of.rate, nil, 0
	o.Duration = max(length, o.WarmUp+time.Second).Round(time.Second)
	// Consecutive seeds would make two runs share most of their clusters.
	o.Seed = random.Stream(o.Seed, fmt.Sprint("cluster ", len(w.members)+1)).Uint64N(maxSeed)
	s.Faults = slices.DeleteFunc(slices.Clone(s.Faults), func(f nemesis.Fault) bool { return f.Minimum > o.Nodes })
	o.Faults = plan.Spell(s.Faults)
	return s
}

// dismissAll ends the additional clusters after their current episodes, and starts no more.
func (w *teamwork) dismissAll() {
	for _, m := range w.working() {
		m.dismiss()
		m.dismissed = true
	}
	w.until = time.Time{}
}

// record adds a cluster that has ended to the result.
func (w *teamwork) record(m *member, c Cluster, err error) {
	outside, _ := os.ReadFile(m.outside()) // it seldom exists
	m.ended, w.result.outside, w.result.first = true, string(outside), m.firstRun()
	own := w.result.add(c, m.options.Nodes, w.Setup.Options.Nodes, err, context.Cause(w.ctx) == errStopped)
	if !own.counts() {
		m.withdraw()
		w.until = time.Time{} // the next one would fare no better
	}
	if !m.Additional() || own.confined || own.doubt != "" || own.mayNeedMoreNodes() {
		w.dismissAll()
	}
}

// A relay is the Observer through which a teamwork follows a cluster.
type relay struct {
	runner.Observer
	work   *teamwork
	member *member
}

// Measured implements measurer.
func (r relay) Measured(m Measurement) { r.work.calls <- func() { r.work.measured(m) } }

// Failure implements runner.FailureObserver.
func (r relay) Failure(f checker.Failure) {
	if inner, ok := r.Observer.(runner.FailureObserver); ok {
		inner.Failure(f)
	}
}

// Step implements runner.Observer.
func (r relay) Step(s runner.Step) {
	r.Observer.Step(s)
	if s.Name == runner.StepHeal && !r.member.Additional() {
		r.work.calls <- r.work.dismissAll
	}
}

// Progress implements runner.Observer.
func (r relay) Progress(p runner.Progress) {
	r.Observer.Progress(p)
	r.work.calls <- func() {
		old := func(earlier runner.Progress) bool { return p.Now-earlier.Now > settleTime }
		r.member.recent = append(slices.DeleteFunc(r.member.recent, old), p)
	}
}

// note tells the observer of the first cluster something about the team.
func (w *teamwork) note(text string) {
	var now time.Duration
	if recent := w.members[0].recent; len(recent) > 0 {
		now = recent[len(recent)-1].Now
	}
	w.Setup.Observer.Note(now, text)
}
