package faults_test

import (
	"cmp"
	"context"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/raftnode/client"
)

// Catches disk and clock faults that have no effect on real nodes, a node that keeps running on a failed disk, and one
// that does not recover after healing. Each fault's effect is observed through the node's clients and its log.
func TestFailpointsInNamespaces(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	inNamespaces(t, "../../../cmd/raftnode", cluster.Options{Run: "failpoints", Nodes: 3, Dir: dir, Failpoints: true},
		func(c cluster.Cluster) {
			faults, err := catalogue.Parse("disk,clock")
			require.NoError(t, err)
			tryFailpoints(t, c, func(node string) string { return nodeLog(t, dir, node) }, faults...)
		}, "clock-rate")
}

// Catches message faults that have no effect, that spare restarted nodes, that keep clients from making progress, or
// that persist after healing.
func TestMessagesInNamespaces(t *testing.T) {
	t.Parallel()
	inNamespaces(t, "../../../cmd/raftnode", cluster.Options{Run: "messages", Nodes: 3, Dir: t.TempDir(), Failpoints: true},
		func(c cluster.Cluster) {
			view, breaker := look(t, c), c.(cluster.Breaker)
			defer view.client.Close()
			faults, err := catalogue.Parse("messages")
			require.NoError(t, err)
			require.Len(t, faults, 3)
			writes := func() bool {
				for _, id := range view.nodes {
					if _, err := view.client.Write(t.Context(), id, "k", "v"); err == nil {
						return true
					}
				}
				return false
			}
			for i, fault := range faults {
				t.Run(fault.Name, func(t *testing.T) {
					require.Eventually(t, writes, 30*time.Second, 20*time.Millisecond)
					require.NoError(t, fault.Check(c))
					installed, out := fault.Install(t.Context(), c, view, rand.New(rand.NewPCG(7, uint64(i))))
					require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
					require.Len(t, out.Failpoints, 3)
					for id, r := range out.Failpoints {
						require.NotZero(t, r.Messages.Faults, id)
					}
					require.Eventually(t, writes, 30*time.Second, 20*time.Millisecond, "nodes go on under %s", fault.Name)

					require.NoError(t, breaker.Kill(t.Context(), "n2"))
					require.NoError(t, breaker.Restart(t.Context(), "n2"))
					require.Eventually(t, func() bool {
						installed.(nemesis.Periodic).Act(t.Context())
						r, err := breaker.Failpoints(t.Context(), "n2")
						return err == nil && r.Messages.Faults != cluster.MessageFaults{}
					}, 30*time.Second, 20*time.Millisecond)

					healed := installed.Heal(t.Context())
					require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
					before := map[string]cluster.MessageCounts{}
					for _, id := range view.nodes {
						r, err := breaker.Failpoints(t.Context(), id)
						require.NoError(t, err)
						require.Zero(t, r.Messages.Faults)
						before[id] = r.Messages.Counts
					}
					require.Eventually(t, writes, 30*time.Second, 20*time.Millisecond)
					for id, was := range before {
						r, err := breaker.Failpoints(t.Context(), id)
						require.NoError(t, err)
						require.Equal(t, was, r.Messages.Counts, "%s after %s", id, fault.Name)
					}
				})
			}
		}, "lose-messages")
}

// nodeLog returns the contents of a node's log.
func nodeLog(t *testing.T, dir, node string) string {
	log, err := os.ReadFile(filepath.Join(dir, "nodes", node, "node.log"))
	require.NoError(t, err)
	return string(log)
}

// Like TestFailpointsInNamespaces, but in containers. There a node is PID 1 of its namespace, so a SIGKILL that it
// sends to itself is ignored.
func TestFailpointsInDocker(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	inDocker(t, "../../../cmd/raftnode", cluster.Options{Run: "failpoints", Nodes: 3, Dir: dir, Failpoints: true},
		func(c cluster.Cluster) {
			faults, err := catalogue.Parse("slow-fsync,fail-fsync,fail-read,torn-write,clock-rate")
			require.NoError(t, err)
			tryFailpoints(t, c, func(node string) string {
				require.NoError(t, c.Collect(t.Context(), false))
				return nodeLog(t, dir, node)
			}, faults...)
		})
}

// message maps each fault to the text that must be in the log of a node that the fault made exit.
var message = map[string]string{
	"fail-fsync": "injected: fsync of", "fail-read": "injected: read of", "fail-write": "injected: write to",
	"full-disk": "no space left on device", "torn-write": "injected: torn write",
}

