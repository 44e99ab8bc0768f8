package search

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/cluster"
	"coup/internal/judge/clusters"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
	"coup/systems"
)

var smallStore = Measurement{CPUs: 0.7, StartCPU: 600 * time.Millisecond, Memory: 100 << 20}

func TestHowManyClustersAMachineCarries(t *testing.T) {
	for name, c := range map[string]struct {
		first Measurement
		room  Room
		want  int
	}{
		"two idle CPUs":          {smallStore, Room{CPUs: 2, Idle: 1.4}, 5},
		"one of them is busy":    {smallStore, Room{CPUs: 2, Idle: 0.4}, 0},
		"four CPUs, one is busy": {smallStore, Room{CPUs: 4, Idle: 2.4}, 9},
		"a quota on a big host":  {smallStore, Room{CPUs: 1, Idle: 15}, 1},
		"half a CPU":             {smallStore, Room{CPUs: 0.5, Idle: 15}, 0},
		"little memory":          {smallStore, Room{CPUs: 8, Idle: 7.5, Memory: 400 << 20}, 1},
		"the budget of two CPUs": {Measurement{Memory: 300 << 20}, Room{CPUs: 2, Idle: 2, Memory: 64 << 30}, 3},
		"stalls":                 {smallStore, Room{CPUs: 8, Idle: 7.5, Stalled: 0.2}, 0},
		"a heavy system":         {Measurement{CPUs: 1.8}, Room{CPUs: 2, Idle: 0.6}, 0},
		"expensive restarts":     {Measurement{CPUs: 0.3, StartCPU: 20 * time.Second}, Room{CPUs: 2, Idle: 1.7}, 0},
		"a tiny one, none idle":  {Measurement{CPUs: 0.001}, Room{CPUs: 2, Idle: 0.05}, 0},
	} {
		planned := size{5, 200}
		got := c.room.carries(c.first.estimate(planned, size{3, 50}), c.first.estimate(planned, planned))
		require.Equal(t, c.want, got, name)
	}
}

// usageLog is a measurer that keeps the reports under faults.
type usageLog []Usage

func (*usageLog) Measured(Measurement) {}
func (l *usageLog) Used(u Usage)       { *l = append(*l, u) }

// Catches a cluster that seems cheap because a container has exited with its CPU time.
func TestTheUsageUnderFaultsKeepsTheTimeOfContainersThatHaveExited(t *testing.T) {
	var reports usageLog
	m := meter{to: &reports, spent: []sample{{at: time.Unix(0, 0)}}, latest: sample{cpu: 9 * time.Second}}
	for i, total := range []time.Duration{10, 4, 4, 5} {
		m.add(sample{time.Unix(int64(i+1), 0), total * time.Second, 7})
	}
	require.Equal(t, usageLog{{CPUs: 0.5, Memory: 7}}, reports)
}

// Catches a cluster that is still charged for its opening while it plays random scripts.
func TestTheUsageUnderFaultsIsRecent(t *testing.T) {
	var reports usageLog
	m := meter{to: &reports, spent: []sample{{at: time.Unix(0, 0)}}}
	for second := range 30 {
		m.add(sample{at: time.Unix(int64(second+1), 0), cpu: m.latest.cpu + time.Second>>(second/15*2)})
	}
	require.Equal(t, []float64{1, 0.25}, []float64{reports[0].CPUs, reports[len(reports)-1].CPUs})
}

// roomForTwo has no room for a third additional cluster of smallStore, although its idle CPUs do not change.
var roomForTwo = Room{CPUs: 1.3, Idle: 0.75}

// A fakeTeam runs clusters that take their duration in virtual time.
type fakeTeam struct {
	keepGoing bool
	scripts   bool          // the run has random scripts, and a setting that varies
	starves   time.Duration // from when the nodes of additional clusters get no CPU; 0 for never
	opens     time.Duration // when the first cluster finds the opening claimed; 0 for never
	neverWarm bool          // additional clusters do not finish their warm-up
	rate      float64       // see Measurement
	alone     string
	started   time.Duration                  // see Measurement
	used      Usage                          // of each cluster under faults; zero if that is never known
	outside   int                            // the cluster that writes outside {data}; 0 for none
	room      func(since time.Duration) Room // nil for room for two more
	duration  time.Duration                  // of a run that is longer than the default
	reserved  time.Duration                  // as in Measurement
	removal   time.Duration                  // how long a cluster lasts after it has reported a violation
	// ends changes the report of a cluster, and returns after how long it ends by itself, or 0 for its duration.
	ends func(number int, r *checker.Report, dir string) time.Duration

	mu       sync.Mutex
	setups   map[int]runner.Setup
	ranFor   map[int]time.Duration
	lights   []int // of all members
	skipping []int // the members that skip the opening
	inherits bool  // the first cluster could claim the early scripts at its end
	reclaims bool  // the first cluster could claim the move of the second at its end
}

