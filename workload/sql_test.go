package workload

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
	"coup/workload/sqlspec"
)

// Catches an item whose versions have no known order, and a key that the final reads leave out.
func TestItemsAreInsertedAndDeletedOnce(t *testing.T) {
	load := sqlWorkload.Load(Options{Seed: 1, Nodes: []string{"n1"}})
	random := rand.New(rand.NewPCG(1, 1))
	written := map[string][]history.Type{} // the outcomes of the writes that did not fail
	deletes := 0
	for now := time.Duration(0); now < time.Minute; now += time.Millisecond {
		next := load.Next(now)
		if next.Kind != Invoke {
			continue
		}
		done := next.Op.Invocation(now)
		done.Type = []history.Type{history.OK, history.OK, history.Fail, history.Info}[random.IntN(4)]
		for _, op := range done.Value.(history.List).Elements() {
			parts := op.(history.List).Elements()
			key := string(parts[1].(history.Text))
			if parts[0] != history.Text("append") || done.Type == history.Fail {
				continue
			}
			switch {
			case sqlspec.Group(key) == "":
			case parts[2] == history.Int(sqlspec.Inserted):
				require.Empty(t, written[key], key)
			default:
				require.Equal(t, []history.Type{history.OK}, written[key], key)
				deletes++
			}
			written[key] = append(written[key], done.Type)
		}
		load.Completed(done)
	}
	require.Greater(t, deletes, 100)

	final, read := load.Final(FinalReadOptions{Nodes: []string{"n1", "n2"}, Alone: true}), map[history.Value]bool{}
	var checks []string
	for next := final.Next(0); next.Kind == Invoke; next = final.Next(0) {
		done := next.Op.Invocation(0)
		for _, op := range done.Value.(history.List).Elements() {
			read[op.(history.List).Elements()[1]] = true
		}
		if done.Class == sqlspec.Audit {
			checks = append(checks, done.Node)
		} else if done.Class != "" {
			checks = append(checks, done.Class)
		}
		done.Type = history.OK
		final.Completed(done)
	}
	require.Equal(t, []string{"n1", "n2", sqlspec.Comparison}, checks)
	for key := range written {
		require.True(t, read[history.Text(key)] || read[history.Text(sqlspec.Group(key))], key)
	}
}

// Catches a recovered node that is not audited, and an audit that is given up after a failure.
func TestRecoveredNodesAreAudited(t *testing.T) {
	load := sqlWorkload.Load(Options{Nodes: []string{"n1", "n2"}, Readers: 2})
	now := time.Duration(0)
	audited := func(outcome history.Type) (nodes []string) {
		for end := now + auditRetry; now < end; now += time.Millisecond {
			if next := load.Next(now); next.Kind == Invoke {
				done := next.Op.Invocation(now)
				if done.Type = history.OK; done.Class == sqlspec.Audit {
					done.Type, nodes = outcome, append(nodes, done.Node)
				}
				load.Completed(done)
			}
		}
		return nodes
	}
	require.Equal(t, []string{"n1", "n2"}, audited(history.OK))
	for _, kind := range []NoticeKind{NodeUp, FaultHealed, LeaderElected} {
		require.Empty(t, audited(history.OK))
		load.(Listener).Notify(now, Notice{Kind: kind, Nodes: []string{"n2"}})
		require.Equal(t, []string{"n2"}, audited(history.Fail))
		require.Equal(t, []string{"n2"}, audited(history.OK))
	}
}

// Catches final checks that repeat a finding until their deadline, which then looks like an outage too.
func TestAFindingEndsAFinalCheck(t *testing.T) {
	final := NewFinalReads(FinalReadOptions{Nodes: []string{"n1"}, F: history.Txn, Audit: true})
	done := final.Next(0).Op.Invocation(0)
	done.Type, done.Error = history.Fail, history.ErrorImpossible+": an audit found damage"
	final.Completed(done)
	require.Equal(t, Done, final.Next(time.Hour).Kind)
}
