package crashfault_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/internal/testing/fakecluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/crashfault"
	"coup/systems"
)

// greeting is a cluster whose nodes reach a crash point only when another node starts.
type greeting struct {
	*fakecluster.Cluster

	mu    sync.Mutex
	plans map[string]crashpoint.Plan
	hits  map[string]*crashpoint.Hit
}

const peerPoint = "log peer connected"

func newGreeting() *greeting {
	return &greeting{Cluster: fakecluster.New(3), plans: map[string]crashpoint.Plan{},
		hits: map[string]*crashpoint.Hit{}}
}

func (*greeting) Software() cluster.Software {
	return &systems.Server{SystemName: "store", Leads: true}
}

func (*greeting) Leaders(context.Context) []string { return []string{"n1"} }

func (*greeting) CrashPointsPossible(crashpoint.Op) error { return nil }

func (c *greeting) CrashPoints(_ context.Context, node string, r crashpoint.Request) (crashpoint.Report, error) {
	time.Sleep(r.Wait) // in virtual time
	c.mu.Lock()
	defer c.mu.Unlock()
	report := crashpoint.Report{Hit: c.hits[node]}
	if r.Arm != nil {
		c.plans[node], c.hits[node] = *r.Arm, nil
	}
	return report, nil
}

func (c *greeting) Restart(ctx context.Context, node string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for peer, plan := range c.plans {
		if mode := plan.Points[peerPoint]; peer != node && mode != "" {
			c.hits[peer] = &crashpoint.Hit{Point: peerPoint, Mode: mode}
		}
	}
	return c.Cluster.Restart(ctx, node)
}

func TestASweepHitsThePeersOfARestartedNode(t *testing.T) {
	// play checks that exactly the nodes that were hit are killed, and that healing leaves none armed or dead.
	play := func(t *testing.T, fault nemesis.Fault, seed uint64) *nemesis.CrashPoint {
		c := newGreeting()
		active, installed := fault.Install(t.Context(), c, c, rand.New(rand.NewPCG(seed, 1)))
		require.Equal(t, nemesis.ResultInstalled, installed.Result, installed.Reason)
		if installed.CrashPoint.Everywhere {
			hits := installed.CrashPoint.Hits()
			require.Len(t, hits, 2)
			require.ElementsMatch(t, []string{hits[0].Node, hits[1].Node}, installed.Targets)
			require.ElementsMatch(t, nemesis.Without(nemesis.IDs(c), installed.Targets...), installed.TriggerKills)
			require.Equal(t, "kill@"+peerPoint+"=after", crashfault.Spell(hits[1]), "restarting that node would not reach the point")
		}
		require.Equal(t, nemesis.ResultHealed, active.Heal(t.Context()).Result)
		require.True(t, c.Whole())
		for _, plan := range c.plans {
			require.Zero(t, plan)
		}
		return installed.CrashPoint
	}
	search, _ := catalogue.Find(crashfault.SearchName)
	search, err := search.Value.With("restart")
	require.NoError(t, err)
	sweeps := 0
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			coverage := new(crashpoint.Coverage)
			for range 30 {
				coverage.Saw(crashpoint.Restart, map[string]int{peerPoint: 1})
				coverage.Record(crashpoint.Attempt{Trigger: crashpoint.Restart}, nil)
			}
			recorded := play(t, catalogue.WithCoverage(search, coverage), seed)
			if !recorded.Everywhere {
				return
			}
			sweeps++
			require.Equal(t, crashpoint.Names, coverage.Next(peerPoint).Mode, "both hits count as the first variant")

			text, err := json.Marshal(nemesis.CrashHits{Install: recorded})
			require.NoError(t, err)
			var planned nemesis.Planned
			require.NoError(t, json.Unmarshal(text, &planned.CrashHits))
			require.Equal(t, recorded, play(t, catalogue.AsRecorded(search, planned), seed))
		})
	}
	require.Positive(t, sweeps)
}

// restarting is a cluster whose nodes reach an armed point at every start, and a rename only after all others.
type restarting struct{ *greeting }

const renamePoint = "rename new to db"

func (c restarting) Restart(ctx context.Context, node string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if armed := c.plans[node].Points; len(armed) > 0 {
		first := slices.Sorted(maps.Keys(armed))[0]
		c.hits[node] = &crashpoint.Hit{Point: first, Mode: armed[first]}
	}
	return c.Cluster.Restart(ctx, node)
}

// A node that was crashed many times has fallen behind, so its last restart is the one that installs a snapshot.
func TestRenamesStayArmedAfterTheLastSweepOfARecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, coverage := restarting{newGreeting()}, new(crashpoint.Coverage)
		for i := range 100 {
			coverage.Saw(crashpoint.Restart, map[string]int{fmt.Sprint("log ", i): 100})
			coverage.Record(crashpoint.Attempt{Trigger: crashpoint.Restart}, nil)
		}
		coverage.Saw(crashpoint.Serve, map[string]int{renamePoint: 1})
		search, _ := catalogue.Find(crashfault.SearchName)
		search, err := search.Value.With("restart")
		require.NoError(t, err)
		active, _ := catalogue.WithCoverage(search, coverage).Install(t.Context(), c, c, rand.New(rand.NewPCG(1, 1)))
		hits := active.Heal(t.Context()).CrashPoint.Hits()
		require.Len(t, hits, 26)
		require.Equal(t, renamePoint, hits[len(hits)-1].Hit.Point)
	})
}
