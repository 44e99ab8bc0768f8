package runner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// A classedFault is a fault that has a class and claims resources.
type classedFault struct {
	name, class string
	timeout     time.Duration
	things      []nemesis.Resource
	heal        func(now time.Duration) nemesis.Outcome // nil: always healed
	world       *fakeWorld
	heals       []time.Duration
}

func (f *classedFault) fault() nemesis.Fault {
	return nemesis.Fault{Name: f.name, Summary: "does nothing", Class: f.class, KeepsQuorum: true,
		Leaderless: true, Patience: f.timeout, Do: f.begin}
}

func (f *classedFault) begin(_ context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	if err := s.View.(nemesis.Claims).Claim(f.things...); err != nil {
		return nil, nemesis.Outcome{Result: nemesis.ResultSkipped, Reason: err.Error()}
	}
	return f, nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: []string{"n1"}}
}

func (f *classedFault) Heal(context.Context) nemesis.Outcome {
	f.heals = append(f.heals, f.world.now)
	if f.heal != nil {
		return f.heal(f.world.now)
	}
	return nemesis.Outcome{Result: nemesis.ResultHealed}
}

func theProcesses(nodes ...string) (things []nemesis.Resource) {
	for _, n := range nodes {
		things = append(things, nemesis.Resource{Kind: nemesis.TheProcess, Node: n})
	}
	return things
}

// overlap runs overlapping faults, following the schedule if there is one.
func overlap(t *testing.T, schedule []nemesis.Planned, faults ...*classedFault) (*loop, *memoryRecorder) {
	t.Helper()
	w := newFakeWorld()
	o := testOptions()
	o.Overlap, o.Duration, o.Schedule = true, 2*time.Minute, schedule
	var all []nemesis.Fault
	for _, f := range faults {
		f.world = w
		all = append(all, f.fault())
	}
	require.NoError(t, o.Validate(all))
	recorded := &memoryRecorder{}
	l := newLoop(w, o, subject{nodes: w.nodes}, all, recorded, nil)
	l.run()
	require.NoError(t, history.Validate(recorded.events))
	return l, recorded
}

// A span is the period during which a fault was active.
type span struct {
	nemesis.Event
	until time.Duration
}

// spans returns the periods of all faults, ordered by their start.
func spans(t *testing.T, events []nemesis.Event) (all []span) {
	t.Helper()
	for _, e := range events {
		if e.Phase == nemesis.Install && e.Result == nemesis.ResultInstalled {
			all = append(all, span{Event: e})
			continue
		}
		if e.Phase == nemesis.Heal {
			at := slices.IndexFunc(all, func(s span) bool { return s.ID == e.ID })
			require.GreaterOrEqual(t, at, 0)
			all[at].until = e.End
		}
	}
	slices.SortStableFunc(all, func(a, b span) int { return cmp.Compare(a.Start, b.Start) })
	return all
}

// together returns the IDs of the pairs of faults that were active at the same time.
func together(all []span) (pairs [][2]int) {
	for i, a := range all {
		for _, b := range all[i+1:] {
			if b.End < a.until && a.End < b.until {
				pairs = append(pairs, [2]int{a.ID, b.ID})
			}
		}
	}
	return pairs
}

func fiveClasses() []*classedFault {
	return []*classedFault{
		{name: "cut", class: nemesis.ClassNetwork, things: []nemesis.Resource{{Kind: nemesis.TheLinks}}},
		{name: "lose", class: nemesis.ClassNetwork, things: []nemesis.Resource{{Kind: nemesis.TheLinks}}},
		{name: "kill", class: nemesis.ClassProcess, things: theProcesses("n1")},
		{name: "kill-all", class: nemesis.ClassProcess, things: theProcesses("n1", "n2", "n3")},
		{name: "disk", class: nemesis.ClassDisk, things: theProcesses("n2")},
		{name: "clock", class: nemesis.ClassClock, things: theProcesses("n3")},
		{name: "grow", class: nemesis.ClassMembership, things: []nemesis.Resource{{Kind: nemesis.Newcomers}}},
	}
}

// Catches two faults of one class that are active at once, classes that wait for each other, a class or fault that
// starves because others hold its resources, and a resource that two faults hold.
func TestClassesOverlap(t *testing.T) {
	faults := fiveClasses()
	l, recorded := overlap(t, nil, faults...)
	require.Empty(t, l.problems)
	all := spans(t, recorded.faults)
	of := map[string]*classedFault{}
	for _, f := range faults {
		of[f.name] = f
	}
	times, pairs := map[string]int{}, map[[2]string]int{}
	for i, a := range all {
		times[a.Fault]++
		for _, b := range all[i+1:] {
			if b.End >= a.until || a.End >= b.until {
				continue
			}
			x, y := of[a.Fault], of[b.Fault]
			require.NotEqual(t, x.class, y.class, "%s and %s, of one class, at %v", x.name, y.name, b.End)
			for _, thing := range x.things {
				require.NotContains(t, y.things, thing, "%s and %s at %v", x.name, y.name, b.End)
			}
			pair := []string{x.class, y.class}
			slices.Sort(pair)
			pairs[[2]string(pair)]++
		}
	}
	for name := range of {
		require.GreaterOrEqual(t, times[name], 2, "%s: %v", name, times)
	}
	require.Len(t, pairs, 10, "each class overlaps with every other: %v", pairs)
}