func (f *fakeTeam) run(ctx, _ context.Context, s runner.Setup, m Member) (runner.Conclusion, error) {
	info, err := s.Info(time.Now())
	if err != nil {
		return runner.Conclusion{}, err
	}
	run, err := rundir.CreateAside(filepath.Join(s.Options.Results, "runs"), info)
	if err != nil {
		return runner.Conclusion{}, err
	}
	own := []string{"kill-leader", "split", "bridge", "kill-all"}[(m.Number-1)%4]
	r := checker.Report{Verdict: record.Pass, Stats: stats.Stats{OK: 1}, Scope: &record.Scope{Injected: []string{own}}}
	if m.Additional() {
		err = run.Fault(nemesis.Event{ID: 1, Fault: own, Seed: &s.Options.Seed, Phase: nemesis.Install,
			Result: nemesis.ResultInstalled})
	} else if !m.Leads {
		r.Scope.Injected = nil
	}
	length, begun := s.Options.Duration, time.Now()
	if f.ends != nil {
		if early := f.ends(m.Number, &r, run.Dir()); early > 0 {
			length = early
		}
	}
	if m.Number == 2 {
		m.claim(schedule.EarlyScripts)
	}
	if m.claim(own); m.Leads {
		found := smallStore
		found.Alone, found.Started, found.Rate = f.alone, f.started, f.rate
		found.Reserved = f.reserved
		s.Observer.(measurer).Measured(found)
	}
	if !m.Additional() || !f.neverWarm {
		s.Observer.Step(runner.Step{Name: runner.StepWarmUp, State: runner.StepDone})
	}
	s.Observer.(measurer).Used(f.used)
	for time.Since(begun) < length && ctx.Err() == nil {
		if _, err := os.Stat(m.dismissal()); err == nil {
			break
		}
		time.Sleep(100 * time.Millisecond)
		if m.Leads && f.opens > 0 && time.Since(begun) >= f.opens {
			m.noteOpened()
		}
		if now := time.Since(begun); f.starves > 0 && m.Additional() {
			s.Observer.Progress(runner.Progress{Now: now, Starved: max(0, now-f.starves)})
		}
	}
	if ctx.Err() != nil {
		r.Reasons = []record.Reason{interrupted}
	}
	if m.Number == f.outside {
		err = rundir.WriteJSON(m.outsideFile(), []string{"/var/lib/store"})
	}
	for _, reason := range r.Reasons {
		r.Verdict = record.Worst(r.Verdict, reason.Verdict)
	}
	if r.Verdict == record.Violation {
		s.Observer.(proofObserver).Proven(r)
		time.Sleep(f.removal)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.setups[m.Number], f.ranFor[m.Number] = s, time.Since(begun)
	f.lights = append(f.lights, m.Light)
	if m.SkipsOpening {
		f.skipping = append(f.skipping, m.Number)
	}
	f.inherits = f.inherits || m.Leads && m.claim(schedule.EarlyScripts)
	f.reclaims = f.reclaims || m.Leads && m.claim("split")
	return runner.Conclusion{Report: r, Dir: run.Dir()}, errors.Join(err, run.Close(),
		rundir.WriteJSON(filepath.Join(run.Dir(), "verdict.json"), rundir.Verdict{Schema: 1, Report: r}))
}

func (f *fakeTeam) do(t *testing.T) (r Result) {
	s := withWorkers(t, nil).Setup
	s.Options.EssentialsFrom, s.Options.Duration = time.Minute, max(s.Options.Duration, f.duration)
	s.Options.Bursts, s.Options.FindsRate = true, true
	ring, _ := catalogue.Find("majorities-ring")
	s.Faults = append(s.Faults, ring)
	if f.scripts {
		scripts, _ := catalogue.Find(player.CombinationFault)
		s.Faults = append(s.Faults, scripts)
		s.System = &systems.Server{Variations: cluster.Variations{"every": strings.Split("0123456789", "")}}
		s.Options.ChooseSettings(s.System)
	}
	f.setups, f.ranFor = map[int]runner.Setup{}, map[int]time.Duration{}
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		var err error
		r, err = Search{Setup: s, Grows: true, Smaller: true, KeepGoing: f.keepGoing, Run: f.run,
			Starting: func(int, string) {},
			Room: func(_ time.Duration, stalled float64) Room {
				if f.room != nil {
					return f.room(time.Since(begun))
				}
				return Room{CPUs: roomForTwo.CPUs, Idle: roomForTwo.Idle, Stalled: stalled}
			}}.Do(t.Context(), t.Context())
		require.NoError(t, errors.Join(err, r.Unwritten))
	})
	if len(r.Clusters) > 1 && r.Single() {
		dir, stored, err := rundir.LatestVerdict(s.Options.Results)
		require.NoError(t, err)
		require.Equal(t, filepath.Base(r.Dir), filepath.Base(dir))
		require.Equal(t, r.Report.Verdict, stored.Verdict)
		require.Equal(t, r.Report.Scope.Injected, stored.Scope.Injected)
	}
	return r
}

