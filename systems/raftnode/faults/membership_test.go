package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/reconfig"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// memberCluster is a fake cluster that carries out membership changes. The field executor scripts how it treats admin
// commands.
type memberCluster struct {
	*fake
	t        *testing.T
	config   raft.Configuration
	index    uint64
	next     int
	away     []string
	wipes    []string
	orders   int
	executor []string    // how to treat the next commands ("" is normal): refused, denies, lies, loses, drops, late, busy
	always   string      // how to treat the commands after those
	pending  func()      // a command that will be carried out later; nil for none
	deaf     bool        // only the leader knows the leader's configuration
	mute     time.Time   // no node reports its status until then
	elected  raft.NodeID // the leader that a quorum confirms; empty for whichever node is queried

	head     string // the current leader
	term     uint64
	message  map[string]*api.Status // the rest of each node's status
	upstream string                 // of the read-only peer
	lying    []string               // commands that are acknowledged but not carried out
}

func elect(t *testing.T, nodes int, executor ...string) *memberCluster {
	e := &memberCluster{fake: newFake(nodes), t: t, index: 1, next: nodes, executor: executor, term: 1, head: "n1",
		message: map[string]*api.Status{}}
	for _, id := range nemesis.IDs(e) {
		e.config.Voters = append(e.config.Voters, raft.NodeID(id))
	}
	was := connect
	connect = func([]cluster.Node) (operator, error) { return memberOperator{e}, nil }
	t.Cleanup(func() { connect = was })
	return e
}

func (*memberCluster) Software() cluster.Software { return software{} }

func (e *memberCluster) Nodes() []cluster.Node {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	nodes := slices.Clone(e.Present)
	for i, n := range nodes {
		nodes[i].ClientURL = "http://" + n.ID
	}
	return nodes
}

func (e *memberCluster) Add(_ context.Context, name string) (n cluster.Node, err error) {
	err = e.Do("add", func() {
		if name == "" {
			e.next++
			name = fmt.Sprintf("n%d", e.next)
		} else {
			require.Contains(e.t, e.away, name)
			e.away = nemesis.Without(e.away, name)
		}
		n = cluster.Node{ID: name, Address: "at " + name}
		e.Present = append(e.Present, n)
		slices.SortFunc(e.Present, func(a, b cluster.Node) int { return int(a.ID[1]) - int(b.ID[1]) })
		e.PIDs++
		e.Processes[name] = cluster.ProcessState{State: "running", PID: e.PIDs}
	})
	return n, err
}

// Remove fails the test if a member's disk is emptied.
func (e *memberCluster) Remove(_ context.Context, node string, wipe bool) error {
	return e.Do("remove", func() {
		require.Equal(e.t, "dead", e.Processes[node].State)
		if wipe {
			require.False(e.t, e.config.Contains(raft.NodeID(node)), "%s is a member, and its disk is emptied", node)
			require.Nil(e.t, e.pending, "%s may be made a member yet, and its disk is emptied", node)
			e.wipes = append(e.wipes, node)
		}
		e.Present = slices.DeleteFunc(e.Present, func(n cluster.Node) bool { return n.ID == node })
		e.away = append(e.away, node)
		delete(e.Processes, node)
	})
}

func (e *memberCluster) Stop(_ context.Context, node string) error {
	return e.Do("stop", e.Set(node, "dead"))
}

func (e *memberCluster) answering(node string) error {
	if e.Processes[node].State != "running" {
		return client.Failed(node, false, client.NotSent(errors.New("connection refused")))
	}
	return nil
}

func (e *memberCluster) Members(_ context.Context, node string) (api.Configuration, error) {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	if err := e.answering(node); err != nil {
		return api.Configuration{}, err
	}
	for _, v := range append([]raft.NodeID{e.elected, raft.NodeID(node)}, e.config.Voters...) {
		if slices.Contains(e.config.Voters, v) && e.answering(string(v)) == nil {
			return api.Configuration{Configuration: e.config, Index: e.index, Committed: true, Commit: e.index, Node: v}, nil
		}
	}
	return api.Configuration{}, client.Failed(node, false, context.DeadlineExceeded)
}

