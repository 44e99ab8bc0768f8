package catalogue_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster/crashpoint"
	"coup/internal/testing/fakecluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// voting is a cluster whose armed nodes sync a vote after a second, unless they abstain. It records the state in which
// nodes are killed and restarted.
type voting struct {
	electing
	abstain bool

	mu           sync.Mutex
	armed        map[string]time.Time
	voted        []string
	early        []string // killed before they had voted
	candidates   []string // the nodes that could be elected at the latest kill
	reachedAgain []string // the nodes that a restarted node could reach
}

func (*voting) CrashPointsPossible(crashpoint.Op) error { return nil }

func (c *voting) CrashPoints(ctx context.Context, node string, r crashpoint.Request) (crashpoint.Report, error) {
	if ctx.Err() != nil {
		return crashpoint.Report{}, ctx.Err()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch since, armed := c.armed[node]; {
	case r.Arm != nil && r.Arm.Pattern == "":
		delete(c.armed, node)
	case r.Arm != nil:
		c.armed[node] = time.Now()
	case armed && !c.abstain && time.Since(since) >= time.Second:
		c.voted = append(c.voted, node)
		return crashpoint.Report{Hit: &crashpoint.Hit{Point: "fsync wal"}}, nil
	}
	return crashpoint.Report{}, nil
}

func (c *voting) Kill(ctx context.Context, node string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.candidates = c.electable(); !slices.Contains(c.voted, node) {
		c.early = append(c.early, node)
	}
	return c.Cluster.Kill(ctx, node)
}

func (c *voting) Restart(ctx context.Context, node string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reachedAgain = slices.DeleteFunc(nemesis.IDs(c), func(to string) bool { return !c.reaches(node, to) })
	return c.Cluster.Restart(ctx, node)
}

func TestKillVotersArrangesTwoElections(t *testing.T) {
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			size, abstain := 3+int(seed%5), seed >= 5
			c := &voting{Cluster: fakecluster.New(size), noSuccessor: true, abstain: abstain,
				armed: map[string]time.Time{}}
			fault, _ := catalogue.Find("kill-voters")
			active, installed := fault.Install(t.Context(), c, c, rand.New(rand.NewPCG(seed, 1)))
			require.Equal(t, nemesis.ResultInstalled, installed.Result, installed.Reason)
			require.Len(t, installed.Targets, size/2)
			require.Equal(t, abstain, len(c.early) > 0)
			require.Equal(t, abstain, len(installed.Notes) > 0)
			if size == 3 { // the only voter could be elected too, if its log were not shorter
				c.candidates = nemesis.Without(c.candidates, installed.Targets...)
			}
			require.Len(t, c.candidates, 1)
			require.NotContains(t, append(installed.Targets, "n1"), c.candidates[0])

			require.Equal(t, nemesis.ResultHealed, active.Heal(t.Context()).Result)
			require.Greater(t, 2*len(c.reachedAgain), size, "the second election needs a majority")
			require.NotContains(t, c.reachedAgain, c.candidates[0])
			require.Equal(t, size < 5, slices.Contains(c.reachedAgain, "n1"))
			require.Empty(t, c.armed)
			require.True(t, c.Whole())
		})
	}
}