func TestTheFirstClusterOfATeamIsTheRunAsPlanned(t *testing.T) {
	f := new(fakeTeam)
	r := f.do(t)
	require.Equal(t, record.Pass, r.Report.Verdict)
	require.ElementsMatch(t, []string{"kill-leader", "split", "bridge"}, r.Report.Scope.Injected)
	require.Len(t, f.setups, 3)
	first, second, third := f.setups[1].Options, f.setups[2].Options, f.setups[3].Options
	require.Len(t, first.Required, 4)
	require.Equal(t, []int{5, 3, 3}, []int{first.Nodes, second.Nodes, third.Nodes})
	require.Equal(t, []float64{200, 100, 200}, []float64{first.Rate, second.Rate, second.FullRate})
	require.NotEqual(t, second.Seed, third.Seed)
	require.NoError(t, second.Validate(f.setups[2].Faults))
	require.False(t, f.reclaims)

	require.Len(t, (&fakeTeam{alone: "it writes elsewhere"}).do(t).Clusters, 1)
}

func TestAdditionalClustersAreLightAndAllHaveTheirOwnSettings(t *testing.T) {
	f := &fakeTeam{scripts: true, room: func(time.Duration) Room { return Room{CPUs: 2, Idle: 1.4} }}
	require.Equal(t, record.Pass, f.do(t).Report.Verdict)
	require.ElementsMatch(t, []int{0, 1, 2, 3, 4, 5}, f.lights)
	var rates []float64
	settings := map[string]bool{}
	for number := range len(f.setups) {
		o := f.setups[number+1].Options
		rates = append(rates, o.Rate)
		settings[o.Varied[0]] = true
	}
	require.Equal(t, []float64{200, 100, 100, 100, 100, 100}, rates)
	require.Greater(t, len(settings), 1)
}

// Catches CPUs that stay idle during the opening, and a light cluster that takes the room of one for the opening.
func TestRoomThatIsTooSmallForTheOpeningGoesToRandomScripts(t *testing.T) {
	planned := size{5, 200}
	heavy := backgroundShare * smallStore.estimate(planned, size{3, 100}).CPUs
	cpus := (smallStore.estimate(planned, planned).CPUs + 1.7*heavy) / (1 - reservedShare)
	f := &fakeTeam{scripts: true, room: func(time.Duration) Room { return Room{CPUs: cpus, Idle: cpus} }}
	f.do(t)
	require.Len(t, f.setups, 3)
	require.Equal(t, []int{3}, f.skipping)

	f.scripts = false
	f.do(t)
	require.Len(t, f.setups, 2)

	var s runner.Setup
	Member{Role: clusters.Additional, SkipsOpening: true, Dir: t.TempDir()}.join(&s, sender{})
	require.False(t, s.Team.Claim("failover: isolate-leader"))
	require.Nil(t, s.Team.Opened)
}