func (e *memberCluster) Configuration(ctx context.Context, node string) (api.Configuration, error) {
	c, err := e.Members(ctx, node)
	if e.deaf && node != string(e.config.Voters[0]) {
		c.Commit--
	}
	return c, err
}

func (e *memberCluster) Status(_ context.Context, node string) (api.Status, error) {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	if time.Now().Before(e.mute) {
		return api.Status{}, client.Failed(node, false, client.NotSent(errors.New("connection refused")))
	}
	e.index++ // simulates a concurrent write
	s := *e.self(node)
	s.ID, s.Leader, s.Term, s.Applied, s.Commit, s.Configuration = raft.NodeID(node), raft.NodeID(e.head), e.term,
		e.index, e.index, e.config
	if s.Upstream = ""; e.config.IsReadOnly(raft.NodeID(node)) {
		s.Upstream = raft.NodeID(e.feeds(node))
	}
	if s.Role = raft.Follower.String(); node == e.head {
		s.Role = raft.Leader.String()
	}
	s.Phase = api.PhaseOutside
	return s, e.answering(node)
}

func (*memberCluster) Write(context.Context, string, string, string) (r client.Result, err error) {
	return r, nil
}

func (*memberCluster) Stale(context.Context, string, string) (r client.Result, err error) {
	return r, nil
}

// feeds returns the upstream of a read-only peer, which changes only when the current upstream fails.
func (e *memberCluster) feeds(peer string) string {
	able := func(id string) bool {
		return id != peer && id != "" && e.Processes[id].State == "running" && !e.Cuts[cluster.Link{From: id, To: peer}]
	}
	if !able(e.upstream) && (e.upstream == "" || !slices.Contains(e.lying, "hang")) {
		e.upstream = ids0(e)[slices.IndexFunc(ids0(e), able)]
	}
	return e.upstream
}

// AddReadOnly implements cluster.ReadOnlyStarter.
func (e *memberCluster) AddReadOnly(ctx context.Context) (cluster.Node, error) { return e.Add(ctx, "") }

// self returns the node-specific part of a node's status.
func (e *memberCluster) self(node string) *api.Status {
	if e.message[node] == nil {
		e.message[node] = &api.Status{First: 1}
		if node == e.head {
			e.message[node].Reigns = []api.Leadership{{Term: e.term}}
		}
	}
	return e.message[node]
}

// reign makes another node the leader.
func (e *memberCluster) reign(to string) {
	reigns := e.self(e.head).Reigns
	reigns[len(reigns)-1].Over = true
	e.term++
	e.head = to
	e.self(to).Reigns = append(e.self(to).Reigns, api.Leadership{Term: e.term})
}

// obey carries out an admin command, unless the node is down or is scripted to fail or ignore it.
func (e *memberCluster) obey(what, node string, change func() error) error {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	if err := e.answering(node); err != nil {
		return err
	}
	if slices.Contains(e.Fails, what) {
		return client.Failed(node, true, context.DeadlineExceeded)
	}
	if slices.Contains(e.lying, what) {
		return nil
	}
	return change()
}

func (e *memberCluster) Transfer(_ context.Context, node, to string) (api.LeadershipAnswer, error) {
	return api.LeadershipAnswer{}, e.obey("transfer", node, func() error {
		if node != e.head {
			return &client.Error{Type: api.NotLeader, Definite: true, Node: node}
		}
		e.reign(to)
		return nil
	})
}

func (e *memberCluster) StepDown(_ context.Context, node string) (api.LeadershipAnswer, error) {
	return api.LeadershipAnswer{}, e.obey("step-down", node, func() error {
		e.reign(nemesis.Without(ids0(e), node)[0])
		return nil
	})
}

