package faults_test

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/raftnode/api"
	"coup/raftnode/client"
)

// Catches faults whose proofs succeed although the membership of a real cluster does not change, or is not restored.
func TestMembersInNamespaces(t *testing.T) {
	t.Parallel()
	inNamespaces(t, "../../../cmd/raftnode", cluster.Options{Run: "members", Nodes: 3, Dir: t.TempDir(), LoseUnsynced: true},
		func(c cluster.Cluster) {
			for _, fault := range catalogue.Where(func(f nemesis.Fault) bool { return f.RealNodes && !f.OnRequest }) {
				if !slices.Contains(catalogue.GroupsOf(fault), "operator") {
					t.Run(fault.Name, func(t *testing.T) { tryMembers(t, c, fault) })
				}
			}
		}, "readd")
}

// Like TestMembersInNamespaces, but in containers, and only for a few faults that include wiping a disk and adding a
// node.
func TestMembersInDocker(t *testing.T) {
	t.Parallel()
	inDocker(t, "../../../cmd/raftnode", cluster.Options{Run: "members", Nodes: 3, Dir: t.TempDir(), LoseUnsynced: true},
		func(c cluster.Cluster) {
			for _, fault := range catalogue.Where(func(f nemesis.Fault) bool { return f.RealNodes && !f.OnRequest }) {
				if slices.Contains([]string{"stop-leader", "swap", "replace", "switch-upstream"}, fault.Name) {
					t.Run(fault.Name, func(t *testing.T) { tryMembers(t, c, fault) })
				}
			}
		})
}

// reach connects to the cluster's current nodes.
func reach(t *testing.T, c cluster.Cluster) (*client.Client, []string) {
	urls, names := map[string]string{}, []string{}
	for _, n := range c.Nodes() {
		urls[n.ID] = n.ClientURL
		names = append(names, n.ID)
	}
	nodes, err := client.New(urls, client.Options{Timeout: time.Second})
	require.NoError(t, err)
	t.Cleanup(nodes.Close)
	return nodes, names
}

// reported returns the voters and the leader, as reported by the first node that knows them.
func reported(t *testing.T, c cluster.Cluster) (voters []string, leader string) {
	nodes, names := reach(t, c)
	require.Eventually(t, func() bool {
		voters = nil
		for _, id := range names {
			members, err := nodes.Members(t.Context(), id)
			if err != nil || !members.Committed {
				continue
			}
			for _, v := range members.Voters {
				voters = append(voters, string(v))
			}
			leader = string(members.Node)
			return true
		}
		return false
	}, 20*time.Second, 20*time.Millisecond)
	return voters, leader
}

// requireWrite waits until some node acknowledges a write.
func requireWrite(t *testing.T, c cluster.Cluster, key, value string) {
	t.Helper()
	nodes, names := reach(t, c)
	acknowledges := func(id string) bool {
		_, err := nodes.Write(t.Context(), id, key, value)
		return err == nil
	}
	require.Eventually(t, func() bool { return slices.ContainsFunc(names, acknowledges) }, 20*time.Second,
		20*time.Millisecond, "no write was acknowledged")
}

// answer returns the first result of a request that succeeds.
func answer[T any](t *testing.T, request func() (T, error)) (result T) {
	t.Helper()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		var err error
		result, err = request()
		require.NoError(t, err)
	}, 20*time.Second, 20*time.Millisecond)
	return result
}

func statusOf(t *testing.T, nodes *client.Client, id string) api.Status {
	t.Helper()
	return answer(t, func() (api.Status, error) { return nodes.Status(t.Context(), id) })
}

// present is a view that asks the nodes which a cluster has at the time, so also the spare ones.
type present struct {
	t *testing.T
	c cluster.Cluster
}

func (p present) Leaders(ctx context.Context) []string {
	view := look(p.t, p.c)
	defer view.client.Close()
	return view.Leaders(ctx)
}

func (p present) Ask(ctx context.Context, node string) (nemesis.Standing, error) {
	view := look(p.t, p.c)
	defer view.client.Close()
	return view.Ask(ctx, node)
}