// Catches a run on slow CPUs that leaves the whole opening to the first cluster, and so never gets to most faults.
func TestTheOnlyAdditionalClusterSharesTheOpening(t *testing.T) {
	planned := size{5, 200}
	heavy := backgroundShare * smallStore.estimate(planned, size{3, 100}).CPUs
	cpus := (smallStore.estimate(planned, planned).CPUs + 0.7*heavy) / (1 - reservedShare)
	f := &fakeTeam{scripts: true, room: func(time.Duration) Room { return Room{CPUs: cpus, Idle: cpus} }}
	f.do(t)
	require.Len(t, f.setups, 2)
	require.Empty(t, f.skipping)
}

// Catches CPUs that stay idle for the rest of a short run, and clusters that are added although scripts cost no less.
func TestTheEndOfTheOpeningMakesRoomForLightClustersAtOnce(t *testing.T) {
	const opens = 20 * time.Second
	busy := func(since time.Duration) Room {
		if since == 0 {
			return Room{CPUs: 2, Idle: 0.6}
		}
		return Room{CPUs: 2, Idle: 0.15}
	}
	f := &fakeTeam{scripts: true, opens: opens, room: busy, used: Usage{CPUs: 0.4}}
	f.do(t)
	require.Len(t, f.setups, 4)
	require.InDelta(t, time.Minute-opens-windDownTime, f.setups[4].Options.Duration, float64(time.Second))

	f.scripts = false
	f.do(t)
	require.Len(t, f.setups, 3)
}

// Catches a failure that the first cluster's pass hides, a gap of the first that another's pass hides, a correct system
// that is blamed for the limits of an additional cluster, and a scope that counts what was not checked.
func TestTheVerdictOfATeam(t *testing.T) {
	with := func(v record.Verdict) func(*checker.Report) {
		return func(r *checker.Report) { r.Reasons = []record.Reason{{Verdict: v}} }
	}
	gap := func(r *checker.Report) {
		r.Reasons = []record.Reason{{Verdict: record.Inconclusive, Checker: checker.NameCoverage, Gap: record.GapCoverage}}
	}
	violation, outage := with(record.Violation), with(record.Unavailable)
	neverServes := func(r *checker.Report) { r.Stats.OK = 0; violation(r) }
	crash := func(r *checker.Report) { violation(r); r.Reasons[0].Checker = checker.NameProcesses }
	type ends = map[int]func(*checker.Report)
	neverForm := ends{2: neverServes, 3: neverServes, 4: neverServes, 5: neverServes}
	for name, c := range map[string]struct {
		ends                        ends
		want                        record.Verdict
		outside, decisive, clusters int
	}{
		"a violation in the first":      {ends{1: violation}, record.Violation, 1, 1, 3},
		"a violation in the second":     {ends{2: violation}, record.Violation, 0, 2, 3},
		"a gap in the first":            {ends{1: gap}, record.Inconclusive, 0, 1, 3},
		"a gap in the second":           {ends{2: gap}, record.Pass, 0, 1, 3},
		"an exit in the second":         {ends{2: with(record.Inconclusive)}, record.Inconclusive, 0, 1, 4},
		"an error in the second":        {ends{2: with(record.Harness)}, record.Inconclusive, 0, 1, 4},
		"an outage that recurs":         {ends{2: outage, 5: outage}, record.Unavailable, 0, 2, 5},
		"an outage that does not":       {ends{2: outage}, record.Inconclusive, 0, 1, 6},
		"three nodes that never form":   {neverForm, record.Pass, 0, 1, 7},
		"a rare failure to start":       {ends{2: neverServes}, record.Inconclusive, 0, 1, 7},
		"a refused write":               {ends{2: crash, 4: crash, 5: crash}, record.Pass, 2, 1, 8},
		"a flaky crash beside a write":  {ends{2: crash, 4: crash}, record.Inconclusive, 2, 1, 9},
		"a rare crash beside a write":   {ends{2: crash}, record.Inconclusive, 2, 1, 8},
		"a bug beside a refused write":  {ends{2: violation, 5: violation}, record.Violation, 2, 2, 5},
		"files that the first has left": {ends{2: violation, 4: violation}, record.Inconclusive, 2, 1, 4},
	} {
		f := &fakeTeam{outside: c.outside, ends: func(number int, r *checker.Report, _ string) time.Duration {
			if c.ends[number] == nil {
				return 0
			}
			c.ends[number](r)
			return 10 * time.Second
		}}
		r := f.do(t)
		require.Equal(t, c.want, r.Report.Verdict, name)
		require.Equal(t, r.Clusters[c.decisive-1].Dir, r.Dir, name)
		require.Len(t, r.Clusters, c.clusters, name)
		require.True(t, Exists(r.Dir), name)
		for _, later := range r.Clusters[3:] {
			s := f.setups[later.Number]
			require.Equal(t, later.Role == clusters.Confined && c.outside == 0, s.Options.Nodes < 5, name)
			require.NoError(t, s.Options.Validate(s.Faults), name)
			require.Equal(t, later.Role != clusters.Control, slices.Equal(s.Options.Faults, []string{"split"}), name)
		}
		if c.want == record.Pass {
			require.NotContains(t, r.Report.Scope.Injected, "split", name)
			require.Subset(t, r.Report.Scope.Notes, r.Dismissals(), name)
			require.Equal(t, c.outside > 0, strings.Contains(fmt.Sprint(r.Report.Scope.Notes), "--workers 1"), name)
			require.True(t, f.reclaims, name)
		} else if c.clusters == 3 {
			require.Less(t, f.ranFor[3], 11*time.Second, name)
		}
	}
}

