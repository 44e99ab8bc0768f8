package couptest

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
	"coup/host"
	"coup/workload"
)

func TestAScriptShowsABugThatNeedsThreeConditions(t *testing.T) {
	const faults = "script=isolate follower as victim; wait until 150 writes; crash victim; start victim; wait 500ms; " +
		"heal; wait until victim caught up"
	done := (&sharedStore{snapshotEvery: 60, seedsItself: true}).run(t, faults, 15*time.Second)
	require.Equal(t, record.Violation, done.Verdict, "%v", done.Reasons)
	require.Contains(t, done.Failures[0].Suspects[0].Text, "in script")

	done = (&sharedStore{snapshotEvery: 60}).run(t, faults, 15*time.Second)
	require.Equal(t, record.Pass, done.Verdict, "%v", done.Reasons)
}

func TestAScriptRequiresProgressBeforeItHeals(t *testing.T) {
	const faults = "script=isolate follower as lagging; wait 500ms; isolate leader; heal lagging; require catch-up"
	done := new(electingStore).run(t, faults)
	require.Equal(t, record.Pass, done.Verdict, "%v", done.Reasons)

	done = (&electingStore{returnedNodeAbstains: true}).run(t, faults)
	require.Equal(t, record.Unavailable, done.Verdict, "%v", done.Reasons)
	require.Contains(t, fmt.Sprint(done.Reasons), "A connected majority acknowledged no write")
}

// The last step would bring back the former leader, and with it a quorum.
func TestNoStepCuresAStuckCluster(t *testing.T) {
	const faults = "script=isolate follower as lagging; wait 500ms; isolate leader; heal lagging; after 5s: heal"
	done := new(electingStore).run(t, faults)
	require.Equal(t, record.Pass, done.Verdict, "%v", done.Reasons)

	done = (&electingStore{returnedNodeAbstains: true}).run(t, faults)
	require.Equal(t, record.Unavailable, done.Verdict, "%v", done.Reasons)
}

// A single node has no terms. The second crash would cure it.
func TestNoStepCuresAStuckSystemWithoutConsensus(t *testing.T) {
	p := singleNode(t, "script=crash all; start all; wait 8s; crash all; start all")
	for hangs, verdict := range map[bool]record.Verdict{false: record.Pass, true: record.Unavailable} {
		var starts atomic.Int64
		p.System = &Server{SystemName: "store",
			Ask: func(ctx context.Context, url string, op workload.Op) (history.Value, error) {
				if hangs && starts.Load()%2 == 0 && op.F.Changes() {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				return queryStore(ctx, url, op)
			}}
		done, _ := simulateOnce(t, p, func(h host.Host) (func(), error) {
			starts.Add(1)
			return store{}.start(h)
		})
		require.Equal(t, verdict, done.Verdict, "%v", done.Reasons)
	}
}

// Catches a requirement that ignores the time which the system has declared for a start.
func TestARequirementAllowsForASlowStart(t *testing.T) {
	const startTime = 25 * time.Second
	p := singleNode(t, "script=crash all; start all; require write")
	var ready atomic.Int64
	p.System = &Server{SystemName: "store", Start: startTime,
		Ask: func(ctx context.Context, url string, op workload.Op) (history.Value, error) {
			if time.Now().UnixNano() < ready.Load() {
				return nil, Failed(errors.New("still starting"))
			}
			return queryStore(ctx, url, op)
		}}
	starts := 0
	done, _ := simulateOnce(t, p, func(h host.Host) (func(), error) {
		if starts++; starts > 1 {
			ready.Store(time.Now().Add(startTime - time.Second).UnixNano())
		}
		return store{}.start(h)
	})
	require.NotEqual(t, record.Unavailable, done.Verdict, "%v", done.Reasons)
}

// Catches a cause that blames one node for a step that has hit all.
func TestTheKillsOfOneStepAreOneSuspect(t *testing.T) {
	p := singleNode(t, "script=wait until 5 writes; crash all; start all; require write")
	p.Nodes = 3
	p.System = &Server{SystemName: "store",
		Ask: func(ctx context.Context, _ string, op workload.Op) (history.Value, error) {
			return queryStore(ctx, "http://127.77.0.1:4100", op)
		}}
	done, _ := simulateOnce(t, p, store{unsynced: true}.start)
	require.Equal(t, record.Violation, done.Verdict, "%v", done.Reasons)
	require.Equal(t, []string{"n1", "n2", "n3"}, done.Failures[0].Suspects[0].Nodes)
}

func TestTerminateTestsTheClassOfProcessFaults(t *testing.T) {
	done, _ := simulateOnce(t, singleNode(t, "script=terminate all; start all; require write"), store{}.start)
	require.Equal(t, record.Pass, done.Verdict, "%v", done.Reasons)
	require.NotContains(t, done.Scope.UntestedClasses, "process")
}

func TestWhatAScriptLeavesInPlaceIsHealed(t *testing.T) {
	const faults = "script=pause follower as slow; drop from leader to others; wait 200ms; resume slow; heal; " +
		"hold leader; wait 300ms; release; stop clients; pause n1+n2; cut n3 from n1; crash n3; wait 300ms"
	done := new(sharedStore).run(t, faults, 12*time.Second)
	require.Equal(t, record.Pass, done.Verdict, "%v", done.Reasons)
}

// A script that does not reach its end must neither pass nor accuse the system.
func TestAScriptThatCannotGoOnIsInconclusive(t *testing.T) {
	for script, reason := range map[string]string{
		"isolate all; wait 100ms; require write":              "no majority was connected",
		"cut leader from follower; require write":             "no majority was connected",
		"isolate follower as f; wait until f leads within 1s": "was not elected within 1s",
		"isolate leader; wait 2s; heal leader":                `name the node with "as"`,
	} {
		done := new(electingStore).run(t, "script="+script)
		require.Equal(t, record.Inconclusive, done.Verdict, "%s: %v", script, done.Reasons)
		require.Contains(t, fmt.Sprint(done.Reasons), reason)
	}
}
