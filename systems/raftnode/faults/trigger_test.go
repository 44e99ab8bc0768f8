package faults

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/raftnode/actionlog"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/raftnode/failpoint"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// eventCluster is an electorate whose nodes have real failpoints. Its leader is the first voter that is running and can
// reach a majority.
type eventCluster struct {
	*memberCluster
	points map[string]*failpoint.Points
	led    string
	deaf   bool          // nodes acknowledge failpoints but do not set them
	limp   bool          // a triggered failpoint does not hold the node
	astray bool          // failpoints trigger on the wrong event
	slow   time.Duration // how long a kill takes
}

func newEventCluster(t *testing.T, nodes int, executor ...string) *eventCluster {
	h := &eventCluster{memberCluster: elect(t, nodes, executor...), points: map[string]*failpoint.Points{}}
	for _, id := range nemesis.IDs(h) {
		h.points[id] = failpoint.NewPoints()
	}
	h.lead()
	synctest.Wait() // until the leader's failpoints know that it leads
	connect = func(nodes []cluster.Node) (operator, error) { return eventOperator{h, nodes}, nil }
	return h
}

// lead returns the current leader, or "" if there is none.
func (h *eventCluster) lead() string {
	h.Mu.Lock()
	defer h.Mu.Unlock()
	for _, v := range h.config.Voters {
		reached := 0
		for _, w := range h.config.Voters {
			if !h.Cuts[cluster.Link{From: string(v), To: string(w)}] {
				reached++
			}
		}
		if h.answering(string(v)) != nil || 2*reached <= len(h.config.Voters) {
			continue
		}
		if string(v) != h.led {
			h.led = string(v)
			go h.points[h.led].Tell(actionlog.Action{Kind: actionlog.Role, Term: h.index, Role: raft.Leader.String()})
		}
		return h.led
	}
	return ""
}

func (h *eventCluster) Breakable() error { return nil }

func (h *eventCluster) at(node string) (*failpoint.Points, error) {
	h.Mu.Lock()
	defer h.Mu.Unlock()
	return h.points[node], h.answering(node)
}

func (h *eventCluster) report(t *failpoint.Points) cluster.Failpoints {
	var r failpoint.Report
	r.Point, r.Moments = t.Report()
	if h.limp {
		r.Point.Holding = false
	}
	return sentAs[cluster.Failpoints](r)
}

// sentAs converts between a node's types and the suite's by a JSON round trip.
func sentAs[T any](v any) (into T) {
	text, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(text, &into)
	}
	if err != nil {
		panic(err)
	}
	return into
}

func (h *eventCluster) SetFailpoint(_ context.Context, node string, point cluster.Point) (cluster.Failpoints, error) {
	t, err := h.at(node)
	if err != nil {
		return cluster.Failpoints{}, err
	}
	if h.astray && point.Event == jointEntered {
		point.Event = jointLeft
	}
	if !h.deaf {
		err = t.Set(sentAs[failpoint.Point](point))
	}
	return h.report(t), err
}

func (h *eventCluster) AwaitFailpoint(ctx context.Context, node string,
	wait time.Duration) (cluster.Failpoints, error) {
	for begun := time.Now(); ; {
		t, err := h.at(node)
		if err != nil {
			return cluster.Failpoints{}, err
		}
		if point, _ := t.Report(); point.Sprung != nil || time.Since(begun) >= wait || !nemesis.Pause(ctx, time.Millisecond) {
			return h.report(t), ctx.Err()
		}
	}
}

func (h *eventCluster) Add(ctx context.Context, name string) (cluster.Node, error) {
	n, err := h.memberCluster.Add(ctx, name)
	h.Mu.Lock()
	defer h.Mu.Unlock()
	h.points[n.ID] = failpoint.NewPoints()
	return n, err
}

func (h *eventCluster) Kill(ctx context.Context, node string) error {
	time.Sleep(h.slow)
	return h.memberCluster.Kill(ctx, node)
}