// Catches a verdict that waits while one cluster after another is removed, and a doubtful failure that ends the search.
func TestAProvenViolationStopsTheOthersBeforeItsClusterIsRemoved(t *testing.T) {
	firstRanFor := func(outside int) time.Duration {
		f := &fakeTeam{removal: 20 * time.Second, outside: outside}
		f.ends = func(number int, r *checker.Report, _ string) time.Duration {
			if number != 2 {
				return 0
			}
			r.Reasons = []record.Reason{{Verdict: record.Violation}}
			return 10 * time.Second
		}
		f.do(t)
		return f.ranFor[1]
	}
	require.Less(t, firstRanFor(0), 11*time.Second, "in virtual time")
	require.Equal(t, time.Minute, firstRanFor(2), "its writes outside {data} put the violation in doubt")
}

func TestAKnownFailureOfOneClusterHidesNoNewOneOfAnother(t *testing.T) {
	known := checker.Failure{Known: "#1", Signature: "crash", Verdict: record.Violation}
	f := &fakeTeam{ends: func(number int, r *checker.Report, _ string) time.Duration {
		switch number {
		case 1:
			r.Reasons, r.DistinctFailures = []record.Reason{{Verdict: record.Unavailable}}, []checker.Failure{{}}
			return 30 * time.Second
		case 2:
			r.Reasons, r.DistinctFailures = []record.Reason{{Verdict: record.Violation}}, []checker.Failure{known}
			return 5 * time.Second
		}
		return 0
	}}
	got := f.do(t).Report
	require.Equal(t, record.Unavailable, got.Verdict)
	require.Contains(t, got.Reasons[len(got.Reasons)-1].Text, "Another cluster has failed too")
}

func TestAPassKeepsTheLimitsAndTheDismissedFailuresOfAdditionalClusters(t *testing.T) {
	f := &fakeTeam{ends: func(number int, r *checker.Report, _ string) time.Duration {
		switch r.Scope.Note("A limit of all."); number {
		case 2:
			r.Scope.Note(runner.NoteAdditional, "A limit of one.")
			record.AddNotes(r.Scope, record.NoteSchedule, "The adaptive schedule injected 1 fault.")
		case 3, 4, 5:
			r.Reasons, r.Stats.OK = []record.Reason{{Verdict: record.Unavailable}}, 0
			r.DistinctFailures = []checker.Failure{{Title: "no progress"}}
		}
		return 0
	}}
	notes := f.do(t).Report.Scope.Notes
	require.Len(t, notes, 5)
	require.Contains(t, notes[3], "It was: no progress.")
	require.Equal(t, "Cluster 2: A limit of one.", notes[4])
}