func (e *memberCluster) TakeSnapshot(_ context.Context, node string) (api.SnapshotAnswer, error) {
	return api.SnapshotAnswer{}, e.obey("snapshot", node, func() error {
		e.self(node).Snapshot = e.index
		return nil
	})
}

func (e *memberCluster) Truncate(_ context.Context, node string) (api.SnapshotAnswer, error) {
	return api.SnapshotAnswer{}, e.obey("truncate", node, func() error {
		e.self(node).First = e.self(node).Snapshot + 1
		return nil
	})
}

// ids0 returns the nodes. The electorate must be locked.
func ids0(e *memberCluster) (all []string) {
	for _, n := range e.Present {
		all = append(all, n.ID)
	}
	return all
}

// awaits reports whether an admin command is still pending.
func (e *memberCluster) awaits() bool {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	return e.pending != nil
}

// memberOperator is the operator's connection to an electorate.
type memberOperator struct{ *memberCluster }

func (memberOperator) Close() {}

func (e *memberCluster) Change(_ context.Context, node string, changes ...confchange.Change) (api.ChangeAnswer, error) {
	e.Mu.Lock()
	defer e.Mu.Unlock()
	if err := e.answering(node); err != nil {
		return api.ChangeAnswer{}, client.Failed(node, true, client.NotSent(errors.New("connection refused")))
	}
	e.orders++
	how := e.always
	if e.orders <= len(e.executor) {
		how = e.executor[e.orders-1]
	}
	lost := client.Failed(node, true, context.DeadlineExceeded)
	switch how {
	case "refused":
		return api.ChangeAnswer{}, &client.Error{Type: api.ChangeRefused, Definite: true, Node: node}
	case "busy":
		return api.ChangeAnswer{}, &client.Error{Type: api.ChangeInFlight, Definite: true, Node: node}
	case "lies":
		return api.ChangeAnswer{}, nil
	case "drops":
		return api.ChangeAnswer{}, lost
	case "late":
		e.pending = func() {
			e.Mu.Lock()
			defer e.Mu.Unlock()
			e.pending = nil
			_ = e.enter(changes)
		}
		time.AfterFunc(pendingTime-time.Second, e.pending)
		return api.ChangeAnswer{}, lost
	}
	if err := e.enter(changes); err != nil {
		return api.ChangeAnswer{}, &client.Error{Type: api.ChangeRefused, Message: err.Error(), Definite: true, Node: node}
	}
	if how == "denies" {
		return api.ChangeAnswer{}, &client.Error{Type: api.ChangeRefused, Definite: true, Node: node}
	}
	if how == "loses" {
		return api.ChangeAnswer{}, lost
	}
	return api.ChangeAnswer{Configuration: e.config}, nil
}

// enter applies changes by the node's own rules. All nodes catch up at once.
func (e *memberCluster) enter(changes []confchange.Change) error {
	entered, err := confchange.Enter(e.config, changes)
	if err != nil {
		return err
	}
	for len(entered.Promote) > 0 || entered.Joint() {
		if entered.Joint() {
			entered = confchange.Leave(entered)
			continue
		}
		var promote []confchange.Change
		for _, id := range entered.Promote {
			promote = append(promote, confchange.Change{Op: confchange.Promote, Node: id})
		}
		if entered, err = confchange.Enter(entered, promote); err != nil {
			return err
		}
	}
	e.config = entered
	e.index++
	return nil
}

func (e *memberCluster) voters() []string {
	var all []string
	for _, id := range e.config.Voters {
		all = append(all, string(id))
	}
	return all
}

// requireAsBefore checks the state after a fault: the original members, with their disks unless those were wiped, and
// no other node.
func (e *memberCluster) requireAsBefore(t *testing.T, nodes int) {
	t.Helper()
	require.Len(t, e.Nodes(), nodes)
	require.Equal(t, nemesis.IDs(e), e.voters())
	require.Empty(t, e.config.Learners)
	require.True(t, e.Whole())
}

