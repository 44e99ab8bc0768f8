package reconfig_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
	"coup/nemesis/reconfig"
)

// A sharingStore is a roleStore whose faults share what they have learned.
type sharingStore struct {
	*roleStore
	shared reconfig.Shared
}

func (s *sharingStore) SharedMembership() *reconfig.Shared { return &s.shared }

// loseResponses makes each change take effect, but end with an unknown outcome. It stores the time of the latest.
func (s *sharingStore) loseResponses(latest *atomic.Pointer[time.Time]) {
	api := s.server.Membership
	for _, request := range []*func(context.Context, cluster.Node, cluster.Node) error{&api.Add, &api.Remove} {
		send := *request
		*request = func(ctx context.Context, at, member cluster.Node) error {
			defer func() { latest.Store(new(time.Now())) }()
			return errors.Join(send(ctx, at, member), errors.New("the response was lost"))
		}
	}
}

func (s *sharingStore) install(name string, seed uint64) (nemesis.Installed, nemesis.Outcome) {
	fault, _ := catalogue.Find(name)
	active, installed := fault.Install(s.t.Context(), s, s, rand.New(rand.NewPCG(seed, 1)))
	require.Equal(s.t, nemesis.ResultInstalled, installed.Result, installed.Reason)
	return active, installed
}

func TestOnlyTheNextFaultWaitsForRequestsThatCannotAlterTheRestoredMembers(t *testing.T) {
	for style, waits := range map[string]bool{"stale": false, "linearizable": true} { // the latter has learners
		for _, next := range []string{player.ChangeRoles, "shrink"} {
			synctest.Test(t, func(t *testing.T) {
				s := &sharingStore{roleStore: newRoleStore(t, 3, style, "", 1)}
				s.listingLag = 0
				active, _ := s.install(reconfig.ConcurrentReconfig, 1)
				time.Sleep(time.Minute)
				synctest.Wait()
				api, latest := *s.server.Membership, new(atomic.Pointer[time.Time])
				s.loseResponses(latest)
				require.Equal(t, nemesis.ResultHealed, active.Heal(t.Context()).Result)
				require.Equal(t, waits, time.Since(*latest.Load()) >= reconfig.PendingTime, style)

				synctest.Wait() // for the listings that the healing has abandoned
				*s.server.Membership = api
				s.intercept = func(string) error {
					require.GreaterOrEqual(t, time.Since(*latest.Load()), reconfig.PendingTime, next)
					return nil
				}
				active, _ = s.install(next, 2)
				if next == player.ChangeRoles {
					finish(t, active)
				}
				active.Heal(t.Context())
				time.Sleep(time.Hour)
			})
		}
	}
}

func TestHealingWaitsForARequestThatCouldAlterTheRestoredMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &sharingStore{roleStore: newRoleStore(t, 3, "stale", "", 1)}
		s.listingLag = 0
		active, _ := s.install(reconfig.ConcurrentReconfig, 1)
		time.Sleep(time.Minute)
		synctest.Wait()
		latest := new(atomic.Pointer[time.Time])
		remove := s.server.Membership.Remove
		s.server.Membership.Remove = func(ctx context.Context, at, member cluster.Node) error {
			if s.initial[member.ID] {
				latest.Store(new(time.Now()))
				return errors.New("the request timed out")
			}
			return remove(ctx, at, member)
		}
		for round := 0; round < 50 && latest.Load() == nil; round++ {
			active.(nemesis.Periodic).Act(t.Context())
		}
		require.Equal(t, nemesis.ResultHealed, active.Heal(t.Context()).Result)
		require.GreaterOrEqual(t, time.Since(*latest.Load()), reconfig.PendingTime)
		time.Sleep(time.Hour)
	})
}