func TestATeamFollowsTheLoadOfTheMachine(t *testing.T) {
	busyBetween := func(from, to time.Duration) *fakeTeam {
		f := &fakeTeam{room: func(since time.Duration) Room {
			if since >= from && since < to {
				return Room{CPUs: 2, Stalled: 0.3}
			}
			return roomForTwo
		}}
		require.Equal(t, record.Pass, f.do(t).Report.Verdict)
		return f
	}
	require.Len(t, busyBetween(0, time.Hour).setups, 1)

	late := busyBetween(0, 20*time.Second)
	require.Len(t, late.setups, 3)
	require.Equal(t, 40*time.Second-windDownTime, late.setups[2].Options.Duration)

	shrunk := busyBetween(10*time.Second, 12*time.Second)
	require.Len(t, shrunk.setups, 3, "a dismissed cluster must not be replaced")
	require.Less(t, shrunk.ranFor[3], 11*time.Second)
	require.Greater(t, shrunk.ranFor[2], 50*time.Second)

	shrunk.duration, shrunk.used = 2*time.Minute, Usage{CPUs: 0.3}
	shrunk.do(t)
	require.Equal(t, 2*time.Minute-10*time.Second-overloadPause-windDownTime, shrunk.setups[4].Options.Duration)
}

func TestAdditionalClustersLastFiveMinutesAtMost(t *testing.T) {
	for run, want := range map[time.Duration]time.Duration{3 * time.Minute: 3*time.Minute - windDownTime,
		time.Hour: 5 * time.Minute} {
		f := &fakeTeam{duration: run}
		f.do(t)
		require.Equal(t, want, f.setups[2].Options.Duration)
	}
}

func TestALongRunReplacesItsAdditionalClustersForHalfAnHour(t *testing.T) {
	f := &fakeTeam{duration: time.Hour, used: Usage{CPUs: 0.3}}
	f.do(t)
	require.Len(t, f.setups, 1+2*int(growingTime/longestAdditional))
}

// Catches an estimate from the warm-up that outlives the measurements under faults.
func TestClustersThatProveCheapMakeRoomForMore(t *testing.T) {
	f := &fakeTeam{used: Usage{CPUs: 0.15, Memory: 50 << 20}}
	f.do(t)
	require.Len(t, f.setups, 7, "at 0.15 CPUs each, in nine tenths of 1.2")
}

// Catches containers that starve the first cluster by starting all at once, or that make its verdict wait.
func TestClustersThatStartSlowlyAreAddedInTurnAndEndInTime(t *testing.T) {
	f := &fakeTeam{started: 7 * time.Second, used: Usage{CPUs: 0.3}}
	f.do(t)
	require.Equal(t, 46*time.Second-windDownTime, f.setups[2].Options.Duration)
	require.Equal(t, 46*time.Second-windDownTime-settleTime, f.setups[3].Options.Duration)
}

// Catches a failure of an additional cluster that --keep-going loses or keeps running into, and a failure of a planned
// one that ends the others.
func TestASearchThatKeepsGoingGrows(t *testing.T) {
	for _, failing := range []int{1, 2} {
		f := &fakeTeam{keepGoing: true, duration: 2 * time.Minute, used: Usage{CPUs: 0.3}}
		f.ends = func(number int, r *checker.Report, _ string) time.Duration {
			if number != failing {
				return 0
			}
			r.Reasons = []record.Reason{{Verdict: crash.Verdict, Checker: crash.Checker, Text: crash.Proof[0]}}
			r.DistinctFailures = []checker.Failure{crash}
			return 10 * time.Second
		}
		r := f.do(t)
		require.Equal(t, record.Violation, r.Report.Verdict)
		require.Equal(t, r.Clusters[failing-1].Role, r.Clusters[3].Role)
		require.Contains(t, f.setups[3].Options.Faults, "kill-node")
		require.NotContains(t, f.setups[len(f.setups)].Options.Faults, "kill-node")
		require.Greater(t, f.ranFor[3], time.Minute)
		stored, err := Load(r.Dir)
		require.NoError(t, err)
		require.False(t, stored.Grows, "it has a directory of its own")
		require.Len(t, stored.Clusters, len(r.Clusters))
	}

	r := (&fakeTeam{keepGoing: true}).do(t)
	require.Equal(t, record.Pass, r.Report.Verdict)
	require.Len(t, r.Clusters, 3)
	require.Equal(t, r.Clusters[0].Dir, r.Dir)
}