func (h *eventCluster) Restart(ctx context.Context, node string) error {
	h.Mu.Lock()
	h.points[node] = failpoint.NewPoints()
	if h.led == node {
		h.led = ""
	}
	h.Mu.Unlock()
	return h.memberCluster.Restart(ctx, node)
}

// eventOperator is the operator's connection to a haunted electorate.
type eventOperator struct {
	*eventCluster
	reached []cluster.Node
}

func (eventOperator) Close() {}

func (h eventOperator) Status(ctx context.Context, node string) (api.Status, error) {
	s, err := h.memberCluster.Status(ctx, node)
	if node == h.lead() {
		s.Role = raft.Leader.String()
	}
	return s, err
}

// Change makes the leader report each phase to its failpoints. A leader that dies, freezes or is partitioned meanwhile
// does not respond, and the other nodes complete its change only if it had reached the second phase.
func (h eventOperator) Change(ctx context.Context, node string,
	changes ...confchange.Change) (api.ChangeAnswer, error) {
	lost := client.Failed(node, true, context.DeadlineExceeded)
	leader := h.lead()
	h.Mu.Lock()
	was, index, points := h.config, h.index+1, h.points[leader]
	h.Mu.Unlock()
	alone := !slices.ContainsFunc(h.reached, func(n cluster.Node) bool { return n.ID != node && n.ClientURL != "" })
	if alone && leader != node {
		// The node is partitioned, so no other node learns of the configuration that it appends.
		if t, err := h.at(node); err == nil {
			next, _ := confchange.Enter(was, changes)
			t.Tell(actionlog.Action{Kind: actionlog.Configuration, Term: uint64(time.Now().UnixMilli()), Index: index,
				State: actionlog.Appended, Configuration: &next})
		}
		return api.ChangeAnswer{}, lost
	}
	if leader == "" {
		return api.ChangeAnswer{}, lost
	}
	next, err := confchange.Enter(was, changes)
	if err == nil && len(next.Promote) > 0 {
		next, err = confchange.Enter(next, changesOf(confchange.Promote, string(next.Promote[0])))
	}
	if err == nil && next.Joint() {
		left := confchange.Leave(next)
		for _, a := range []actionlog.Action{
			{Kind: actionlog.Role, Term: index, Role: raft.Leader.String()}, // lead's own report may race with this
			{Kind: actionlog.Configuration, Term: index, Index: index, State: actionlog.Appended, Configuration: &next},
			{Kind: actionlog.Receive, Message: &actionlog.Message{Type: "append-reply", Term: index, Index: index}},
			{Kind: actionlog.Configuration, Term: index, Index: index + 1, State: actionlog.Appended, Configuration: &left},
		} {
			points.Tell(a)
			if h.lead() != leader {
				if a.Kind == actionlog.Receive {
					h.Mu.Lock()
					defer h.Mu.Unlock()
					_ = h.enter(changes)
				}
				return api.ChangeAnswer{}, lost
			}
		}
	}
	return h.memberCluster.Change(ctx, leader, changes...)
}

func (h eventOperator) Transfer(_ context.Context, _, to string) (api.LeadershipAnswer, error) {
	t, err := h.at(to)
	if err == nil {
		t.Tell(actionlog.Action{Kind: actionlog.Role, Term: 8, Role: raft.Follower.String()})
		t.Tell(actionlog.Action{Kind: actionlog.Role, Term: 9, Role: raft.Leader.String()})
	}
	return api.LeadershipAnswer{}, err
}

func (h eventOperator) TakeSnapshot(_ context.Context, node string) (api.SnapshotAnswer, error) {
	t, err := h.at(node)
	if err == nil {
		t.Tell(actionlog.Action{Kind: actionlog.Capture, Term: 9, Index: 5})
	}
	return api.SnapshotAnswer{}, err
}

// writes makes the leader fsync repeatedly until the test ends.
func (h *eventCluster) writes(ctx context.Context) {
	for nemesis.Pause(ctx, 10*time.Millisecond) {
		if t, err := h.at("n1"); err == nil {
			t.BeforeSync()
		}
	}
}

