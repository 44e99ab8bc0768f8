package whole

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"coup/raftnode/api"
	"coup/raftnode/backup"
	"coup/raftnode/client"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// guest is a fourth node that is repeatedly added and removed as a learner. It therefore receives snapshots, and the
// other nodes never depend on it.
const guest = raft.NodeID("n4")

// order acts as an operator who sends admin commands until the run is over. A command that a node reports as successful
// must have taken effect.
func (w *world) order(c *client.Client, random *rand.Rand) {
	member := false // whether the guest is a member, as far as the operator knows
	for !w.over.Load() {
		time.Sleep(time.Duration(random.Int64N(int64(2 * time.Second))))
		w.calm <- struct{}{}
		if !w.idle.Load() && !w.over.Load() {
			w.orderOne(c, random, &member)
		}
		<-w.calm
	}
}

func (w *world) orderOne(c *client.Client, random *rand.Rand, member *bool) {
	ctx, node := context.Background(), string(pick(random, w.ids...))
	switch random.IntN(9) {
	case 0:
		to := string(pick(random, w.ids...))
		if done, err := c.Transfer(ctx, node, to); err == nil && done.Leader == "" {
			w.fail("%s says that leadership was handed to %s, and knows no leader", done.Node, to)
		}
	case 1:
		_, _ = c.StepDown(ctx, node) // usually refused, because the node is not the leader
	case 2:
		if done, err := c.TakeSnapshot(ctx, node); err == nil && done.Index == 0 {
			w.fail("%s says that it has taken a snapshot, and has none", node)
		}
	case 3:
		if done, err := c.Truncate(ctx, node); err == nil && done.First <= done.Index {
			w.fail("%s says that it has truncated its log up to its snapshot at %d, and the log begins with %d", node,
				done.Index, done.First)
		}
	case 4:
		w.backUp(c, node)
	case 5:
		if now, err := c.Members(ctx, node); err == nil && !slices.Equal(now.Configuration.Voters, w.ids) {
			w.fail("%s says that the members are %v, and nobody has changed the voters", now.Node, now.Configuration)
		}
	default:
		change := confchange.Change{Op: confchange.AddLearner, Node: guest}
		if *member {
			change.Op = confchange.Remove
		}
		done, err := c.Change(ctx, node, change)
		var refused *client.Error
		switch {
		case err == nil:
			if *member = !*member; slices.Contains(done.Configuration.Learners, guest) != *member ||
				len(done.Configuration.Voters) != len(w.ids) {
				w.fail("%s says that %v is done, and the members are %v", done.Node, change, done.Configuration)
			}
		case errors.As(err, &refused) && refused.Type == api.ChangeRefused:
			// An earlier change took effect, but its response was lost.
			*member = !*member
		}
	}
}

// backUp takes a backup, which must be complete and contain every write acknowledged before it.
func (w *world) backUp(c *client.Client, node string) {
	acknowledged := w.acknowledged.Load()
	var file bytes.Buffer
	if c.Backup(context.Background(), node, false, &file) != nil {
		return
	}
	header, _, err := backup.Read(&file, func(backup.Header, raft.Chunk) error { return nil })
	if err != nil || header.Base.Index < acknowledged {
		w.fail("a backup of %s is as of entry %d, and entry %d was acknowledged before: %v", node,
			header.Base.Index, acknowledged, err)
	}
}