func families() []nemesis.Fault {
	return catalogue.Where(func(f nemesis.Fault) bool {
		return slices.Contains(f.Groups, "membership") && f.Name != "isolated-removal" && f.Name != "switch-upstream" &&
			f.Name != reconfig.ConcurrentReconfig // it is not specific to raftnode, and package nemesis tests it
	})
}

// Catches a fault that changes something other than it reports, is not active when it claims to be, proves the wrong
// thing, or leaves something behind. Responses to its admin commands may be lost.
func TestMembersChangeAndComeBack(t *testing.T) {
	for _, fault := range families() {
		for _, executor := range [][]string{{""}, {"busy"}, {"loses"}, {"drops"}, {"late"}, {"", "loses"},
			{"", "drops"}, {"", "late"}} {
			for seed := range uint64(8) {
				nodes := []int{3, 5}[seed%2]
				t.Run(fmt.Sprintf("%s/%q/%d", fault.Name, executor, seed), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						e := elect(t, nodes, executor...)
						before := e.voters()
						require.NoError(t, fault.Check(e))
						in, out := fault.Install(t.Context(), e, leaders{"n2"}, random(seed))
						require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
						require.Equal(t, recordOf(e.config), out.Members)
						require.NotEqual(t, before, e.voters())
						switch fault.Name {
						case "grow":
							require.Subset(t, e.voters(), before)
							require.Len(t, e.voters(), nodes+len(out.Targets))
						case "shrink", "remove-leader", "readd":
							require.Len(t, e.voters(), nodes-len(out.Targets))
							if fault.Name == "shrink" {
								require.NotEmpty(t, e.voters())
							} else {
								require.Greater(t, len(e.voters()), nodes/2)
							}
							require.Len(t, e.Nodes(), nodes, "they run on")
							require.True(t, e.Whole())
						case "swap":
							require.Len(t, e.voters(), nodes)
						case "demote":
							require.Len(t, e.config.Learners, len(out.Targets))
							require.Greater(t, len(e.voters()), nodes/2)
						case "replace":
							require.Equal(t, out.Targets, e.wipes)
						}
						if fault.Name == "remove-leader" {
							require.Equal(t, []string{"n2"}, out.Targets)
						}
						a, periodic := in.(nemesis.Periodic)
						require.Equal(t, fault.Name == "readd", periodic && a.Rest() > 0)
						if periodic {
							act(t, in, 3)
						}
						cancelled, cancel := context.WithCancel(t.Context())
						cancel()
						healed := in.Heal(cancelled)
						require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
						require.Empty(t, healed.Reason+healed.Breach)
						require.NoError(t, healed.Membership.Check())
						sent := healed.Membership.Stats()
						require.GreaterOrEqual(t, sent.OK+sent.Unknown, 2, "the change and its reversal are checked")
						e.requireAsBefore(t, nodes)
						require.Equal(t, before, e.voters())
						require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result, "healing twice")
					})
				})
			}
		}
	}
}

// Catches a fault that counts as installed although its admin command was refused or ignored, one that then wipes a
// disk, and a leader's false acknowledgment that goes unreported.
func TestIneffectiveChangeIsNotInstalled(t *testing.T) {
	for _, fault := range families() {
		for _, c := range []struct {
			executor string
			want     nemesis.Result
		}{{"refused", nemesis.ResultSkipped}, {"lies", nemesis.ResultIndeterminate}} {
			t.Run(fault.Name+"/"+c.executor, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					e := elect(t, 5, c.executor)
					if c.executor == "refused" {
						e.always = c.executor
					}
					in, out := fault.Install(t.Context(), e, leaders{"n2"}, random(1))
					require.Equal(t, c.want, out.Result)
					require.NotEmpty(t, out.Reason)
					if c.want == nemesis.ResultIndeterminate {
						require.Empty(t, e.wipes)
						healed := in.Heal(t.Context())
						require.Equal(t, nemesis.ResultHealed, healed.Result)
						require.ErrorContains(t, healed.Membership.Check(), "membership is not linearizable")
						require.Less(t, len(healed.Membership.Requests), 10, "not every poll is recorded")
					}
					e.requireAsBefore(t, 5)
				})
			})
		}
	}
}