// Catches a membership fault that is healed before the faults that keep the members from agreeing.
func TestMembersHealLast(t *testing.T) {
	faults := fiveClasses()
	w := newFakeWorld()
	o := testOptions()
	o.Overlap, o.Duration = true, time.Minute
	var all []nemesis.Fault
	var plan []nemesis.Planned
	for i, f := range faults {
		f.world = w
		all = append(all, f.fault())
		if f.name != "lose" && f.name != "kill-all" {
			plan = append(plan, nemesis.Planned{ID: i + 1, Fault: f.name, At: 10 * time.Second, HealAt: time.Minute})
		}
	}
	o.Schedule = plan
	recorded := &memoryRecorder{}
	newLoop(w, o, subject{nodes: w.nodes}, all, recorded, nil).run()
	require.Len(t, recorded.faults, 10)
	last := recorded.faults[9]
	require.Equal(t, []any{"grow", nemesis.Heal, nemesis.ResultHealed}, []any{last.Fault, last.Phase, last.Result})
	for _, e := range recorded.faults[5:9] {
		require.Equal(t, nemesis.Heal, e.Phase)
		require.LessOrEqual(t, e.End, last.Start)
	}
}

// Catches a run that is invalidated because the members could not agree during a partition, and one that keeps
// injecting faults while one cannot be healed.
func TestHealingWaitsForConflictingFaults(t *testing.T) {
	five := fiveClasses()
	faults := []*classedFault{five[0], five[2], five[5], five[6]}
	grow := faults[3]
	const whole = 36 * time.Second
	grow.heal = func(now time.Duration) nemesis.Outcome {
		if now < whole {
			return nemesis.Outcome{Result: nemesis.ResultNotHealed, Reason: "no majority"}
		}
		return nemesis.Outcome{Result: nemesis.ResultHealed}
	}
	plan := []nemesis.Planned{
		{ID: 1, Fault: "cut", At: 8 * time.Second, HealAt: 38 * time.Second},
		{ID: 2, Fault: "grow", At: 9 * time.Second, HealAt: 15 * time.Second},
		{ID: 3, Fault: "kill", At: 25 * time.Second, HealAt: 28 * time.Second},
		{ID: 4, Fault: "clock", At: 50 * time.Second, HealAt: 55 * time.Second},
	}
	l, recorded := overlap(t, plan, faults...)
	require.Empty(t, l.problems)
	require.Greater(t, len(grow.heals), healAttempts, "attempts do not run out while others are in force")
	all := spans(t, recorded.faults)
	require.Len(t, all, 4)
	for _, s := range all {
		if s.Fault == "kill" {
			require.Greater(t, s.Start, whole, "nothing new while one does not heal")
		}
	}
}

// Catches a user's command that waits for an event, such as a partition, and thereby blocks that event.
func TestOthersBeginWhileACommandWaits(t *testing.T) {
	waits := &classedFault{name: "waits", class: nemesis.ClassOperator, timeout: time.Minute, things: theProcesses("n2")}
	cut := fiveClasses()[0]
	w := newFakeWorld()
	w.slow, w.slowLane = 20*time.Second, nemesis.ClassOperator
	waits.world, cut.world = w, w
	o := testOptions()
	o.Overlap, o.Duration, o.Schedule = true, time.Minute, []nemesis.Planned{
		{ID: 1, Fault: "waits", At: 8 * time.Second, HealAt: 40 * time.Second},
		{ID: 2, Fault: "cut", At: 10 * time.Second, HealAt: 15 * time.Second},
	}
	recorded := &memoryRecorder{}
	newLoop(w, o, subject{nodes: w.nodes}, []nemesis.Fault{waits.fault(), cut.fault()}, recorded, nil).run()
	all := spans(t, recorded.faults)
	require.Len(t, all, 2)
	require.Equal(t, "cut", recorded.faults[0].Fault)
	require.Less(t, all[1].until, all[0].End, "the cut came and went while the command waited")
}

// Catches a fault that never heals and does not invalidate the run.
func TestAFaultThatNeverHealsAmongOthers(t *testing.T) {
	faults := fiveClasses()
	faults[2].heal = func(time.Duration) nemesis.Outcome {
		return nemesis.Outcome{Result: nemesis.ResultNotHealed, Reason: "n1 does not start"}
	}
	l, recorded := overlap(t, nil, faults...)
	require.Equal(t, []string{"kill could not be healed: n1 does not start."}, l.problems)
	require.Less(t, l.timeline.End, 100*time.Second, "it ends the run")
	for _, s := range spans(t, recorded.faults) {
		require.NotZero(t, s.until, "%s is healed all the same", s.Fault)
	}
}

