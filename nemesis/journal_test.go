package nemesis_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"coup/internal/judge/proof"
	"coup/internal/testing/fakecluster"
	"coup/internal/testing/faulttest"
	"coup/nemesis"
	"coup/nemesis/primitive"
)

// journalOf injects and heals a fault on three nodes, and returns its journal.
func journalOf(t *testing.T, f nemesis.Fault) (journal []nemesis.ScriptAction) {
	synctest.Test(t, func(t *testing.T) {
		active, outcome := faulttest.Journaled(f).Install(t.Context(), fakecluster.New(3), faulttest.Leaders{"n1"},
			faulttest.Rand(1))
		if active != nil {
			outcome = active.Heal(t.Context())
		}
		journal = outcome.Journal
	})
	return journal
}

func TestTheJournalOmitsWhatTheEventsDescribe(t *testing.T) {
	for _, name := range []string{"kill-leader", "kill-all", "pause-leader", "isolate-leader", "split"} {
		require.Empty(t, journalOf(t, faulttest.Find(name)), name)
	}
}

// preceded returns a fault that first injects and heals three actions on n2, and then calls last.
func preceded(last func(context.Context, *nemesis.Scene) (nemesis.Installed, nemesis.Outcome)) nemesis.Fault {
	return nemesis.Fault{Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		for _, action := range []primitive.Action{primitive.Killing, primitive.Freezing, primitive.Isolating} {
			active, _ := action.Hit(ctx, s.Cluster, []string{"n2"})
			active.Heal(ctx)
		}
		return last(ctx, s)
	}}
}

func TestTheJournalHasEachFurtherActionWithItsProof(t *testing.T) {
	journal := journalOf(t, preceded(func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		return primitive.Killing.Hit(ctx, s.Cluster, []string{"n2"})
	}))
	require.Len(t, journal, 3)
	for i, fault := range []string{"kill-node", "pause", "split"} {
		a := journal[i]
		require.Equal(t, fault, a.Install.Fault)
		require.Equal(t, []string{"n2"}, a.Install.Targets)
		require.Equal(t, nemesis.ResultInstalled, a.Install.Result)
		require.Equal(t, nemesis.ResultHealed, a.Heal.Result)
		require.IsIncreasing(t, []int{int(a.Install.Start), int(a.Install.End), int(a.Heal.Start), int(a.Heal.End)})
		if i > 0 {
			require.Greater(t, a.Install.Start, journal[i-1].Heal.End)
		}
	}
	require.Equal(t, "dead", journal[0].Install.Processes["n2"].State)
	require.Equal(t, "running", journal[0].Heal.Processes["n2"].State)

	examine := func() []proof.Discrepancy {
		return proof.Examine([]nemesis.Event{{ID: 1, Fault: "kill-node", Phase: nemesis.Install},
			{ID: 1, Fault: "kill-node", Phase: nemesis.Heal, Result: nemesis.ResultHealed, Journal: journal}}, proof.Run{})
	}
	require.Empty(t, examine())
	journal[0].Install.Processes = journal[0].Heal.Processes
	require.NotEmpty(t, examine(), "a kill whose process was running")
}

func TestASkippedFaultKeepsItsActions(t *testing.T) {
	require.Len(t, journalOf(t, preceded(func(context.Context, *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		return nil, nemesis.Skipped(nemesis.ErrNoLeader)
	})), 3)
}