// Catches a fault that counts a refused change as its own, or undoes it as if nothing had happened.
func TestARefusedChangeThatTakesEffectIsAViolation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := elect(t, 5, "denies")
		in, out := named("shrink").Install(t.Context(), e, leaders{"n2"}, random(1))
		require.Equal(t, nemesis.ResultIndeterminate, out.Result, out.Reason)
		require.ErrorContains(t, in.Heal(t.Context()).Membership.Check(), "membership is not linearizable")
		e.requireAsBefore(t, 5)
	})
}

// Catches a change of several voters that the driver splits up, so that it never tests a joint configuration with them.
func TestSeveralVotersChangeInOneCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := elect(t, 5)
		in, out := named("swap").Install(t.Context(), e, leaders{"n2"}, random(1))
		require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
		require.Equal(t, 1, e.orders)
		require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result)
		require.Equal(t, 2, e.orders)
	})
}

// overlapped is the view of a run in which another fault holds the processes of all nodes.
type overlapped struct{ leaders }

func (overlapped) Exclude(context.Context) (func(), error) { return func() {}, nil }
func (overlapped) IsClaimed(string) bool                   { return true }

// Catches a healing that restarts a node while another fault is recorded to keep it down.
func TestHealingLeavesTheNodeOfAnotherFaultDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := elect(t, 5)
		in, _ := named("remove-leader").Install(t.Context(), e, overlapped{leaders{"n2"}}, random(1))
		require.NoError(t, e.Kill(t.Context(), "n2"))
		require.Equal(t, nemesis.ResultNotHealed, in.Heal(t.Context()).Result)
		require.Equal(t, "dead", e.Processes["n2"].State)
		require.NoError(t, e.Restart(t.Context(), "n2"))
		require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result)
	})
}

// Catches a node that is added again before it has confirmed that it is no member, and so would stay silent.
func TestAWipedNodeIsAddedOnlyOnceItIsReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := elect(t, 5)
		in, out := named("replace").Install(t.Context(), e, leaders{"n2"}, random(1))
		require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
		e.mute = time.Now().Add(2 * time.Second)
		time.AfterFunc(time.Second, func() {
			e.Mu.Lock()
			defer e.Mu.Unlock()
			require.NotContains(t, e.voters(), out.Targets[0])
		})
		require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result)
	})
}

// Catches a SIGTERM to a process that cannot handle it yet.
func TestNodeIsStoppedOnceItResponds(t *testing.T) {
	for _, c := range []struct {
		mute time.Duration
		want nemesis.Result
	}{{3 * time.Second, nemesis.ResultInstalled}, {time.Hour, nemesis.ResultSkipped}} {
		synctest.Test(t, func(t *testing.T) {
			e := elect(t, 5)
			begun := time.Now()
			e.mute = begun.Add(c.mute)
			_, out := named("rolling-restart").Install(t.Context(), e, asking{leaders{"n2"}, memberOperator{e}}, random(1))
			require.Equal(t, c.want, out.Result, out.Reason)
			if c.want == nemesis.ResultInstalled {
				require.GreaterOrEqual(t, time.Since(begun), c.mute)
				return
			}
			for _, state := range e.Processes {
				require.Equal(t, "running", state.State)
			}
		})
	}
}