// asked is a view that queries the nodes for their status and their leader.
type asked struct {
	client *client.Client
	nodes  []string
}

func (a asked) Leaders(ctx context.Context) (leaders []string) {
	terms := map[string]uint64{}
	for _, id := range a.nodes {
		if s, err := a.client.Status(ctx, id); err == nil && s.Role == "leader" {
			leaders, terms[id] = append(leaders, id), s.Term
		}
	}
	slices.SortFunc(leaders, func(x, y string) int { return cmp.Compare(terms[x], terms[y]) })
	return leaders
}

func (a asked) Ask(ctx context.Context, node string) (nemesis.Standing, error) {
	s, err := a.client.Status(ctx, node)
	return nemesis.Standing{Leader: string(s.Leader), Commit: s.Commit, Applied: s.Applied}, err
}

// look returns a view of a cluster. The caller must close its client.
func look(t *testing.T, c cluster.Cluster) (view asked) {
	urls := map[string]string{}
	for _, n := range c.Nodes() {
		urls[n.ID] = n.ClientURL
		view.nodes = append(view.nodes, n.ID)
	}
	var err error
	view.client, err = client.New(urls, client.Options{Timeout: 1500 * time.Millisecond})
	require.NoError(t, err)
	return view
}

func tryFailpoints(t *testing.T, c cluster.Cluster, log func(node string) string, faults ...nemesis.Fault) {
	view := look(t, c)
	defer view.client.Close()

	defer load(t, view.client, view.nodes)()
	ctx := t.Context()
	writes := func(node string) bool {
		_, err := view.client.Write(ctx, node, "k", "v")
		return err == nil
	}

	for i, fault := range faults {
		t.Run(fault.Name, func(t *testing.T) {
			for _, id := range view.nodes {
				require.Eventually(t, func() bool { return writes(id) }, 30*time.Second, 20*time.Millisecond, "%s never serves", id)
			}
			require.NoError(t, fault.Check(c))
			breaker := c.(cluster.Breaker)
			was := map[string]cluster.ProcessState{}
			for _, id := range view.nodes {
				var err error
				was[id], err = breaker.Process(ctx, id)
				require.NoError(t, err)
			}
			before := map[string]time.Duration{}
			for _, id := range view.nodes {
				r, err := breaker.Failpoints(ctx, id)
				require.NoError(t, err)
				before[id] = r.Clock.Offset
			}
			installed, out := fault.Install(ctx, c, view, rand.New(rand.NewPCG(7, uint64(i))))
			require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
			require.Len(t, out.Targets, 1)
			target := out.Targets[0]
			others := slices.DeleteFunc(slices.Clone(view.nodes), func(id string) bool { return id == target })

			state, err := breaker.Process(ctx, target)
			require.NoError(t, err)
			words, ends := message[fault.Name]
			if ends {
				require.Equal(t, "dead", state.State)
				require.Contains(t, log(target), words)
			} else {
				require.Equal(t, was[target], state)
			}
			if fault.Name == "slow-fsync" {
				r, err := breaker.Failpoints(ctx, target)
				require.NoError(t, err)
				require.Positive(t, r.Disk.Counts.SyncsDelayed)
				if r.Disk.Faults.SyncTakes > time.Minute {
					require.Eventually(t, func() bool {
						_, err := view.client.Status(ctx, target)
						return err != nil
					}, 10*time.Second, 20*time.Millisecond, "its loop waits for the disk")
				}
			}
			if fault.Name == "jump-clock" {
				r, err := breaker.Failpoints(ctx, target)
				require.NoError(t, err)
				require.Greater(t, (r.Clock.Offset - before[target]).Abs(), 100*time.Millisecond)
			}
			require.Eventually(t, func() bool { return slices.ContainsFunc(others, writes) },
				20*time.Second, 20*time.Millisecond,
				"the others go on without %s", target)

			cancelled, cancel := context.WithCancel(ctx)
			cancel()
			healed := installed.Heal(cancelled)
			require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
			require.Equal(t, nemesis.ResultHealed, installed.Heal(cancelled).Result, "healing twice")
			require.Eventually(t, func() bool { return writes(target) }, 30*time.Second, 20*time.Millisecond,
				"%s serves again", target)
			state, err = breaker.Process(ctx, target)
			require.NoError(t, err)
			require.Equal(t, ends, state.PID != was[target].PID)
			require.Empty(t, c.(cluster.ExitReporter).Unexpected())
		})
	}
}