func parsed(t *testing.T, name string) nemesis.Fault {
	faults, err := catalogue.Parse(name)
	require.NoError(t, err)
	require.Len(t, faults, 1)
	return faults[0]
}

// Catches a fault that hits a node other than the one at the event, a wrong report of the event, and a failpoint, node
// or member that is left behind.
func TestFaultsHappenAtEvents(t *testing.T) {
	for _, trigger := range nemesis.Triggers() {
		for _, what := range []string{"kill-leader", "pause-leader", "isolate-leader", "split", "flapping", "crash-bridge"} {
			for seed := range uint64(3) {
				name := what + "@" + string(trigger.Event)
				t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						h := newEventCluster(t, 5)
						ctx, cancel := context.WithCancel(t.Context())
						defer time.Sleep(longestHold) // lets the holds of killed nodes expire
						defer cancel()
						go h.writes(ctx)
						fault := parsed(t, name)
						require.Equal(t, name, fault.Name)
						require.NoError(t, fault.Check(h))
						in, out := fault.Install(t.Context(), h, leaders{"n1"}, random(seed))
						require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
						require.Equal(t, trigger.Event, out.Sprung.Event)
						require.Positive(t, out.Sprung.Left)
						require.Equal(t, trigger.Event != becameLeader, out.Sprung.Node == "n1")
						if strings.HasSuffix(what, "-leader") {
							require.Equal(t, []string{out.Sprung.Node}, out.Targets)
						}
						if strings.HasPrefix(string(trigger.Event), "joint") {
							require.Equal(t, trigger.Event != jointLeft, len(out.Sprung.Configuration.Outgoing) > 0)
						}
						healed := in.Heal(t.Context())
						require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
						h.requireAsBefore(t, 5)
						for _, points := range h.points {
							r, _ := points.Report()
							require.False(t, r.Holding)
							require.Zero(t, r.Point)
						}
						require.Equal(t, nemesis.ResultHealed, in.Heal(t.Context()).Result, "healing twice")
					})
				})
			}
		}
	}
}

// Catches a fault that counts as injected during an event although no node was held there, or not for long enough, and
// one that counts as proven only because the cluster said so.
func TestIneffectiveFaultsAtEventsAreDetected(t *testing.T) {
	for _, c := range []struct {
		name, fault string
		plant       func(h *eventCluster)
		install     nemesis.Result
		why         string
		heal        nemesis.Result // if there is something to heal
	}{
		{"nobody is told", "kill-leader@joint-entered", func(h *eventCluster) { h.deaf = true }, nemesis.ResultSkipped,
			"triggered the event, but it did not occur", ""},
		{"nobody is held", "kill-leader@joint-entered", func(h *eventCluster) { h.limp = true }, nemesis.ResultSkipped,
			"triggered the event, but it did not occur", ""},
		{"at another event", "kill-leader@joint-entered", func(h *eventCluster) { h.astray = true }, nemesis.ResultSkipped,
			"triggered the event, but it did not occur", ""},
		{"no order", "kill-leader@joint-entered", func(h *eventCluster) { h.executor = []string{"refused"}; h.deaf = true },
			nemesis.ResultSkipped, "triggered the event, but it did not occur", ""},
		{"nobody writes", "kill-leader@fsync=7", func(*eventCluster) {}, nemesis.ResultSkipped, "no node reached the event", ""},
		{"too slow a kill", "kill-leader@joint-left", func(h *eventCluster) { h.slow = longestHold }, nemesis.ResultIndeterminate,
			"resumed from joint-left", nemesis.ResultHealed},
		{"no kill", "kill-leader@joint-left", func(h *eventCluster) { h.Pretends = []string{"kill"} },
			nemesis.ResultIndeterminate,
			"should be dead", nemesis.ResultNotHealed},
		{"no cut", "isolate-leader@leader", func(h *eventCluster) { h.Pretends = []string{"cut"} },
			nemesis.ResultIndeterminate,
			"should be blocked", nemesis.ResultHealed},
		{"no pause", "pause-leader@snapshot-start", func(h *eventCluster) { h.Pretends = []string{"pause"} },
			nemesis.ResultIndeterminate,
			"should be paused", nemesis.ResultHealed},
		{"no restart", "kill-leader@snapshot-start", func(h *eventCluster) { h.Pretends = []string{"restart"} },
			nemesis.ResultInstalled, "", nemesis.ResultNotHealed},
		{"no restoring", "isolate-leader@joint-acknowledged", func(h *eventCluster) { h.Pretends = []string{"restore"} },
			nemesis.ResultInstalled, "", nemesis.ResultNotHealed},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newEventCluster(t, 5)
				c.plant(h)
				in, out := parsed(t, c.fault).Install(t.Context(), h, leaders{"n1"}, random(1))
				require.Equal(t, c.install, out.Result, out.Reason)
				require.Contains(t, out.Reason, c.why)
				if c.install == nemesis.ResultSkipped {
					require.Nil(t, in)
					h.requireAsBefore(t, 5)
					return
				}
				healed := in.Heal(t.Context())
				require.Equal(t, c.heal, healed.Result, healed.Reason)
				<-in.(*eventFault).caused // an admin command may still be waiting for its outcome
			})
		})
	}
}