// Catches a proof that relies on the leader alone.
func TestAMajorityMustAdoptTheConfiguration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := elect(t, 5)
		in, out := named("grow").Install(t.Context(), e, leaders{"n1"}, random(1))
		require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
		e.deaf = true
		healed := in.Heal(t.Context())
		require.Equal(t, nemesis.ResultNotHealed, healed.Result)
		require.Contains(t, healed.Reason, "only 1 report")
		_, out = named("grow").Install(t.Context(), e, leaders{"n1"}, random(1))
		require.Equal(t, nemesis.ResultIndeterminate, out.Result)
		require.Contains(t, out.Reason, "only 1 report")
	})
}

// bounded is a cluster with room for a limited number of nodes.
type bounded struct {
	*memberCluster
	most int
}

func (b bounded) Most() int { return b.most }

// Catches a fault that starts more nodes than there is room for, and one that is refused although there is room.
func TestNewNodesNeedRoom(t *testing.T) {
	for _, name := range []string{"grow", "swap", "unknown-members"} {
		require.ErrorContains(t, named(name).Check(bounded{elect(t, 5), 5}), "machines for 5 nodes: name more with --hosts",
			name)
		require.NoError(t, named(name).Check(bounded{elect(t, 5), 7}), name)
	}
	require.NoError(t, named("replace").Check(bounded{elect(t, 3), 3}))
	for seed := range uint64(8) {
		synctest.Test(t, func(t *testing.T) {
			e := elect(t, 3)
			in, out := named("grow").Install(t.Context(), bounded{e, 4}, leaders{"n2"}, random(seed))
			require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
			require.Len(t, e.voters(), 4)
			require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result)
		})
	}
}

// Catches healing that trusts responses although the admin command had no effect or a node did not start.
func TestMembersThatDoNotComeBackAreNotHealed(t *testing.T) {
	for _, fault := range []string{"shrink", "replace"} {
		synctest.Test(t, func(t *testing.T) {
			e := elect(t, 5)
			in, out := named(fault).Install(t.Context(), e, leaders{"n1"}, random(1))
			require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
			if e.always = "lies"; fault == "replace" {
				e.Fails, e.always = []string{"add"}, ""
			}
			require.Equal(t, nemesis.ResultNotHealed, in.Heal(t.Context()).Result)
			e.Fails, e.always = nil, ""
			require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result)
			e.requireAsBefore(t, 5)
		})
	}
}

func TestStopsAreProvenAndHealed(t *testing.T) {
	for _, fault := range []nemesis.Fault{named("stop-leader"), named("rolling-restart")} {
		synctest.Test(t, func(t *testing.T) {
			e := elect(t, 5)
			in, out := fault.Install(t.Context(), e, asking{leaders{"n2"}, memberOperator{e}}, random(1))
			require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
			down := func() (dead []string) {
				for _, id := range nemesis.IDs(e) {
					if e.Processes[id].State == "dead" {
						dead = append(dead, id)
					}
				}
				return dead
			}
			stopped := down()
			require.Len(t, stopped, 1)
			r := in.(nemesis.Periodic)
			require.Equal(t, fault.Name == "rolling-restart", r.Rest() > 0)
			for range 7 * (len(out.Targets) - 1) / 4 {
				r.Act(t.Context())
				require.Empty(t, down())
				r.Act(t.Context())
				require.Len(t, down(), 1)
				stopped = append(stopped, down()...)
			}
			require.Equal(t, out.Targets, stopped[:len(out.Targets)])
			healed := in.Heal(t.Context())
			require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
			require.Empty(t, healed.Reason)
			require.True(t, e.Whole())
			if len(stopped) > 1 {
				require.Len(t, healed.Parts, len(stopped), "each stop has its own record")
			}

			e.Pretends = []string{"stop"}
			_, out = fault.Install(t.Context(), e, asking{leaders{"n2"}, memberOperator{e}}, random(1))
			require.Equal(t, nemesis.ResultIndeterminate, out.Result)
		})
	}
}

