package whole

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"coup/raftnode/api"
	"coup/raftnode/client"
)

// write maintains a key that no other client touches: it creates the key, updates it conditionally on its revision, and
// deletes it. Because client.DB applies each change exactly once, each must see the result of the previous one.
func (w *world) write(c *client.Client, random *rand.Rand) {
	db := client.Over(c, "n1", "n2", "n3")
	defer db.Close()                     // closes its session, which would delay the run by a minute
	key, revision := "diary0", uint64(0) // 0: the key is absent
	for page := 1; !w.over.Load(); page++ {
		time.Sleep(time.Duration(random.Int64N(int64(2 * w.pause))))
		if w.idle.Load() {
			continue
		}
		switch random.IntN(32) {
		case 0, 1, 2, 3:
			w.attend(c, string(pick(random, w.ids...)), fmt.Sprint("attendance", page))
			continue
		case 4:
			w.crowd(db)
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), 3*w.requestTimeout)
		done, deleted, err := client.Result{}, false, error(nil)
		switch what := random.IntN(7); {
		case revision == 0:
			done, err = db.Create(ctx, key, fmt.Sprint(page))
		case what == 0:
			_, err = db.Delete(ctx, key)
			deleted = true
		case what == 1:
			var told api.TransactionAnswer
			told, err = db.Transact(ctx, api.TransactionRequest{Then: []api.Operation{{DeletePrefix: &key}}})
			if deleted = true; err == nil && told.Results[0].Deleted != 1 {
				w.fail("%s was to be deleted, which is there since entry %d, and %d keys were", key, revision,
					told.Results[0].Deleted)
			}
		case what == 2: // the key exists
			if done, err = db.Create(ctx, key, "another"); err == nil {
				w.fail("%s was created, which is there since entry %d", key, revision)
			}
			if there := new(client.Error); errors.As(err, &there) && there.Type == api.CASMismatch &&
				there.Revision == revision {
				done.Revision, err = revision, nil
			}
		default:
			done, err = db.Update(ctx, key, fmt.Sprint(page), revision)
		}
		cancel()
		var refused *client.Error
		switch {
		case err == nil && deleted:
			revision = 0
		case err == nil:
			revision = done.Revision
		case !errors.As(err, &refused) || refused.Type == api.CASMismatch || refused.Type == api.KeyNotFound:
			w.fail("%s had revision %d, and nobody else changes it: %v", key, revision, err)
		case !refused.Definite: // it may still take effect
			key, revision = fmt.Sprint("diary", page), 0
		}
	}
}

// crowd changes several keys concurrently. The changes share one session and reach the nodes in any order, and none may
// be rejected because it was overtaken.
func (w *world) crowd(db *client.DB) {
	var asking sync.WaitGroup
	defer asking.Wait()
	for i := range 8 {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 3*w.requestTimeout)
			defer cancel()
			_, err := db.Put(ctx, fmt.Sprint("crowd", i), "x")
			if refused := new(client.Error); errors.As(err, &refused) && refused.Type == api.SequenceForgotten {
				w.fail("a change was under way along with seven others, and its answer is forgotten: %v", err)
			}
		})
	}
}

// attend makes a session join a list that no other client uses, and then leave it. Both changes must be visible.
func (w *world) attend(c *client.Client, node, list string) {
	ctx := context.Background()
	opened := time.Now()
	session, err := c.OpenSession(ctx, node, 20*time.Second)
	if err != nil {
		return
	}
	defer func() { _ = session.Close(ctx, node) }() // on failure, it expires
	came, err := session.Enlist(ctx, node, list, "here")
	if refused := new(client.Error); errors.As(err, &refused) && refused.Type == api.SessionExpired {
		w.fail("%s takes a session for ended that was opened for 20 s %v ago: %v", node, time.Since(opened), err)
	}
	if err != nil {
		return
	}
	if now, err := c.List(ctx, node, list); err == nil && (len(now.Items) != 1 || now.Items[0].Index != came.Revision) {
		w.fail("one session is in a list since entry %d, and %s says that there are %v", came.Revision, now.Node, now.Items)
	}
	if session.Touch(ctx, node) != nil {
		return
	}
	left, err := session.Delist(ctx, node, list)
	if err != nil {
		return
	}
	if seen, err := c.Watch(ctx, node, list, came.Revision); err == nil && seen.Index >= left.Index &&
		len(seen.Items) > 0 {
		w.fail("everybody had left a list by entry %d, and a watch of %s is told of %v as of entry %d", left.Index, seen.Node,
			seen.Items, seen.Index)
	}
}