// Catches a violation that is lost because the fault is skipped.
func TestADroppedAdditionIsRecordedAlthoughItsEventNeverComes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newEventCluster(t, 5, "lies")
		h.deaf = true
		_, out := parsed(t, "kill-leader@joint-entered").Install(t.Context(), h, leaders{"n1"}, random(1))
		require.Equal(t, nemesis.ResultSkipped, out.Result)
		require.ErrorContains(t, out.Membership.Check(), "membership is not linearizable")
	})
}

// Catches an event-triggered fault that acts on a resource that another fault has claimed.
func TestFaultAtAnEventRespectsClaims(t *testing.T) {
	for _, trigger := range nemesis.Triggers() {
		for _, what := range []string{"kill-leader", "isolate-leader"} {
			synctest.Test(t, func(t *testing.T) {
				h := newEventCluster(t, 5)
				ctx, cancel := context.WithCancel(t.Context())
				defer time.Sleep(longestHold) // lets the holds of killed nodes expire
				defer cancel()
				go h.writes(ctx)
				view := &refusing{asking: asking{leaders{"n1"}, memberOperator{h.memberCluster}}}
				in, out := parsed(t, what+"@"+string(trigger.Event)).Install(t.Context(), h, view, random(1))
				require.Nil(t, in)
				require.Equal(t, nemesis.ResultSkipped, out.Result)
				require.Equal(t, "it is taken", out.Reason)
				require.Zero(t, h.orders)
				h.requireAsBefore(t, 5)
			})
		}
	}
}

// Catches an event-triggered fault that is accepted where it cannot happen, or that is parsed differently from how it
// is written.
func TestFaultsAtEventsAreChosen(t *testing.T) {
	for list, want := range map[string]string{
		"kill-leader@fsync=100:3":                                  "kill-leader@fsync=100:3",
		"kill-leader@leader=1":                                     "kill-leader@leader",
		"split@leader,kill-leader,split:2":                         "kill-leader,split:2,split@leader",
		"all,-network,-membership,-process,one-way@snapshot-start": "half-open",
	} {
		faults, err := catalogue.Parse(list)
		require.NoError(t, err, list)
		if want == "half-open" {
			require.Equal(t, "one-way@snapshot-start", faults[len(faults)-1].Name)
			continue
		}
		require.Equal(t, want, spelled(faults), list)
		require.True(t, faults[len(faults)-1].Failpoints)
	}
	for list, problem := range map[string]string{
		"kill-leader@noon":          "there is no such event; use one of leader, joint-entered",
		"loss@leader":               "only faults that take effect immediately",
		"shrink@joint-entered":      "only faults that take effect immediately",
		"kill-laeder@leader":        `there is no fault "kill-laeder"; did you mean "kill-leader"?`,
		"kill@leader":               "only faults that take effect immediately",
		"kill-leader@fsync=0":       "is not a number from 1 to 100000",
		"kill-leader@leader=2":      "only fsync takes a number above 1",
		"kill-leader@leader@leader": "there is no such event",
	} {
		_, err := catalogue.Parse(list)
		require.ErrorContains(t, err, problem, list)
	}
	fault := parsed(t, "kill-leader@joint-left")
	require.ErrorContains(t, fault.Check(newFake(5)), "needs nodes with failpoints")
}

