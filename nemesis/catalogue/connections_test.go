package catalogue_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/judge/proof"
	"coup/internal/testing/fakecluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// trapping is a cluster in which every trap catches one connection at once.
type trapping struct {
	electing
	traps   []cluster.Trap
	catches []cluster.Catch
	idle    bool // no connection carries data
	stuck   bool // released bytes do not arrive
	// before is what the cluster had been asked to do by the release.
	before []string
}

func newTrapping() *trapping { return &trapping{Cluster: fakecluster.New(5)} }

func (*trapping) Intercepts(context.Context) error { return nil }

func (c *trapping) SetTraps(_ context.Context, traps []cluster.Trap) error {
	c.traps = append(c.traps, traps...)
	for _, t := range traps {
		if !c.idle {
			c.catches = append(c.catches, cluster.Catch{Action: t.Action, Link: t.Link, Connection: t.Link.String(),
				Passed: 1, Withheld: 9, SenderGone: t.Action != cluster.Hold})
		}
	}
	return nil
}

func (c *trapping) Catches(context.Context) ([]cluster.Catch, error) {
	return slices.Clone(c.catches), nil
}

func (c *trapping) Release(context.Context) ([]cluster.Catch, error) {
	all := c.catches
	c.catches, c.before = nil, slices.Clone(c.Asked)
	for i := range all {
		if all[i].Released = true; !c.stuck {
			all[i].Late = all[i].Withheld
		}
	}
	return all, nil
}

func installOn(t *testing.T, c *trapping, list string, seed uint64) (nemesis.Installed, nemesis.Outcome) {
	faults, err := catalogue.Parse(list)
	require.NoError(t, err)
	return faults[0].Install(t.Context(), c, c, rand.New(rand.NewPCG(seed, 1)))
}

// Catches a release that precedes the event, something that stays behind, and evidence that the second check rejects.
func TestMessagesAreReleasedAfterTheirEvent(t *testing.T) {
	for name, event := range map[string]string{"late-after-election": "cut", "late-after-restart": "restart",
		"late-after-snapshot": "restore", "lose-response": "", "reset-connection": ""} {
		for seed := range uint64(12) {
			synctest.Test(t, func(t *testing.T) {
				c, began := newTrapping(), time.Now()
				active, installed := installOn(t, c, name, seed)
				require.Equal(t, nemesis.ResultInstalled, installed.Result, "%s: %s", name, installed.Reason)
				if p, acts := active.(nemesis.Periodic); acts && p.Rest() >= 0 {
					p.Act(t.Context())
					require.Negative(t, p.Rest())
				}
				healed := active.Heal(t.Context())
				require.Equal(t, nemesis.ResultHealed, healed.Result, "%s: %s", name, healed.Reason)
				require.True(t, c.Whole() && c.catches == nil, name)
				require.True(t, event == "" || slices.Contains(c.before, event), name)
				require.Empty(t, proof.Examine([]nemesis.Event{
					{ID: 1, Fault: name, Phase: nemesis.Install, Outcome: installed},
					{ID: 1, Fault: name, Phase: nemesis.Heal, End: time.Since(began), Outcome: healed},
				}, proof.Run{Members: nemesis.IDs(c)}), name)
			})
		}
	}
}

func TestTrapsAreProvenByWhatTheyCatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrapping()
		c.idle = true
		_, installed := installOn(t, c, "late-after-election", 1)
		require.Equal(t, nemesis.ResultSkipped, installed.Result)
		require.Empty(t, c.Asked)

		c = newTrapping()
		c.stuck = true
		active, _ := installOn(t, c, "late-after-election", 1)
		healed := active.Heal(t.Context())
		require.Equal(t, nemesis.ResultNotHealed, healed.Result)
		require.Contains(t, healed.Untested, "delivered no late message")
		require.True(t, c.Whole(), "a partition must not keep the bytes from arriving")
	})
}

func TestAValueLimitsTrapsToOneParty(t *testing.T) {
	for value, clients := range map[string]bool{"nodes": false, "clients": true} {
		for _, name := range []string{"late-after-snapshot", "lose-response"} {
			synctest.Test(t, func(t *testing.T) {
				c := newTrapping()
				installOn(t, c, name+"="+value, 1)
				require.NotEmpty(t, c.traps)
				for _, trap := range c.traps {
					require.Equal(t, clients, trap.From == cluster.Clients, "%s=%s", name, value)
				}
			})
		}
	}
	_, err := catalogue.Parse("lose-response=all")
	require.ErrorContains(t, err, "neither nodes nor clients")
}

func TestFaultsOfConnectionsJoinOnlyTheDefaultRun(t *testing.T) {
	all := selected(t, "connections")
	require.Len(t, all, 6)
	require.Subset(t, selected(t, "default"), all)
	for _, list := range []string{"all", "network", "membership", "leader", "default,-network", "default,-connections"} {
		for _, name := range all {
			require.NotContains(t, selected(t, list), name, list)
		}
	}
}

// polled is a cluster whose only TCP traffic is coup's status requests.
type polled struct{ *trapping }

func (c polled) PauseStatus(context.Context) func() {
	c.idle = true
	return func() { c.idle = false }
}

func TestStatusRequestsProveNoConnectionFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := polled{newTrapping()}
		f, _ := catalogue.Find("lose-response")
		_, outcome := f.Install(t.Context(), c, c, rand.New(rand.NewPCG(1, 1)))
		require.Equal(t, nemesis.ResultSkipped, outcome.Result)
		require.False(t, c.idle, "status requests resume")
	})
}
