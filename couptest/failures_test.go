package couptest

import (
	"context"
	"encoding/json"
	"errors"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
	"coup/host"
	"coup/internal/campaign/exactreplay"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/workload"
)

func singleNode(t *testing.T, faults string) Plan {
	return Plan{System: &Server{SystemName: "store", Ask: queryStore}, Nodes: 1, Faults: faults, Seed: 1, Rate: 20,
		Duration: 10 * time.Second, Results: t.TempDir()}
}

func TestAnErrorFromStartIsShown(t *testing.T) {
	done, _ := simulateOnce(t, singleNode(t, "none"), func(host.Host) (func(), error) {
		return nil, errors.New("the log is unreadable")
	})
	require.Equal(t, record.Harness, done.Verdict)
	require.Contains(t, describeFailure(t, done), "the log is unreadable")
	require.Empty(t, done.Hint)
}

func TestANodeThatCannotRestartIsAViolation(t *testing.T) {
	starts := 0
	done, _ := simulateOnce(t, singleNode(t, "kill-all"), func(h host.Host) (func(), error) {
		if starts++; starts > 1 {
			return nil, errors.New("the snapshot is empty")
		}
		return store{}.start(h)
	})
	text := describeFailure(t, done)
	require.Equal(t, record.Violation, done.Verdict, text)
	require.Contains(t, text, "the snapshot is empty")
	require.Contains(t, text, "coup replay")
	require.True(t, exactreplay.IsSimulated(filepath.Dir(done.Report)))
}

func TestASeedWithADoubtFailsTheTestUnlessItIsAccepted(t *testing.T) {
	for _, accepted := range [][]string{nil, {"internal-error"}} {
		var requests atomic.Int64
		p := singleNode(t, "none")
		p.System = &Server{SystemName: "store", AcceptedDoubts: accepted,
			Ask: func(ctx context.Context, url string, op workload.Op) (history.Value, error) {
				if requests.Add(1) == 100 {
					return nil, Failed(errors.New("panic: index out of range"))
				}
				return queryStore(ctx, url, op)
			}}
		done, _ := simulateOnce(t, p, store{}.start)
		if accepted != nil {
			require.Equal(t, record.Pass, done.Verdict, "%v", done.Reasons)
			continue
		}
		require.Equal(t, record.Inconclusive, done.Verdict)
		require.True(t, done.Failed())
		require.FileExists(t, done.Report)
		require.Contains(t, describeFailure(t, done), `AcceptedDoubts: []string{"internal-error"}`)
	}
}

func TestAClientThatBypassesTheSimulatedNetworkGetsAHint(t *testing.T) {
	p := singleNode(t, "none")
	p.System = &Server{SystemName: "store", Ask: func(context.Context, string, workload.Op) (history.Value, error) {
		return nil, Failed(errors.New("connection refused"))
	}}
	done, _ := simulateOnce(t, p, store{}.start)
	require.Contains(t, done.Hint, "http.DefaultClient")
}

func TestARunStartsAtTheRealDate(t *testing.T) {
	before := time.Now()
	var seen time.Time
	simulateOnce(t, singleNode(t, "none"), func(h host.Host) (func(), error) {
		seen = h.Now()
		return store{}.start(h)
	})
	require.WithinRange(t, seen, before, time.Now().Add(time.Second))
}

// Without emptyPools the second run ends the program with a fatal error.
func TestTimersMayBeKeptInAPool(t *testing.T) {
	emptyPools()
	timers := sync.Pool{New: func() any { return time.NewTimer(time.Hour) }}
	for range 2 {
		simulateOnce(t, singleNode(t, "none"), func(host.Host) (func(), error) {
			timer := timers.Get().(*time.Timer)
			defer timers.Put(timer)
			timer.Reset(time.Millisecond)
			<-timer.C
			return nil, errors.New("a short run gives the collector no other reason to empty the pool")
		})
	}
}

func TestTheBudgetEndsARunThatCrawls(t *testing.T) {
	defer func(usual time.Duration) { crawlAfter = usual }(crawlAfter)
	crawlAfter = 100 * time.Millisecond
	p := singleNode(t, "none")
	p.Duration = time.Hour
	done, _ := simulateOnce(t, p, func(h host.Host) (func(), error) {
		ctx, cancel := context.WithCancel(context.Background())
		go func() {
			for ctx.Err() == nil {
				time.Sleep(100 * time.Nanosecond)
			}
		}()
		stop, err := store{}.start(h)
		return func() { cancel(); stop() }, err
	})
	require.Equal(t, record.Inconclusive, done.Verdict)
	require.True(t, strings.HasPrefix(done.Reasons[0].Text, "The run was interrupted"), done.Reasons[0].Text)
}

func TestOnlyTheDefaultRateHasBursts(t *testing.T) {
	for rate, bursts := range map[float64]bool{0: true, simulatedRate: false} {
		p := Plan{System: &Server{SystemName: "store", Ask: queryStore}, Nodes: 1, Rate: rate, Seed: 1, Results: t.TempDir()}
		done, _ := simulateOnce(t, p, store{unsynced: true}.start)
		require.True(t, done.Failed())
		info, _, err := rundir.LoadFaults(filepath.Dir(done.Report))
		require.NoError(t, err)
		var options runner.Options
		require.NoError(t, json.Unmarshal(info.Options, &options))
		require.EqualValues(t, simulatedRate, options.Rate)
		require.Equal(t, bursts, options.Bursts)
	}
}