func TestClustersWhoseNodesStarveAreDismissed(t *testing.T) {
	f := &fakeTeam{starves: 10 * time.Second}
	f.do(t)
	require.Less(t, f.ranFor[3], 13*time.Second)
	require.Less(t, f.ranFor[2], 13*time.Second+settleTime)
}

// Catches containers whose start, which keeps the CPUs busy, gets the clusters dismissed.
func TestTheLoadIsNotJudgedWhileClustersStart(t *testing.T) {
	f := &fakeTeam{starves: time.Second, neverWarm: true}
	f.do(t)
	require.InDelta(t, transitionTime+settleTime, f.ranFor[3], float64(2*time.Second))
}

func TestAClusterThatStartsLateStillEndsInTime(t *testing.T) {
	f := &fakeTeam{ends: func(number int, _ *checker.Report, _ string) time.Duration {
		return time.Duration(number) * time.Minute
	}}
	f.do(t)
	require.InDelta(t, 51*time.Second, f.ranFor[2], float64(2*time.Second))
}

// Catches a run whose verdict waits for the final reads of all its clusters.
func TestAnOldClusterLeavesTimeForItsFinalReads(t *testing.T) {
	f := fakeTeam{duration: 5 * time.Minute}
	f.do(t)
	require.Equal(t, 5*time.Minute, f.ranFor[1])
	require.InDelta(t, 270*time.Second, f.ranFor[2], float64(2*time.Second))
	require.Len(t, f.setups, 3, "no cluster replaces them")
}

// Catches additional clusters that go on in the time which the first has set aside for its last tests.
func TestAdditionalClustersEndBeforeTheScheduleOfTheFirst(t *testing.T) {
	f := fakeTeam{duration: 5 * time.Minute, reserved: time.Minute}
	f.do(t)
	require.InDelta(t, 215*time.Second, f.ranFor[2], float64(2*time.Second))
}

func TestAClusterThatHasPassedLeavesTheEarlyScriptsButNotItsMoves(t *testing.T) {
	f := new(fakeTeam)
	f.do(t)
	require.True(t, f.inherits)
	require.False(t, f.reclaims)
}

// Catches CPUs that stay idle while an additional cluster searches its first start.
func TestClustersAreAddedBesideOneThatHasNoWarmUpYet(t *testing.T) {
	f := &fakeTeam{neverWarm: true, room: func(since time.Duration) Room {
		if since < transitionTime {
			return roomForTwo
		}
		return Room{CPUs: 2, Idle: 1}
	}}
	f.do(t)
	require.Greater(t, len(f.setups), 3)
}

// Catches additional clusters that overload a slow system, or that take each other's start for its limit.
func TestAdditionalClustersGetTheRateThatTheFirstSustains(t *testing.T) {
	f := &fakeTeam{rate: 40}
	f.do(t)
	o := f.setups[2].Options
	require.Equal(t, []float64{20, 40}, []float64{o.Rate, o.FullRate})
	require.False(t, o.FindsRate)
}

// Catches a CPU that stays idle for a whole run, because the first start of its containers was expensive.
func TestAnAdditionalClusterIsExpectedToCostNoMoreThanTheFirst(t *testing.T) {
	first := new(attempt)
	g := &searching{Search: withWorkers(t, nil), attempts: []*attempt{first}}
	g.growth.first = Measurement{CPUs: 0.6, StartCPU: 12 * time.Second}
	require.Greater(t, g.expectedUsage(false).CPUs, 1.0)
	first.usage.CPUs = 0.6
	require.Equal(t, 0.6, g.expectedUsage(false).CPUs)
}

func TestASlowStartIsNoOverload(t *testing.T) {
	young := &attempt{recent: []runner.Progress{{}, {Now: time.Second, Starved: 500 * time.Millisecond}}}
	g := &searching{attempts: []*attempt{young}}
	g.Room = func(_ time.Duration, stalled float64) Room { return Room{Stalled: stalled} }
	require.False(t, g.room(settleTime).overloaded())

	young.recent[1] = runner.Progress{Now: settleTime, Starved: settleTime / 2}
	require.True(t, g.room(settleTime).overloaded())
}
