package reconfig_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

func TestADroppedRemovalIsRecorded(t *testing.T) {
	for name, c := range map[string]struct {
		ignored int // the first removals, which are only acknowledged
		delay   time.Duration
		dropped bool
	}{
		"at once":        {},
		"late":           {delay: 3 * time.Second},
		"dropped once":   {ignored: 1, dropped: true},
		"always dropped": {ignored: 1000, dropped: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newMemberStore(t, 3, "linearizable", "", 1)
			remove, requests := s.server.Membership.Remove, 0
			s.server.Membership.Remove = func(ctx context.Context, at, member cluster.Node) error {
				if requests++; requests > c.ignored {
					time.AfterFunc(c.delay, func() { _ = remove(context.WithoutCancel(ctx), at, member) })
				}
				return nil
			}
			fault, _ := catalogue.Find("remove-leader")
			active, installed := fault.Install(t.Context(), s, s, rand.New(rand.NewPCG(1, 1)))
			var healed nemesis.Outcome
			if active != nil {
				healed = active.Heal(t.Context())
			}
			dropped := slices.Concat(installed.DroppedChanges, healed.DroppedChanges)
			require.Equal(t, c.dropped, len(dropped) > 0, "%s: %v", name, dropped)
			time.Sleep(time.Hour) // of virtual time
		})
	}
}