// leads is like present, but names a given leader.
type leads struct {
	present
	leader string
}

func (l leads) Leaders(context.Context) []string { return []string{l.leader} }

func tryMembers(t *testing.T, c cluster.Cluster, fault nemesis.Fault) {
	before, _ := reported(t, c)
	nodes, names := reach(t, c)
	require.Equal(t, names, before)
	for _, id := range names { // a node that has just started would not handle SIGTERM yet
		statusOf(t, nodes, id)
	}
	requireWrite(t, c, "k", fault.Name)
	require.NoError(t, fault.Check(c))
	installed, out := fault.Install(t.Context(), c, present{t, c}, rand.New(rand.NewPCG(7, 7)))
	require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
	voters, _ := reported(t, c)
	if fault.Name == "switch-upstream" {
		require.Equal(t, before, voters)
		nodes, _ := reach(t, c)
		require.Eventually(t, func() bool { // it may have switched to the third node since
			s, err := nodes.Status(t.Context(), out.Targets[0])
			return err == nil && s.Configuration.IsReadOnly(s.ID) && s.Upstream != "" && string(s.Upstream) != out.Orders[0].From
		}, 20*time.Second, 20*time.Millisecond)
	} else if len(out.Links) > 0 {
		require.Equal(t, before, voters)
	} else if out.Members == nil {
		_, err := nodes.Status(t.Context(), out.Targets[0])
		require.Error(t, err, "it was stopped")
		require.Equal(t, before, voters)
	} else {
		require.NotEqual(t, before, voters)
	}
	if restless, ok := installed.(nemesis.Periodic); ok && restless.Rest() > 0 {
		restless.Act(t.Context())
		restless.Act(t.Context())
	}
	healed := installed.Heal(t.Context())
	require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
	require.Empty(t, healed.Reason+healed.Breach)
	after, _ := reported(t, c)
	require.Equal(t, before, after)
	nodes, names = reach(t, c)
	require.Equal(t, before, names)
	require.Equal(t, fault.Name, answer(t, func() (string, error) {
		read, err := nodes.Read(t.Context(), cmp.Or(append(present{t, c}.Leaders(t.Context()), names[0])...), "k")
		return read.Value, err
	}))
	require.Empty(t, c.(cluster.ExitReporter).Unexpected())
}

// Catches a voter that is not partitioned with the nodes that the fault specifies: it never requests their votes, it
// learns of the change, or the majority elects no leader.
func TestAbsenceInNamespaces(t *testing.T) {
	t.Parallel()
	inNamespaces(t, "../../../cmd/raftnode", cluster.Options{Run: "absence", Nodes: 5, Dir: t.TempDir()},
		func(c cluster.Cluster) {
			for _, fault := range catalogue.Where(func(f nemesis.Fault) bool {
				return f.OnRequest && f.Class == nemesis.ClassOther
			}) {
				if fault.Name != "amnesia" && fault.Name != "unknown-members" {
					continue
				}
				before, _ := reported(t, c)
				installed, out := fault.Install(t.Context(), c, present{t, c}, rand.New(rand.NewPCG(7, 7)))
				require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
				nodes, _ := reach(t, c)
				leading := func() (found string) {
					for _, id := range out.Targets {
						if s, err := nodes.Status(t.Context(), id); err == nil && s.Role == "leader" {
							found = id
						}
					}
					return found
				}
				if fault.Name == "unknown-members" {
					require.Eventually(t, func() bool { return leading() != "" }, 20*time.Second, 20*time.Millisecond)
				} else {
					asked := statusOf(t, nodes, out.Links[0].From)
					require.Len(t, asked.Configuration.Voters, 5, "it has not heard of the change")
					require.Never(t, func() bool { return leading() != "" }, 3*time.Second, 50*time.Millisecond)
				}
				healed := installed.Heal(t.Context())
				require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
				after, _ := reported(t, c)
				require.Equal(t, before, after)
			}
		})
}