// Catches a recorded schedule that replays differently: with other faults, at other times, or without the original
// overlaps.
func TestAScheduleThatOverlapsIsReplayed(t *testing.T) {
	first, recorded := overlap(t, nil, fiveClasses()...)
	plan, err := nemesis.Schedule(recorded.faults, first.timeline.Load, 2*time.Minute)
	require.NoError(t, err)
	require.True(t, slices.IsSortedFunc(plan, func(a, b nemesis.Planned) int { return cmp.Compare(a.At, b.At) }))
	_, again := overlap(t, plan, fiveClasses()...)
	before, after := spans(t, recorded.faults), spans(t, again.faults)
	require.Len(t, after, len(before))
	for i, a := range before {
		require.Equal(t, a.ID, after[i].ID)
		require.InDelta(t, a.End.Seconds(), after[i].End.Seconds(), 0.3)
		require.InDelta(t, a.until.Seconds(), after[i].until.Seconds(), 0.3)
	}
	require.Greater(t, len(together(before)), 20)
	lost := 0
	for _, pair := range together(before) {
		if !slices.Contains(together(after), pair) {
			lost++ // overlaps at the edges may be lost
		}
	}
	require.LessOrEqual(t, lost, 2)
}

// Catches a schedule that changes when another class is added, and one that is the same for every seed.
func TestASchedulePerClassDependsOnItsClassAlone(t *testing.T) {
	times := func(seed uint64, faults []*classedFault, class string) (at []time.Duration) {
		o := testOptions()
		o.Overlap, o.Seed, o.Duration = true, seed, 2*time.Minute
		var all []nemesis.Fault
		for _, f := range faults {
			all = append(all, f.fault())
		}
		for _, p := range o.Spec(all).Plan() {
			if i := slices.IndexFunc(faults, func(f *classedFault) bool { return f.name == p.Fault }); faults[i].class == class {
				at = append(at, p.At, p.HealAt)
			}
		}
		return at
	}
	few := fiveClasses()[:4]
	require.Equal(t, times(1, few, nemesis.ClassNetwork), times(1, fiveClasses(), nemesis.ClassNetwork))
	require.NotEqual(t, times(1, few, nemesis.ClassNetwork), times(2, few, nemesis.ClassNetwork))
	require.NotEqual(t, times(1, few, nemesis.ClassNetwork)[0], times(1, few, nemesis.ClassProcess)[0])
}

// Catches a resource that is claimed twice, in part, or under a new member's name, and a waiting fault that starves.
func TestClaims(t *testing.T) {
	c := newClaims([]string{"n1", "n2", "n3"})
	take := func(lane string, things ...nemesis.Resource) bool { return c.acquire(lane, things) == nil }
	seat, newcomers := nemesis.Resource{Kind: nemesis.TheMembership, Node: "n1"}, nemesis.Resource{Kind: nemesis.Newcomers}
	require.True(t, take("disk", theProcesses("n1")...))
	require.True(t, take("membership", seat, newcomers))
	require.False(t, take("process", theProcesses("n2", "n1")...))
	require.False(t, take("clock", theProcesses("n2")...), "process waits for it")
	require.ErrorContains(t, c.acquire("clock", theProcesses("n2")), "a fault of process is waiting for it")
	require.True(t, take("network", nemesis.Resource{Kind: nemesis.TheLinks}))
	c.release("disk")
	require.False(t, take("disk", theProcesses("n1")...), "process was before it")
	require.True(t, take("process", theProcesses("n2", "n1")...))
	require.False(t, take("disk", theProcesses("n6")...), "n6 is a newcomer")
	c.giveUp("disk")
	c.release("process")
	require.True(t, take("clock", theProcesses("n2")...))
	require.False(t, take("other", nemesis.Resource{Kind: nemesis.Everything}))
	c.giveUp("other")
	require.True(t, take("process", theProcesses("n3")...))
}

// Catches an action that waits for one in another lane, and two concurrent actions in the same lane.
func TestLanesDoNotWaitForEachOther(t *testing.T) {
	w := newTestWorld(t, nil)
	release := make(chan struct{})
	var under atomic.Int32
	var order []string
	for i := range 2 {
		w.Inject("slow", func(context.Context, cluster.Cluster, nemesis.View) error {
			require.EqualValues(t, 1, under.Add(1))
			defer under.Add(-1)
			<-release
			return nil
		}, func(Injected) { order = append(order, fmt.Sprint("slow ", i)) })
	}
	w.Inject("quick", func(context.Context, cluster.Cluster, nemesis.View) error { return nil },
		func(Injected) { order = append(order, "quick") })
	waitFor(t, w, func() bool { return len(order) == 1 })
	close(release)
	waitFor(t, w, func() bool { return len(order) == 3 })
	require.Equal(t, []string{"quick", "slow 0", "slow 1"}, order)
}

// Catches a node that is partitioned while its disk is set to tear the next write, since it would then write nothing.
func TestNothingIsInstalledBesideATornWrite(t *testing.T) {
	for list, alone := range map[string]bool{"torn-write": true, "torn-write=log.*": true, "split": true, "grow": false} {
		faults, err := catalogue.Parse(list)
		require.NoError(t, err)
		require.Equal(t, alone, installsAlone(faults[0]), list)
	}
}
