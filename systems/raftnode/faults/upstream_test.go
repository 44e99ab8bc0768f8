package faults

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"coup/internal/judge/proof"
	"coup/nemesis"

	"github.com/stretchr/testify/require"
)

// Catches a peer that is not read-only, an upstream that is taken away only once or is not the peer's, and anything
// that is left behind.
func TestReadOnlyPeerSwitchesUpstream(t *testing.T) {
	killed, cut := 0, 0
	for _, executor := range [][]string{{""}, {"busy"}, {"loses"}, {"late"}, {"", "loses"}} {
		for seed := range uint64(6) {
			t.Run(fmt.Sprintf("%q/%d", executor, seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					e := elect(t, 3, executor...)
					require.NoError(t, switchUpstream.Check(e))
					in, out := switchUpstream.Install(t.Context(), e, leaders{"n1"}, random(seed))
					require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
					require.Equal(t, []string{"n4"}, out.Targets)
					require.Equal(t, "n4", string(out.Members.ReadOnly[0]))
					require.Equal(t, []string{"n1", "n2", "n3"}, e.voters())
					require.Len(t, out.Orders, 1)
					require.Equal(t, e.upstream, out.Orders[0].To)
					require.Equal(t, "n1", out.Orders[0].From)
					kills := e.Processes["n1"].State == "dead"
					for range 3 {
						before := e.upstream
						require.Positive(t, in.(nemesis.Periodic).Rest())
						in.(nemesis.Periodic).Act(t.Context())
						require.NotEqual(t, before, e.upstream)
						require.NotEqual(t, kills, e.Processes[before].State == "dead", "in turns")
						kills = !kills
						if e.Processes[before].State == "dead" {
							killed++
							require.Empty(t, e.Cuts)
						} else {
							cut++
							require.Len(t, e.Cuts, 2)
						}
					}
					healed := in.Heal(t.Context())
					require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
					require.Empty(t, healed.Reason)
					require.Len(t, healed.Orders, 3)
					require.Len(t, healed.Parts, 4, "each kill and partition has its own record")
					requireProven(t, "switch-upstream", out, healed)
					e.requireAsBefore(t, 3)
					require.Empty(t, e.config.ReadOnly)
					require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result, "healing twice")
				})
			})
		}
	}
	require.Positive(t, killed)
	require.Positive(t, cut)
}

// exitedLeaders is a view of a run whose leaders exit as planned.
type exitedLeaders struct {
	leaders
	exited []string
}

func (v *exitedLeaders) ExitedLeaders() []string { return v.exited }
func (*exitedLeaders) LeaderRestarted(string)    {}

// Catches a soak that is inconclusive because this fault and the exits of leaders together take the quorum.
func TestSwitchingUpstreamsKeepsAQuorumWhileLeadersExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seed := drawing(t, true)
		e := elect(t, 3, "")
		view := &exitedLeaders{leaders: leaders{"n1"}}
		in, out := switchUpstream.Install(t.Context(), e, view, random(seed))
		require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
		require.NoError(t, e.Kill(t.Context(), "n3"))
		for range 2 {
			in.(nemesis.Periodic).Act(t.Context())
			require.Len(t, e.Cuts, 2, "no upstream is killed while n3 is down")
		}
		view.exited = []string{"n3"}
		in.(nemesis.Periodic).Act(t.Context())
		require.Equal(t, "running", e.Processes["n3"].State)
		require.Empty(t, in.Heal(t.Context()).Reason)
	})
}

// Catches a peer that counts as switched although it kept its upstream, and upstreams that are not
// broken or not healed.
func TestUnchangedUpstreamIsDetected(t *testing.T) {
	for _, c := range []struct {
		lying, lies, executor string
		install, heal         nemesis.Result
	}{
		{lying: "hang", install: nemesis.ResultIndeterminate, heal: nemesis.ResultHealed},
		{executor: "lies", install: nemesis.ResultIndeterminate, heal: nemesis.ResultHealed},
		{executor: "refused", install: nemesis.ResultSkipped, heal: nemesis.ResultHealed},
		{lies: "kill", install: nemesis.ResultIndeterminate, heal: nemesis.ResultNotHealed},
		{lies: "cut", install: nemesis.ResultIndeterminate, heal: nemesis.ResultHealed},
		{lies: "restore", install: nemesis.ResultInstalled, heal: nemesis.ResultNotHealed},
	} {
		t.Run(c.lying+c.lies+c.executor, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				seed := drawing(t, c.lies != "kill")
				e := elect(t, 3, c.executor)
				if c.executor == "refused" {
					e.always = c.executor
				}
				e.lying, e.Pretends = []string{c.lying}, []string{c.lies}
				in, out := switchUpstream.Install(t.Context(), e, leaders{"n1"}, random(seed))
				require.Equal(t, c.install, out.Result, out.Reason)
				if c.install != nemesis.ResultInstalled {
					require.NotEmpty(t, out.Reason)
				}
				if e.lying = nil; in != nil {
					require.Equal(t, c.heal, in.Heal(t.Context()).Result)
				}
			})
		})
	}
}

// drawing returns a seed with which the first upstream is partitioned if cut is set, and killed otherwise.
func drawing(t *testing.T, cut bool) uint64 {
	for seed := range uint64(100) {
		e := elect(t, 3)
		in, out := switchUpstream.Install(t.Context(), e, leaders{"n1"}, random(seed))
		require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
		cuts := len(e.Cuts) > 0
		in.Heal(t.Context())
		if cuts == cut {
			return seed
		}
	}
	t.Fatal("no seed does")
	return 0
}

// requireProven requires that the evidence of a fault supports it, and that each of its parts was proven and healed.
func requireProven(t *testing.T, name string, installed, healed nemesis.Outcome) {
	t.Helper()
	for _, a := range (nemesis.Event{Outcome: healed}).PartActions() {
		require.Equal(t, nemesis.ResultInstalled, a.Install.Result, a.Install.Reason)
		require.Equal(t, nemesis.ResultHealed, a.Heal.Result, a.Heal.Reason)
	}
	if healed.Membership != nil {
		require.NoError(t, healed.Membership.Check())
	}
	require.Empty(t, proof.Examine([]nemesis.Event{{ID: 1, Fault: name, Phase: nemesis.Install, Outcome: installed},
		{ID: 1, Fault: name, Phase: nemesis.Heal, End: time.Hour, Outcome: healed}}, proof.Run{}))
}