// Catches a second stop while the first node is still away, which would cost the quorum that the fault claims to keep.
func TestARollingRestartEndsAtANodeThatDoesNotCatchUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := elect(t, 5)
		in, _ := named("rolling-restart").Install(t.Context(), e, asking{leaders{"n2"}, memberOperator{e}}, random(1))
		e.mute = time.Now().Add(time.Hour)
		in.(nemesis.Periodic).Act(t.Context())
		require.Negative(t, in.(nemesis.Periodic).Rest())
		require.NotEmpty(t, in.Heal(t.Context()).StepError())
	})
}

// Catches a recipe that leaves a different cluster than it specifies, and a step that counts as done but is not.
func TestRecipes(t *testing.T) {
	for _, recipe := range catalogue.Recipes() {
		synctest.Test(t, func(t *testing.T) {
			e := newEventCluster(t, recipe.Nodes)
			for i, step := range recipe.Steps {
				require.NoError(t, step.Check(e))
				if step.Name == "isolated-removal" {
					e.executor = slices.Repeat([]string{""}, e.orders+1)
					e.executor[e.orders] = "drops"
				}
				in, out := step.Install(t.Context(), e, asking{leaders{e.lead()}, memberOperator{e.memberCluster}},
					random(uint64(i)))
				require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
				if step.CountsJoint {
					act(t, in, 8)
				}
				require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result)
				size := recipe.Nodes
				if _, to, ok := strings.Cut(step.Name, " to "); ok {
					size, _ = strconv.Atoi(to)
				}
				e.requireAsBefore(t, size)
			}
			if recipe.Graceful {
				require.Empty(t, e.wipes)
			}
			if recipe.Name == "growth" {
				require.Equal(t, []string{"n2", "n3", "n4"}, e.voters(), "the leader leaves, and the latest")
			}
		})
	}
	synctest.Test(t, func(t *testing.T) {
		e := elect(t, 3)
		e.always = "lies"
		in, out := resize(3, 5).Install(t.Context(), e, leaders{"n1"}, random(1))
		require.Equal(t, nemesis.ResultIndeterminate, out.Result)
		require.Equal(t, nemesis.ResultNotHealed, in.Heal(t.Context()).Result)
		e.always = ""
		require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result)
		e.requireAsBefore(t, 5)
	})
	_, err := catalogue.FindRecipe("shrinkage")
	require.ErrorContains(t, err, "growth")
}

// Catches healing that ignores a pending admin command: a node is removed and its disk wiped, and then it becomes a
// member.
func TestHealingWaitsForPendingCommands(t *testing.T) {
	for _, fault := range families() {
		synctest.Test(t, func(t *testing.T) {
			e := elect(t, 5, "late")
			e.always = "busy"
			impatient, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			in, out := fault.Install(impatient, e, leaders{"n2"}, random(1))
			require.Equal(t, nemesis.ResultIndeterminate, out.Result)
			require.True(t, e.awaits())
			e.always = ""
			healed := in.Heal(t.Context())
			require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
			require.False(t, e.awaits())
			e.requireAsBefore(t, 5)
		})
	}
}

// Catches an admin command that is not sent or that reaches nodes able to carry it out, a leader that carries it out
// alone without being detected, and members that are not restored.
func TestIsland(t *testing.T) {
	for executor, breach := range map[string]string{
		"drops": "", "late": "", "": "n2 acknowledged the removal of all other members while it was partitioned from them",
	} {
		synctest.Test(t, func(t *testing.T) {
			e := elect(t, 5, executor)
			in, out := isolatedRemoval.Install(t.Context(), e, leaders{"n2"}, random(1))
			require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
			require.Equal(t, breach, out.Breach)
			require.Equal(t, []string{"n2"}, out.Targets)
			require.Equal(t, 1, e.orders)
			require.Len(t, out.Links, 8)
			require.Len(t, e.Cuts, 8)
			healed := in.Heal(t.Context())
			require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
			require.Equal(t, 5, len(healed.Members.Voters))
			e.requireAsBefore(t, 5)
		})
	}
}

