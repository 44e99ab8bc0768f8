package catalogue_test

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"coup/internal/testing/fakecluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

func TestSplitVoteMakesCandidatesCompeteForPausedVoters(t *testing.T) {
	for size := 5; size <= 7; size++ {
		synctest.Test(t, func(t *testing.T) {
			c := &electing{Cluster: fakecluster.New(size), noSuccessor: true}
			fault, _ := catalogue.Find("split-vote")
			active, installed := fault.Install(t.Context(), c, c, rand.New(rand.NewPCG(uint64(size), 1)))
			require.Equal(t, nemesis.ResultInstalled, installed.Result, installed.Reason)
			require.Len(t, installed.Targets, size/2)
			candidates := nemesis.Without(nemesis.IDs(c)[1:], installed.Targets...)
			require.GreaterOrEqual(t, len(candidates), 2)
			for _, candidate := range candidates {
				for _, other := range nemesis.Without(nemesis.IDs(c), candidate) {
					paused := installed.Processes[other].State == "paused"
					require.Equal(t, paused, c.reaches(candidate, other), "%s to %s", candidate, other)
				}
			}
			require.Equal(t, nemesis.ResultHealed, active.Heal(t.Context()).Result)
			require.True(t, c.Whole())
		})
	}
}
