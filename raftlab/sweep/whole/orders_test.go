package whole

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster/memory"
	"coup/raftlab/tracecheck"
	"coup/raftnode/client"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/raftnode/store"
)

// Catches an admin command that accidentally makes the cluster unavailable. Nodes die, and an operator who is unaware
// of that changes the membership. If a majority is alive when the command arrives, the cluster must stay available.
func TestNoOrderEndsAllService(t *testing.T) {
	t.Parallel()
	made := 0
	seeds, first := number(t, "COUP_WHOLE_SEEDS", 12), number(t, "COUP_WHOLE_FIRST", 0)
	for seed := first; seed < first+seeds; seed++ {
		var w *world
		changes := 0
		synctest.Test(t, func(*testing.T) { w, changes = playOrders(seed) })
		require.Empty(t, w.failure, "seed %d", seed)
		made += changes
	}
	require.Greater(t, made, int(seeds))
}

// playOrders executes the run for a seed and returns how many changes were made. It must be called in a synctest
// bubble.
func playOrders(seed uint64) (w *world, made int) {
	random := rand.New(rand.NewPCG(seed, 0x6f7264657273))
	w = &world{
		random: random, net: memory.NewNetwork(seed), begun: time.Now(), actions: tracecheck.New(),
		raft: raft.Config{HeartbeatTicks: 2}, requestTimeout: time.Second,
	}
	urls := map[string]string{}
	for i := range pick(random, 3, 5) {
		id := raft.NodeID(fmt.Sprint("n", i+1))
		w.ids, urls[string(id)] = append(w.ids, id), clientURL("http", id)
	}
	for _, id := range w.ids {
		n := &node{world: w, id: id, disk: &disk{memory: store.NewMemory(), random: random}}
		n.start()
		w.nodes = append(w.nodes, n)
	}
	c, err := client.New(urls, client.Options{Timeout: 2 * time.Second, Dial: w.net.Dial("clients")})
	if err != nil {
		w.fail("%v", err)
		return w, 0
	}
	db := client.Over(c, slices.Collect(func(yield func(string) bool) {
		for _, id := range w.ids {
			if !yield(string(id)) {
				return
			}
		}
	})...)
	write := func(after string) {
		ctx, cancel := context.WithTimeout(context.Background(), servesWithin)
		defer cancel()
		if _, err := db.Put(ctx, "key", "value"); err != nil {
			w.fail("nothing is written within %v after %s: %v", servesWithin, after, err)
		}
	}
	write("the start")
	for range 6 {
		now, err := c.Members(context.Background(), string(w.ids[0]))
		for _, n := range w.nodes {
			if err != nil && n.crash != nil {
				now, err = c.Members(context.Background(), string(n.id))
			}
		}
		if err != nil || w.failure != "" {
			break
		}
		// Crash one more node if the cluster can survive that, possibly just before the command.
		alive := slices.DeleteFunc(slices.Clone(w.nodes),
			func(n *node) bool { return n.crash == nil || !slices.Contains(now.Voters, n.id) })
		if victim := pick(random, alive...); len(alive)-1 > len(now.Voters)/2 && random.IntN(2) == 0 {
			victim.crash()
			time.Sleep(pick(random, 0, 200*time.Millisecond, 3*time.Second))
		}
		var changes []confchange.Change
		for _, i := range random.Perm(len(now.Voters))[:min(1+random.IntN(2), len(now.Voters))] {
			changes = append(changes, confchange.Change{Op: pick(random, confchange.Remove, confchange.Demote),
				Node: now.Voters[i]})
		}
		for _, n := range w.nodes {
			if _, err := c.Change(context.Background(), string(n.id), changes...); n.crash != nil && err == nil {
				made++
				break
			}
		}
		write(fmt.Sprint(changes))
	}
	db.Close()
	for _, n := range w.nodes {
		if n.crash != nil {
			n.crash()
		}
	}
	time.Sleep(time.Minute) // let connections finish closing; the fake clock stops when this goroutine exits
	return w, made
}
