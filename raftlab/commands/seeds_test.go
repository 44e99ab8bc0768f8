package commands

import (
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/raftlab/sweep"
)

// These seeds accused a correct node, or found a bug in it. A change to the simulator gives a seed another run, which
// must pass as well.
func TestSeedsThatFailedOnce(t *testing.T) {
	f := shrinkFlags{Options: sweep.Options{Ops: sweep.DefaultOps, Seeds: 1}}
	f.define(pflag.NewFlagSet("", pflag.ContinueOnError))
	_, err := f.Parse()
	require.NoError(t, err)
	for seed, cause := range map[uint64]string{
		7003696:    "a follower canceled its request for a read index",
		495378276:  "the probe kept asking a member that never restarted",
		528329569:  "a command was executed just before a crash",
		1021394643: "a removed node counted as a member, since the leader had just exited",
	} {
		f.Options.First = seed
		r := sweep.Sweep(t.Context(), f.Options, nil)
		require.Equal(t, 1, r.Runs)
		assert.Empty(t, r.Failures, cause)
	}
}
