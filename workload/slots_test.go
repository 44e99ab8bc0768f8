package workload

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches clients that keep using nodes that reject them, in systems where only the leader serves, and clients that
// abandon a node permanently or because of a cas mismatch.
func TestClientsFindTheServingNode(t *testing.T) {
	asked := func(switchOnFailure bool, refusal string) (leader, others int) {
		g := NewRegisters(Options{Seed: 1, Nodes: []string{"n1", "n2", "n3", "n4", "n5"}, SwitchOnFailure: switchOnFailure})
		for now := time.Duration(0); now < 20*time.Second; {
			next := g.Next(now)
			if next.Kind != Invoke {
				now = max(next.At, now+time.Millisecond)
				continue
			}
			e := history.Event{Process: next.Op.Process, Type: history.OK, F: next.Op.F, Key: next.Op.Key,
				Node: next.Op.Node, Time: now}
			if e.Node == "n3" {
				leader++
			} else {
				others++
				e.Type, e.Error = history.Fail, refusal
			}
			g.Completed(e)
		}
		return leader, others
	}
	leader, others := asked(true, "replica")
	require.Greater(t, leader, 3*others)
	require.Greater(t, others, 100, "all nodes are still asked")
	leader, others = asked(true, history.ErrorMismatch)
	require.Less(t, leader, others)
	leader, others = asked(false, "replica")
	require.Less(t, leader, others)
}

// Catches clients that stay with a deposed leader until chance leads one to its successor, and clients that keep
// returning to a leader that does not serve.
func TestEveryLeaderGetsAClient(t *testing.T) {
	for _, name := range []string{Default, "set", "append", "queue", "lock"} {
		for seed := range uint64(50) {
			w, err := Find(name)
			require.NoError(t, err)
			g := w.Load(Options{Seed: seed, Nodes: []string{"n1", "n2", "n3"}, SwitchOnFailure: true,
				Concurrency: 1 + int(seed%4)})
			now := time.Duration(0)
			// run returns the number of requests to each node.
			run := func(operations int, serving ...string) map[string]int {
				asked := map[string]int{}
				for operations > 0 {
					next := g.Next(now)
					if next.Kind != Invoke {
						now = max(next.At, now+time.Millisecond)
						continue
					}
					e := next.Op.Invocation(now)
					if e.Type = history.OK; !slices.Contains(serving, e.Node) {
						e.Type, e.Error = history.Fail, "replica"
					}
					asked[e.Node], operations = asked[e.Node]+1, operations-1
					g.Completed(e)
				}
				return asked
			}
			run(100, "n1")
			g.(Listener).Notify(now, Notice{Kind: LeadersChanged, Nodes: []string{"n1", "n2"}})
			require.Positive(t, run(4, "n1", "n2")["n2"], "%s, seed %d", name, seed)
			require.Positive(t, run(30, "n1", "n2")["n1"], "%s, seed %d", name, seed)
			require.Less(t, run(500, "n2")["n1"], 50, "%s, seed %d", name, seed)
		}
	}
}

func TestABurstGoesOnWhileANodeDoesNotRespond(t *testing.T) {
	g := NewRegisters(Options{Seed: 1, Nodes: []string{"n1", "n2", "n3"}})
	g.Notify(0, Notice{Kind: BurstBegan})
	answered, waiting := 0, 0
	for now := time.Duration(0); now < 10*time.Second; {
		switch next := g.Next(now); {
		case next.Kind != Invoke:
			now = next.At
		case next.Op.Node == "n3":
			waiting++
		default:
			answered++
			g.Completed(history.Event{Process: next.Op.Process, Type: history.OK, F: next.Op.F, Key: next.Op.Key, Time: now})
		}
	}
	require.InEpsilon(t, 10*100*burstFactor, answered, 0.1)
	require.Positive(t, waiting)
}

// Catches readers that ignore a light phase, and operations that never overlap in one.
func TestALightPhaseSlowsAllClientsAndBatchesTheirOperations(t *testing.T) {
	const length = 100 * time.Second
	send := func(kind NoticeKind) (operations, simultaneous int) {
		g := registerWorkload.Load(Options{Nodes: []string{"n1", "n2", "n3"}, Concurrency: 10, Readers: 6, Rate: 200,
			Until: length})
		g.(Listener).Notify(0, Notice{Kind: kind})
		g.(Listener).Notify(0, Notice{Kind: FaultInjected, Nodes: []string{"n1", "n2", "n3"}})
		for now, previous := time.Duration(0), Never; now < length; {
			next := g.Next(now)
			if next.Kind != Invoke {
				now = next.At
				continue
			}
			if operations++; now == previous {
				simultaneous++
			}
			previous = now
			g.Completed(history.Event{Process: next.Op.Process, Type: history.OK, F: next.Op.F, Key: next.Op.Key, Time: now})
		}
		return operations, simultaneous
	}
	usual, _ := send(LightEnded)
	light, batched := send(LightBegan)
	require.InEpsilon(t, usual/lightFactor, light, 0.1)
	require.Greater(t, batched, light/3)
}

// Catches a slow system whose light phase sends too little for a proof, and a burst that waits for the next batch.
func TestALightPhaseKeepsTenOperationsASecondAndEndsAtOnce(t *testing.T) {
	for rate, want := range map[float64]float64{200: 25, 40: 10, 5: 5} {
		g := NewRegisters(Options{Nodes: []string{"n1"}, Concurrency: 1, Rate: rate, Until: Never})
		g.Notify(0, Notice{Kind: LightBegan})
		const gaps = 10_000
		var total time.Duration
		for range gaps {
			total += g.gap(g.interval())
		}
		require.InEpsilon(t, want, gaps/total.Seconds(), 0.1)

		g.next = time.Second
		g.Notify(time.Millisecond, Notice{Kind: LightEnded})
		require.Equal(t, Invoke, g.Next(time.Millisecond).Kind)
	}
}

func TestALightLoadHasItsFullRateWhileAFaultAsksForLoad(t *testing.T) {
	rate := func(change func(*pace)) float64 {
		p := newPace(Options{Nodes: []string{"n1"}, Concurrency: 1, Rate: 40, FullRate: 200}, "test")
		change(&p)
		return float64(time.Second) / float64(p.interval())
	}
	require.InDelta(t, 40, rate(func(*pace) {}), 0.01)
	require.InDelta(t, 40/lullFactor, rate(func(p *pace) { p.lull = true }), 0.01)
	require.InDelta(t, 200, rate(func(p *pace) { p.focus = "n1" }), 0.01)
	require.InDelta(t, 200*burstFactor, rate(func(p *pace) { p.burst = true }), 0.01)
}
