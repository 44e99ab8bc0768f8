package workload

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/register"
	"coup/history"
)

var fiveNodes = []string{"n1", "n2", "n3", "n4", "n5"}

// replicated is a register store in virtual time, with a hook for injected bugs.
type replicated struct {
	now     time.Duration
	data    map[string]history.Value
	events  []history.Event
	flying  []history.Event // completions, by time
	notices map[time.Duration]Notice
	// intercept may complete an operation itself, and may delay the completion by setting its Time.
	intercept func(op Op, e *history.Event) bool
}

func (c *replicated) execute(op Op) history.Event {
	e := op.Invocation(c.now + time.Millisecond)
	e.Type, e.Class = history.OK, ""
	if c.intercept != nil && c.intercept(op, &e) {
		return e
	}
	switch op.F {
	case history.Read:
		e.Value = c.data[op.Key]
	case history.Delete:
		delete(c.data, op.Key)
	case history.Write:
		c.data[op.Key] = op.Value
	case history.CAS:
		if pair := op.Value.(history.Pair); c.data[op.Key] == history.Value(history.Int(pair[0])) {
			c.data[op.Key] = history.Int(pair[1])
		} else {
			e.Type, e.Error = history.Fail, history.ErrorMismatch
		}
	}
	return e
}

// drive runs a generator until it is done, or until a time, and then lets the operations in flight complete.
func (c *replicated) drive(g Generator, until time.Duration) {
	record := func(e history.Event) {
		e.Index = int64(len(c.events))
		c.events = append(c.events, e)
	}
	for done := false; !done || len(c.flying) > 0; c.now += 250 * time.Microsecond {
		if n, due := c.notices[c.now]; due {
			g.(Listener).Notify(c.now, n)
		}
		for len(c.flying) > 0 && c.flying[0].Time <= c.now {
			e := c.flying[0]
			e.Time, c.flying = c.now, c.flying[1:]
			record(e)
			g.Completed(e)
		}
		for done = done || c.now >= until; !done; {
			next := g.Next(c.now)
			if done = next.Kind == Done; next.Kind != Invoke {
				break
			}
			record(next.Op.Invocation(c.now))
			c.flying = append(c.flying, c.execute(next.Op))
			slices.SortStableFunc(c.flying, func(a, b history.Event) int { return cmp.Compare(a.Time, b.Time) })
		}
	}
}

// run drives a load for a time, then its final reads, and returns the operations and the final reads.
func (c *replicated) run(t *testing.T, o Options, length time.Duration) ([]history.Op, Final) {
	o.Nodes, o.Rate, o.Keys = fiveNodes, 200, 10
	c.data = map[string]history.Value{}
	g := registerWorkload.Load(o)
	c.drive(g, length)
	final := g.Final(FinalReadOptions{Nodes: fiveNodes})
	c.drive(final, c.now+15*time.Second)
	ops, err := history.Ops(c.events)
	require.NoError(t, err)
	return ops, final
}

func linearizable(t *testing.T, ops []history.Op) bool {
	result := checker.Linearizability(t.Context(), record.Evidence{Ops: ops}, checker.Options{SkipCrossCheck: true})
	for _, key := range result.Suspect {
		require.Equal(t, register.NotLinearizable, key.Outcome)
		require.False(t, key.Contested)
	}
	return len(result.Suspect) == 0
}

func full(seed uint64) Options {
	return Options{Seed: seed, Varied: true, Readers: 8, ValueSize: ValueSize,
		Capabilities: Capabilities{Delete: true, LargeValues: true}}
}

func TestAVariedLoadExercisesStorage(t *testing.T) {
	ops, final := new(replicated).run(t, full(1), 10*time.Second)
	require.True(t, linearizable(t, ops))
	require.Empty(t, final.Missing())
	classes, largest := map[string]int{}, history.Int(0)
	for _, op := range ops {
		classes[op.Class]++
		if value, ok := op.In.(history.Int); ok {
			require.Positive(t, value)
			largest = max(largest, value)
		}
	}
	for _, class := range []string{classDelete, classLargeValue, classOldKey} {
		require.Greater(t, classes[class], 5, class)
	}
	require.Greater(t, final.Wanted(), 100)
	require.Greater(t, largest, history.Int(1<<30))
	require.LessOrEqual(t, largest, history.Int(math.MaxInt32))
}

// Catches a soak whose live data grows so fast that a log which is never compacted does not stand out.
func TestSmallColdValuesKeepTheDataFarBelowTheLog(t *testing.T) {
	o := full(1)
	o.SmallColdValues = true
	ops, _ := new(replicated).run(t, o, 30*time.Second)
	written, live, latest := 0, 0, map[string]int{}
	for _, op := range ops {
		if value, ok := op.In.(history.Int); ok && op.F == history.Write {
			size := ValueSize(int64(value))
			written += size
			live += size - latest[op.Key]
			latest[op.Key] = size
		}
	}
	require.Greater(t, written, 10*live)
}