// act calls Act the given number of times.
func act(t *testing.T, in nemesis.Installed, times int) {
	for range times {
		r := in.(nemesis.Periodic)
		if d := r.Rest(); d >= 0 {
			time.Sleep(d)
			r.Act(t.Context())
		}
	}
}

// Catches events that are counted although they did not happen, joint changes in which no leader is
// hit, and anything that is left behind.
func TestAdminCommandsConflict(t *testing.T) {
	deposed := 0
	defer func() { require.Positive(t, deposed) }()
	for seed := range uint64(10) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newEventCluster(t, 5)
				fault := parsed(t, "joint-reconfig")
				require.NoError(t, fault.Check(h))
				in, out := fault.Install(t.Context(), h, leaders{"n1"}, random(seed))
				require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
				require.Len(t, out.Targets, 3)
				act(t, in, 63) // nine cycles of all leader faults, because all commands of a turn may be refused
				healed := in.Heal(t.Context())
				require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
				require.Empty(t, healed.Reason)
				h.requireAsBefore(t, 5)
				j := healed.Joint
				require.GreaterOrEqual(t, len(healed.Parts), j.Killed+j.Cut+j.Paused+j.Deposed)
				requireProven(t, fault.Name, out, healed)
				require.GreaterOrEqual(t, healed.Membership.Stats().OK, j.Done)
				require.Equal(t, j.Orders, j.Done+j.Refused+j.Uncertain)
				require.Greater(t, j.Done, 5)
				require.Positive(t, j.Refused)
				require.Positive(t, j.Uncertain)
				require.Greater(t, j.Killed, 2)
				require.Greater(t, j.Cut, 2)
				require.Positive(t, j.Paused)
				deposed += j.Deposed
				require.Equal(t, j.Killed+j.Cut+j.Paused, j.AtEntered+j.AtAcknowledged+j.AtLeft)
				require.GreaterOrEqual(t, j.Entered, j.Killed+j.Cut+j.Paused)
				require.GreaterOrEqual(t, j.Entered, j.Committed)
				require.Zero(t, j.Late)
				require.Zero(t, j.Witnessed, "these nodes never say that a configuration is joint")
				require.Equal(t, *j, *in.Heal(t.Context()).Joint, "healing twice counts nothing")
			})
		})
	}
}