// Catches a fault that hits a leader which was deposed while the members were checked.
func TestTheLeaderIsWhoeverAQuorumFollows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := elect(t, 5)
		e.elected = "n3"
		in, out := isolatedRemoval.Install(t.Context(), e, leaders{"n2"}, random(1))
		require.Equal(t, []string{"n3"}, out.Targets)
		require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result)
		e.requireAsBefore(t, 5)
	})
}

// Catches a voter that is partitioned with other nodes than the fault specifies, a member whose disk is wiped, a voter
// that learns of the change, and anything that is left behind.
func TestAbsence(t *testing.T) {
	for _, fault := range []nemesis.Fault{named("amnesia"), named("unknown-members")} {
		strange := fault.Name == "unknown-members"
		for _, executor := range []string{"", "busy", "loses", "drops", "late"} {
			for nodes := 5; nodes <= 7; nodes++ {
				synctest.Test(t, func(t *testing.T) {
					e := elect(t, nodes, executor)
					before := nemesis.IDs(e)
					in, out := fault.Install(t.Context(), e, leaders{"n2"}, random(uint64(nodes)))
					if executor == "drops" {
						require.NotNil(t, in)
					} else {
						require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
						away := out.Links[0].From
						company := nemesis.Without(out.Targets, away)
						require.Greater(t, 2*len(out.Targets), nodes,
							"by the members that it remembers, or by those that there are, they are a majority")
						require.Contains(t, e.voters(), away)
						require.NotContains(t, out.Targets, "n2")
						for _, id := range company {
							require.Equal(t, strange, slices.Contains(e.voters(), id))
							require.NotEqual(t, strange, slices.Contains(before, id))
							require.False(t, e.Cuts[cluster.Link{From: away, To: id}])
						}
						for _, id := range nemesis.Without(before, out.Targets...) {
							require.True(t, e.Cuts[cluster.Link{From: id, To: away}])
							require.Equal(t, strange, e.Cuts[cluster.Link{From: id, To: company[0]}])
						}
						if !strange {
							require.ElementsMatch(t, company, e.wipes)
						}
					}
					healed := in.Heal(t.Context())
					require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
					e.requireAsBefore(t, nodes)
				})
			}
		}
		synctest.Test(t, func(t *testing.T) {
			e := elect(t, 5)
			e.always = "refused"
			_, out := fault.Install(t.Context(), e, leaders{"n2"}, random(1))
			require.Equal(t, nemesis.ResultSkipped, out.Result)
			e.requireAsBefore(t, 5)
		})
		synctest.Test(t, func(t *testing.T) {
			e := elect(t, 5)
			e.Fails = []string{"remove"} // fails to remove a node that was already killed
			in, _ := fault.Install(t.Context(), e, leaders{"n2"}, random(1))
			e.Fails = nil
			require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result)
			e.requireAsBefore(t, 5)
		})
		require.ErrorContains(t, fault.Check(elect(t, 4)), "at least 5 nodes")
	}
}

// Catches a random share of delayed messages that is zero, always partial, or always all messages.
func TestMessagesAreLateInPartOrAll(t *testing.T) {
	all, some := 0, 0
	for seed := range uint64(50) {
		switch late := randomDelayedShare(random(seed)); {
		case late == 1:
			all++
		default:
			require.Positive(t, late)
			some++
		}
	}
	require.Positive(t, all)
	require.Positive(t, some)
}

// Catches a resize that counts as healed although the nodes that it started are not voters.
func TestALateResizeIsFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := elect(t, 3)
		e.always = "busy"
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		in, out := resize(3, 5).Install(ctx, e, leaders{"n1"}, random(1))
		require.NotEqual(t, nemesis.ResultInstalled, out.Result)
		e.always = ""
		require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result)
		require.Len(t, e.voters(), 5)
	})
}