func TestOnlyDeclaredOperationsAreGenerated(t *testing.T) {
	o := Options{Varied: true, Readers: 8, Capabilities: Capabilities{NoCAS: true}}
	ops, _ := new(replicated).run(t, o, 5*time.Second)
	for _, op := range ops {
		require.Contains(t, []history.F{history.Read, history.Write}, op.F)
	}
}

func TestFinalReadsFindOneReplicaThatLostAKey(t *testing.T) {
	const length = 3 * time.Second
	basic := full(1).basic()
	basic.SwitchOnFailure = true
	for _, o := range []Options{full(1), basic} {
		for _, node := range fiveNodes {
			c := new(replicated)
			c.intercept = func(op Op, _ *history.Event) bool {
				return c.now > length && op.Node == node && op.Key == "k1" && op.F == history.Read
			}
			ops, _ := c.run(t, o, length)
			require.False(t, linearizable(t, ops), "%s, varied: %t", node, o.Varied)
		}
	}
}

func TestFinalReadsRequireOnlyNodesThatServed(t *testing.T) {
	const length = 3 * time.Second
	for name, test := range map[string]struct {
		refuses func(now time.Duration, op Op) bool
		missing bool
	}{
		"only the leader serves": {refuses: func(_ time.Duration, op Op) bool { return op.Node != "n2" }},
		"the leader changes": {refuses: func(now time.Duration, op Op) bool {
			return op.Node != map[bool]string{false: "n2", true: "n4"}[now > length+10*time.Millisecond]
		}},
		"a witness never serves": {refuses: func(_ time.Duration, op Op) bool { return op.Node == "n5" }},
		"each node serves its shard": {refuses: func(_ time.Duration, op Op) bool {
			return op.Key[len(op.Key)-1]%2 != op.Node[1]%2
		}},
		"a replica refuses one key": {missing: true, refuses: func(now time.Duration, op Op) bool {
			return now > length && op.Node == "n3" && op.Key == "k1"
		}},
	} {
		c := new(replicated)
		c.intercept = func(op Op, e *history.Event) bool {
			if test.refuses(c.now, op) {
				e.Type, e.Error = history.Fail, "refused"
			}
			return e.Type == history.Fail
		}
		o := full(1)
		o.SwitchOnFailure = true
		_, final := c.run(t, o, length)
		require.Equal(t, test.missing, len(final.Missing()) > 0, name)
	}
}

func TestABurstWritesAtAHigherRate(t *testing.T) {
	c := &replicated{notices: map[time.Duration]Notice{
		2 * time.Second: {Kind: BurstBegan}, 4 * time.Second: {Kind: BurstEnded}}}
	ops, _ := c.run(t, full(1), 6*time.Second)
	require.True(t, linearizable(t, ops))
	changes := make([]float64, 3) // in each period of two seconds
	for _, op := range ops {
		if op.F.Changes() && op.Invoke < 6*time.Second {
			changes[op.Invoke/(2*time.Second)]++
		}
	}
	require.InEpsilon(t, 2*200*burstFactor, changes[1], 0.15)
	require.InEpsilon(t, changes[0], changes[2], 0.25)
}

func TestSwapsSucceedInABurst(t *testing.T) {
	ops, _ := (&replicated{notices: map[time.Duration]Notice{0: {Kind: BurstBegan}}}).run(t, full(1), 3*time.Second)
	require.True(t, slices.ContainsFunc(ops, func(op history.Op) bool {
		return op.F == history.CAS && op.Outcome == history.OK && op.Invoke > time.Second && op.Invoke < 2*time.Second
	}))
}

func TestAFocusSendsTheWritersToTheLeaderAndStillWritesAtItsSuccessor(t *testing.T) {
	const began, elected, ended = 2 * time.Second, 2500 * time.Millisecond, 3 * time.Second
	c := &replicated{notices: map[time.Duration]Notice{
		0: {LeaderElected, []string{"n3"}}, began: {Kind: FocusBegan}, ended: {Kind: FocusEnded}}}
	c.intercept = func(op Op, e *history.Event) bool {
		if c.now < began || c.now >= ended || op.Node != "n3" && c.now >= elected {
			return false
		}
		e.Type, e.Error = history.Fail, "no leader"
		return true
	}
	ops, _ := c.run(t, full(1), 4*time.Second)
	var atLeader, elsewhere, afterward int
	for _, op := range ops {
		switch {
		case !op.F.Changes() || op.Invoke <= began:
		case op.Asked == "n3" && op.Invoke < ended:
			atLeader++
		case op.Invoke < ended:
			require.Equal(t, history.OK, op.Outcome)
			elsewhere++
		case op.Asked != "n3":
			afterward++
		}
	}
	require.Greater(t, atLeader, 150)
	require.Positive(t, elsewhere)
	require.Less(t, elsewhere, atLeader/5)
	require.Greater(t, afterward, 50)
}