// Catches a kill that is counted although it did not happen or came too late, and a membership that no admin command
// explains.
func TestWrongMembershipResponsesAreDetected(t *testing.T) {
	for _, c := range []struct {
		name  string
		plant func(h *eventCluster)
		heal  nemesis.Result
		why   string
		holds func(j *nemesis.JointChanges) bool
	}{
		{"orders are acknowledged and not done",
			func(h *eventCluster) { h.memberCluster.executor = slices.Repeat([]string{"lies"}, 24) }, "", "cannot produce", nil},
		{"members that nobody ordered", func(h *eventCluster) {
			h.Mu.Lock()
			defer h.Mu.Unlock()
			_ = h.enter(changesOf(confchange.Demote, string(h.config.Voters[len(h.config.Voters)-1])))
		}, nemesis.ResultHealed, "cannot produce", nil},
		{"no kill", func(h *eventCluster) { h.Pretends = []string{"kill"} },
			nemesis.ResultNotHealed, "it was never killed", nil},
		{"no cut", func(h *eventCluster) { h.Pretends = []string{"cut"} }, nemesis.ResultHealed, "should be blocked",
			func(j *nemesis.JointChanges) bool { return j.Cut+j.Deposed == 0 }},
		{"no pause", func(h *eventCluster) { h.Pretends = []string{"pause"} }, nemesis.ResultHealed, "",
			func(j *nemesis.JointChanges) bool { return j.Paused == 0 && j.Late > 0 }},
		{"too slow a kill", func(h *eventCluster) { h.slow = longestHold }, nemesis.ResultHealed, "",
			func(j *nemesis.JointChanges) bool { return j.Killed == 0 && j.Late > 0 }},
		{"nobody is held", func(h *eventCluster) { h.limp = true }, nemesis.ResultHealed, "",
			func(j *nemesis.JointChanges) bool { return j.Killed+j.Cut+j.Paused == 0 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newEventCluster(t, 5)
				in, out := jointReconfig.Install(t.Context(), h, leaders{"n1"}, random(1))
				require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
				c.plant(h)
				act(t, in, 40) // enough for each leader fault to occur, even if some turns are refused
				healed := in.Heal(t.Context())
				if c.heal != "" {
					require.Equal(t, c.heal, healed.Result, healed.Reason)
				}
				require.Contains(t, healed.Reason+healed.Breach, c.why)
				require.Equal(t, c.why == "cannot produce", healed.Breach != "", healed.Breach)
				if c.holds != nil {
					require.True(t, c.holds(healed.Joint), "%+v", healed.Joint)
				}
			})
		})
	}
}

// Catches a membership that counts as explained by the admin commands but is not, and the reverse.
func TestLineage(t *testing.T) {
	voters := func(names ...raft.NodeID) raft.Configuration { return raft.Configuration{Voters: names} }
	add := func(n raft.NodeID) []confchange.Change { return []confchange.Change{{Op: confchange.Add, Node: n}} }
	remove := func(n string) []confchange.Change { return changesOf(confchange.Remove, n) }
	demote := func(n string) []confchange.Change { return changesOf(confchange.Demote, n) }
	type all = [][]confchange.Change
	three := voters("n1", "n2", "n3")
	for _, c := range []struct {
		name          string
		to            raft.Configuration
		done, perhaps all
		want          bool
	}{
		{"nothing", three, nil, nil, true},
		{"nothing, and it changed", voters("n1", "n2"), nil, nil, false},
		{"done", voters("n1", "n2"), all{remove("n3")}, nil, true},
		{"done and lost", three, all{remove("n3")}, nil, false},
		{"it may have been", voters("n1", "n2"), nil, all{remove("n3")}, true},
		{"or not", three, nil, all{remove("n3")}, true},
		{"the other way round", three, all{remove("n4"), add("n4")}, nil, true},
		{"done in any order", voters("n1", "n2", "n4"), all{remove("n3"), add("n4")}, nil, true},
		{"done and undone by what may have been", three, all{add("n4")}, all{remove("n4")}, true},
		{"taken away before it was promoted", three, all{add("n4"), remove("n4")}, nil, true},
		{"a learner", raft.Configuration{Voters: []raft.NodeID{"n1", "n2"}, Learners: []raft.NodeID{"n3"}},
			all{demote("n3")}, nil, true},
		{"a learner that should be none", raft.Configuration{Voters: []raft.NodeID{"n1", "n2"},
			Learners: []raft.NodeID{"n3"}}, all{remove("n3")}, nil, false},
		{"one of two", voters("n1", "n2"), all{remove("n3")}, all{remove("n2")}, true},
		{"another than that", voters("n2", "n3"), nil, all{remove("n3"), remove("n2")}, false},
	} {
		require.Equal(t, c.want, reachable(three, c.to, c.done, c.perhaps), c.name)
	}
}
