package reconfig_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history/membership"
)

func TestADroppedRemovalIsRecorded(t *testing.T) {
	for name, c := range map[string]struct {
		style    string
		ignored  int // the first removals, which are only acknowledged
		delay    time.Duration
		silent   bool // a follower lists nothing, so that no listing can be checked
		dropped  bool
		violates bool
	}{
		"at once":                      {style: "linearizable"},
		"late":                         {style: "stale", delay: 3 * time.Second},
		"late, although linearizable":  {style: "linearizable", delay: 3 * time.Second, violates: true},
		"too late":                     {style: "stale", delay: 8 * time.Second, dropped: true},
		"dropped once":                 {style: "stale", ignored: 1, dropped: true, violates: true},
		"dropped once, linearizable":   {style: "linearizable", ignored: 1, violates: true},
		"dropped once, by a majority":  {style: "stale", ignored: 1, silent: true, dropped: true},
		"always dropped":               {style: "stale", ignored: 1000, dropped: true, violates: true},
		"always dropped, linearizable": {style: "linearizable", ignored: 1000, violates: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newMemberStore(t, 5, c.style, "", 1)
			s.listingLag, s.tick = 0, time.Microsecond
			api := s.server.Membership
			remove, requests := api.Remove, 0
			api.Remove = func(ctx context.Context, at, member cluster.Node) error {
				switch requests++; {
				case requests <= c.ignored:
				case requests > c.ignored+1 || c.delay == 0:
					return remove(ctx, at, member)
				default:
					time.AfterFunc(c.delay, func() { _ = remove(context.WithoutCancel(ctx), at, member) })
				}
				return nil
			}
			api.List = func(ctx context.Context, at cluster.Node) (voters, learners []string, err error) {
				if c.silent && at.ID == "n5" {
					return nil, nil, errors.New("timeout")
				}
				return s.list(ctx, at)
			}
			_, last := s.hold("remove-leader", 1)
			require.Equal(t, c.dropped, len(last.DroppedChanges) > 0, "%s: %v", name, last.DroppedChanges)
			violates := last.Membership != nil && errors.As(last.Membership.Check(), new(*membership.Violation))
			require.Equal(t, c.violates, violates, name)
		})
	}
}