// A read may repair the replica that has lost the key, so the first read of some old keys must be a final read.
func TestSomeOldKeysAreNotReadUntilTheEnd(t *testing.T) {
	const length = 12 * time.Second
	c := &replicated{notices: map[time.Duration]Notice{
		3 * time.Second: {FaultInjected, fiveNodes}, 9 * time.Second: {FaultHealed, fiveNodes}}}
	ops, _ := c.run(t, full(1), length)
	late, final := map[string]int{}, map[string]int{}
	for _, op := range ops {
		if op.Invoke > length {
			final[op.Key]++
		} else if op.Invoke > 4*time.Second {
			late[op.Key]++
		}
	}
	require.Zero(t, late["k1"])
	require.Positive(t, late["k2"])
	require.Equal(t, len(fiveNodes), final["k1"])
}

// A partitioned leader gets a write that it cannot commit, and is asked for that key when it is back.
func TestReadersAuditAnUncommittedWrite(t *testing.T) {
	const failure, healed = 2 * time.Second, 3 * time.Second
	for seed := range uint64(5) {
		c := &replicated{notices: map[time.Duration]Notice{
			0:                              {LeaderElected, []string{"n1"}},
			failure + 200*time.Millisecond: {FaultInjected, []string{"n1"}},
			healed:                         {FaultHealed, []string{"n1"}},
		}}
		dirty, read := map[string]bool{}, false
		c.intercept = func(op Op, e *history.Event) bool {
			read = read || op.Node == "n1" && c.now >= healed && c.now < healed+time.Second && dirty[op.Key]
			if c.now < failure || c.now >= healed {
				return false
			}
			if op.Node == "n1" && op.F == history.Write && op.Process%18 >= 10 { // from one of the 8 readers
				dirty[op.Key] = true
			}
			if e.Type, e.Error = history.Fail, "no leader"; op.F != history.Read {
				e.Type, e.Time = history.Info, c.now+500*time.Millisecond
			}
			return true
		}
		c.run(t, full(seed), 5*time.Second)
		require.True(t, read, "seed %d", seed)
	}
}

// A retried write that takes effect twice restores an old value of its key, which may have been retired long ago.
func TestReadersAuditADelayedWrite(t *testing.T) {
	const delayedAt, healed, audit = 10 * time.Second, 30 * time.Second, 200 * time.Millisecond
	for seed := range uint64(5) {
		c := &replicated{notices: map[time.Duration]Notice{healed: {FaultHealed, []string{"n1"}}}}
		delayed, read := map[string]bool{}, map[string]bool{}
		c.intercept = func(op Op, e *history.Event) bool {
			if op.Node == "n1" && op.F == history.Read && c.now >= healed && c.now < healed+audit && delayed[op.Key] {
				read[op.Key] = true
			}
			if op.F != history.Write || c.now < delayedAt || len(delayed) == 5 {
				return false
			}
			delayed[op.Key], e.Type, e.Time = true, history.Info, c.now+retryTime
			return true
		}
		c.run(t, full(seed), healed+time.Second)
		require.GreaterOrEqual(t, len(read), 3, "seed %d: only some keys are saved for the final reads", seed)
	}
}

// Each bug shows only in a short window after n1 fails. The full mix must find it for every seed.
func TestReadersFindShortLivedBugs(t *testing.T) {
	const (
		failure = 2 * time.Second
		elected = failure + 500*time.Millisecond
		healed  = 4 * time.Second
		window  = 60 * time.Millisecond
	)
	for _, bug := range []string{"", "deposed leader", "new leader", "restarted node", "lost write"} {
		for seed := range uint64(5) {
			c := &replicated{notices: map[time.Duration]Notice{
				failure + 100*time.Millisecond: {FaultInjected, []string{"n1"}},
				elected + 50*time.Millisecond:  {LeaderElected, []string{"n2"}},
				healed:                         {FaultHealed, []string{"n1"}},
				0:                              {LeaderElected, []string{"n1"}},
			}}
			var atFailure map[string]history.Value
			var lastKey string
			var overwritten history.Value // by the last write before the failure
			c.intercept = func(op Op, e *history.Event) bool {
				if c.now < failure {
					if op.F == history.Write {
						lastKey, overwritten = op.Key, c.data[op.Key]
					}
					return false
				}
				if atFailure == nil {
					atFailure = map[string]history.Value{}
					maps.Copy(atFailure, c.data)
					if bug == "lost write" {
						c.data[lastKey] = overwritten
					}
				}
				reads := op.F == history.Read
				switch {
				case reads && op.Node == "n1" && (bug == "deposed leader" && c.now < elected+3*window ||
					bug == "restarted node" && c.now >= healed && c.now < healed+window):
					e.Value = atFailure[op.Key]
				case reads && op.Node == "n2" && bug == "new leader" && c.now >= elected && c.now < elected+3*window &&
					op.Key == lastKey:
					e.Value = overwritten
				case c.now >= elected && (op.Node != "n1" || c.now >= healed):
					return false
				case reads:
					e.Type, e.Error = history.Fail, "no leader"
				default: // the writer is blocked
					e.Type, e.Error, e.Time = history.Info, "timeout", c.now+1500*time.Millisecond
				}
				return true
			}
			ops, _ := c.run(t, full(seed), 5*time.Second)
			require.Equal(t, bug == "", linearizable(t, ops), "%q with seed %d", bug, seed)
		}
	}
}
