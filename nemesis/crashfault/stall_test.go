package crashfault_test

import (
	"context"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster/crashpoint"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/crashfault"
)

// watched is a cluster in which all nodes have the same disk.
type watched struct {
	*greeting
	watcher crashpoint.Watcher
}

func (c *watched) CrashPoints(ctx context.Context, _ string, r crashpoint.Request) (crashpoint.Report, error) {
	return c.watcher.Do(ctx, r), nil
}

// compact appends to a log every 10 ms and renames a file every second, until ctx is done.
func (c *watched) compact(ctx context.Context, calls chan<- struct{}) {
	for i := 1; nemesis.Pause(ctx, 10*time.Millisecond); i++ {
		call := crashpoint.Call{Op: crashpoint.Write, Path: "log"}
		if i%100 == 0 {
			call = crashpoint.Call{Op: crashpoint.Rename, Path: "new", To: "snapshot"}
		}
		c.watcher.Call(ctx, call, func() {})
		select {
		case calls <- struct{}{}:
		default:
		}
	}
}

// Catches a stall that always hits the most frequent call, one that does not block or is never released, and one that
// the search for crash points takes for a hit of its own.
func TestStallPointBlocksRareCallsToo(t *testing.T) {
	fault, _ := catalogue.Find("stall-point")
	stalled := map[crashpoint.Op]bool{}
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			c, coverage, calls := &watched{greeting: newGreeting()}, new(crashpoint.Coverage), make(chan struct{})
			coverage.Saw(crashpoint.Restart, map[string]int{"mkdir data": 1, "create lock": 1, "unlink lock": 1})
			require.NoError(t, crashfault.CollectPoints(t.Context(), c, coverage, crashpoint.Load))
			go c.compact(t.Context(), calls)
			time.Sleep(1505 * time.Millisecond)

			active, outcome := catalogue.WithCoverage(fault, coverage).Install(t.Context(), c, c, rand.New(rand.NewPCG(seed, 0)))
			require.Equal(t, nemesis.ResultInstalled, outcome.Result, outcome.Reason)
			stalled[crashpoint.OpOf(outcome.CrashPoint.Hit.Point)] = true
			select {
			case <-calls:
				t.Fatal("the call was not blocked")
			case <-time.After(time.Minute):
			}
			require.Equal(t, nemesis.ResultHealed, active.Heal(t.Context()).Result)
			<-calls
			require.Empty(t, coverage.Summary().HitNow)
		})
	}
	require.Equal(t, map[crashpoint.Op]bool{crashpoint.Write: true, crashpoint.Rename: true}, stalled)
}

func TestStallPointIsSkippedOnAnIdleDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fault, _ := catalogue.Find("stall-point")
		c := &watched{greeting: newGreeting()}
		_, outcome := fault.Install(t.Context(), c, c, rand.New(rand.NewPCG(1, 0)))
		require.Equal(t, nemesis.ResultSkipped, outcome.Result)
	})
}
