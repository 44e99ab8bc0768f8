package faults

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/raftnode/api"
	"coup/raftnode/client"
)

func commands() []nemesis.Fault {
	return catalogue.Where(func(f nemesis.Fault) bool {
		return slices.Contains(f.Groups, "operator")
	})
}

// Catches an admin command that is not repeated or not recorded, a proof that does not match the command's effect, and
// a transfer without a target.
func TestAdminCommandsRepeat(t *testing.T) {
	heirs := map[string]bool{}
	for _, fault := range commands() {
		for seed := range uint64(8) {
			t.Run(fmt.Sprintf("%s/%d", fault.Name, seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					e := elect(t, 5)
					require.NoError(t, fault.Check(e))
					in, out := fault.Install(t.Context(), e, leaders{"n1"}, random(seed))
					require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
					require.Len(t, out.Orders, 1)
					order := out.Orders[0]
					require.Greater(t, order.After, order.Before)
					require.Equal(t, order.Node, out.Targets[0])
					switch fault.Name {
					case "snapshot":
						require.Equal(t, e.message[order.Node].Snapshot, order.After)
					case "truncate":
						require.Equal(t, e.message[order.Node].First, order.After)
						require.Equal(t, e.message[order.Node].Snapshot+1, order.After)
					case "transfer":
						require.Equal(t, []string{"n1", order.To}, out.Targets)
						require.Equal(t, e.head, order.To)
						heirs[order.To] = true
					case "step-down":
						require.Equal(t, "n1", order.Node)
						require.NotEqual(t, "n1", e.head)
					}
					for range 4 {
						require.Positive(t, in.(nemesis.Periodic).Rest())
						in.(nemesis.Periodic).Act(t.Context())
					}
					healed := in.Heal(t.Context())
					require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
					require.Empty(t, healed.Reason)
					require.Equal(t, 4, healed.Changes)
					require.Len(t, healed.Orders, 4)
					require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result, "healing twice")
				})
			})
		}
	}
	require.Len(t, heirs, 4, "each of the others")
}

// Catches an admin command that counts as done but had no effect, one that counts as refused but may still take effect,
// and a failed repetition that is not reported.
func TestIneffectiveAdminCommandsAreDetected(t *testing.T) {
	for _, fault := range commands() {
		t.Run(fault.Name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := elect(t, 5)
				e.lying = []string{fault.Name}
				in, out := fault.Install(t.Context(), e, leaders{"n1"}, random(1))
				require.Equal(t, nemesis.ResultIndeterminate, out.Result)
				require.NotEmpty(t, out.Reason)
				require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result)

				e.lying, e.Fails = nil, []string{fault.Name}
				in, out = fault.Install(t.Context(), e, leaders{"n1"}, random(1))
				require.Equal(t, nemesis.ResultIndeterminate, out.Result)
				require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result)

				e.Fails = nil
				in, out = fault.Install(t.Context(), e, leaders{"n1"}, random(1))
				require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
				e.lying = []string{fault.Name}
				in.(nemesis.Periodic).Act(t.Context())
				healed := in.Heal(t.Context())
				require.Equal(t, nemesis.ResultHealed, healed.Result)
				require.Zero(t, healed.Changes)
				require.Contains(t, healed.Reason, "1 of 1 later admin commands were not executed")

				for _, id := range nemesis.IDs(e) {
					e.Processes[id] = cluster.ProcessState{State: "dead"}
				}
				_, out = fault.Install(t.Context(), e, leaders{"n1"}, random(1))
				require.Equal(t, nemesis.ResultSkipped, out.Result)
			})
		})
	}
}

// emptyLog is a node that has nothing to truncate after a snapshot up to index 20.
type emptyLog struct {
	operator
	first uint64
}

func (emptyLog) TakeSnapshot(context.Context, string) (api.SnapshotAnswer, error) {
	return api.SnapshotAnswer{}, nil
}

func (emptyLog) Truncate(context.Context, string) (api.SnapshotAnswer, error) {
	return api.SnapshotAnswer{}, &client.Error{Type: api.NothingToTruncate, Definite: true}
}

func (l emptyLog) Status(context.Context, string) (s api.Status, _ error) {
	s.Snapshot, s.First = 20, l.first
	return s, nil
}

func TestTruncationBySnapshotNeedsTheSameProof(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		order, err := truncateLog(t.Context(), nodeReports{operator: emptyLog{first: 21}, node: "n1"}, nil)
		require.NoError(t, err)
		require.Equal(t, uint64(21), order.After)
		_, err = truncateLog(t.Context(), nodeReports{operator: emptyLog{first: 11}, node: "n1"}, nil)
		require.ErrorContains(t, err, "its log begins at 11")
	})
}
