//go:build unix

package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/raftnode/failpoint"
	"coup/raftnode/raft"
)

// compacting retains so few log entries that the log is truncated constantly.
var compacting = []string{"--snapshot-every", "100", "--snapshot-keep", "10"}

// quick also shortens elections. A test with these flags must allow for an election at any time.
var quick = slices.Concat([]string{"--tick", "25ms"}, compacting)

// joining starts node i with --join and the nodes in of as its peers, and waits until it can be added.
func (c *testCluster) joining(t *testing.T, i int, of []int, arguments ...string) *node {
	n := c.prepare(t, i, slices.Concat([]string{"--peers", c.places(of...), "--join"}, c.timing, compacting,
		arguments)...)
	n.start(t)
	c.awaitStanding(t, n.id, api.PhaseOutside, "to be added")
	return n
}

// awaitStanding waits until a node reports the given phase and reason for waiting.
func (c *testCluster) awaitStanding(t *testing.T, id string, phase api.Phase, waiting string) {
	t.Helper()
	var last api.Status
	defer func() {
		if t.Failed() {
			t.Logf("%s says %+v", id, last.Standing)
		}
	}()
	eventually(t, func() bool {
		s, err := c.client.Status(t.Context(), id)
		last = s
		return err == nil && s.Phase == phase && strings.Contains(s.Waiting, waiting) && (waiting != "" || s.Waiting == "")
	})
}

// raftnode runs an admin command against a node and returns the command's output and exit code.
func (c *testCluster) raftnode(t *testing.T, at string, line ...string) (stdout, stderr string, code int) {
	var out, problem bytes.Buffer
	p := exec.Command(os.Args[0], append(line, "--at", c.nodes[at].host, "--timeout", "60s")...)
	p.Env = append(os.Environ(), asNode+"=1")
	p.Stdout, p.Stderr = &out, &problem
	err := p.Run()
	var exit *exec.ExitError
	require.True(t, err == nil || errors.As(err, &exit), err)
	return out.String(), problem.String(), p.ProcessState.ExitCode()
}

// done runs an admin command that must succeed.
func (c *testCluster) done(t *testing.T, at string, line ...string) string {
	t.Helper()
	stdout, stderr, code := c.raftnode(t, at, line...)
	require.Zero(t, code, stderr)
	return stdout
}

// refused runs an admin command that must fail with a one-line error.
func (c *testCluster) refused(t *testing.T, at string, line ...string) string {
	t.Helper()
	stdout, stderr, code := c.raftnode(t, at, line...)
	require.Equal(t, exitFailure, code, stdout+stderr)
	require.Equal(t, 1, strings.Count(stderr, "\n"), stderr)
	return stderr
}

// voters waits until the leader reports exactly these voters and no other members.
func (c *testCluster) voters(t *testing.T, at string, want ...raft.NodeID) {
	t.Helper()
	eventually(t, func() bool {
		got, err := c.client.Members(t.Context(), at)
		return err == nil && got.Committed && slices.Equal(got.Voters, want) && slices.Equal(got.Members(), want)
	})
}

// A load is a set of writers that run until they are stopped. Each writes its own register through any live node.
type load struct {
	stop   context.CancelFunc
	done   sync.WaitGroup
	wrote  []int // by writer: the last number that was acknowledged
	failed []error
}

func (c *testCluster) underLoad(t *testing.T, nodes ...string) *load {
	ctx, cancel := context.WithCancel(context.Background())
	l := &load{stop: cancel, wrote: make([]int, 2), failed: make([]error, 2)}
	t.Cleanup(func() { cancel(); l.done.Wait() })
	for w := range l.wrote {
		l.done.Go(func() {
			for i := 1; ctx.Err() == nil; i++ {
				_, err := c.client.Write(ctx, nodes[i%len(nodes)], fmt.Sprint("load-", w), fmt.Sprint(i))
				if err == nil {
					l.wrote[w] = i
				}
				time.Sleep(10 * time.Millisecond) // leave CPU time for the nodes
			}
		})
	}
	return l
}

// ends stops the writers and checks that each register holds the last acknowledged value or a later one.
func (l *load) ends(t *testing.T, c *testCluster, at string) {
	l.stop()
	l.done.Wait()
	for w, wrote := range l.wrote {
		require.Positive(t, wrote, "the writer came to nothing")
		var read client.Result
		eventually(t, func() bool { // the leader may have just changed
			var err error
			read, err = c.client.Read(t.Context(), at, fmt.Sprint("load-", w))
			return err == nil
		})
		var value int
		_, err := fmt.Sscan(read.Value, &value)
		require.NoError(t, err)
		require.GreaterOrEqual(t, value, wrote)
	}
}

// The cluster grows from one node to three and five, then shrinks to three, while clients write. No write is lost,
// several changes are applied in one step, the leader removes itself, and removed nodes learn of their removal.
func TestClusterGrowsAndShrinksUnderLoad(t *testing.T) {
	t.Parallel()
	c, _ := steadyCluster(t, 1, compacting...)
	load := c.underLoad(t, "n1", "n2", "n3")
	c.joining(t, 2, []int{1})
	c.joining(t, 3, []int{2}) // its only peer is not a member yet, so it finds the leader by gossip
	out := c.done(t, "n1", "add", c.place(2), "n3", "--wait", "30s")
	require.Contains(t, out, "n2 is a voter\nn3 is a voter\n")
	c.voters(t, "n3", "n1", "n2", "n3")

	c.joining(t, 4, []int{1, 2, 3})
	c.joining(t, 5, []int{1, 2, 3})
	c.done(t, "n2", "change", "--add", c.place(4), "--add", c.place(5), "--wait", "30s")
	c.voters(t, "n5", "n1", "n2", "n3", "n4", "n5")
	var config api.Configuration
	require.NoError(t, json.Unmarshal([]byte(c.done(t, "n4", "config")), &config))
	require.Equal(t, c.network+".4:4200/4100/4300", config.Addresses["n4"])
	require.Equal(t, c.network+".1:4200/4100/4300", config.Addresses["n1"])
	require.NotContains(t, config.Addresses, raft.NodeID("n3"), "gossip found it")
	list := c.done(t, "n3", "members")
	require.Regexp(t, `(?m)^n1 +voter +127\.\S+ +\d+ +\d+ +\w+$`, list)
	require.Contains(t, list, "committed; ")

	leader := c.leader(t, "")
	other := map[bool]string{true: "n5", false: "n4"}[leader == "n4"]
	stays := map[bool]string{true: "n1", false: "n2"}[leader != "n1"]
	require.Contains(t, c.done(t, stays, "remove", leader, other), other+" is no longer a member\n")
	next := c.leader(t, leader)
	require.NotEqual(t, other, next)
	c.awaitStanding(t, leader, api.PhaseRemoved, "was removed from the cluster")
	c.nodes[other].breakPart(t, "clock", failpoint.ClockFaults{Jump: time.Minute}) // it then misses the leader
	c.awaitStanding(t, other, api.PhaseRemoved, "add it again")
	eventually(t, func() bool {
		return strings.Contains(c.nodes[other].log(t), "this node was removed from the cluster")
	})
	load.ends(t, c, next)
	st, err := c.client.Status(t.Context(), next)
	require.NoError(t, err)
	require.Len(t, st.Configuration.Voters, 3)
	require.Greater(t, st.First, uint64(1), "the log is truncated behind snapshots")

	// A removed node that is added again resumes from its own disk.
	c.done(t, next, "add", other, "--wait", "30s")
	c.awaitStanding(t, other, api.PhaseMember, "")
	c.handOver(t, next, other)
}

// Every refusal gives the reason and states that nothing was changed.
func TestOrdersThatCannotBe(t *testing.T) {
	t.Parallel()
	c, leader := steadyCluster(t, 3, "--promotion-lag", "1")
	require.Contains(t, c.refused(t, "n1", "add", "n2"),
		"change_refused: confchange: add n2 refused: it is already a member")
	require.Contains(t, c.refused(t, "n1", "remove", "n1", "n2", "n3"), "no voter would be left")
	require.Contains(t, c.refused(t, "n1", "change", "--remove", "n1", "--promote", "n7"),
		"promote n7 refused: it is not a learner")
	require.Contains(t, c.refused(t, "n1", "transfer", "n7"), "transfer_refused")
	require.Contains(t, c.refused(t, "n1", "transfer", leader), "it is already the leader")
	c.done(t, "n2", "add", "n8", "--learner")
	require.Contains(t, c.refused(t, "n3", "promote", "n8"), "lagging: raft: n8 lags by")
	c.done(t, "n2", "remove", "n8")
	c.voters(t, "n1", "n1", "n2", "n3")

	other := map[bool]string{true: "n1", false: "n2"}[leader != "n1"]
	c.done(t, leader, "demote", other)
	c.leaderSays(t, leader, func(s api.Status) bool {
		p := s.Progress[raft.NodeID(other)]
		return p.Match == s.LastIndex && p.State == "replicate"
	})
	c.done(t, leader, "promote", other)
	c.write(t, leader, "k", "v")
	// Once all members are known to support the latest feature level, the leader records that in the log. After that
	// entry, nothing is applied between the two snapshots.
	c.leaderSays(t, leader, func(s api.Status) bool { return s.Level == s.LatestLevel })
	c.done(t, leader, "snapshot")
	require.Contains(t, c.refused(t, leader, "snapshot"), "snapshot_current")
	require.Contains(t, c.done(t, other, "step-down"), leader+" is no longer the leader")
	c.elect(t, other)
}

// changed runs a membership change until it succeeds and returns its output. On a busy machine, the change may be
// refused because members seem unresponsive, or the leader may be deposed before it responds. In the latter case the
// next leader refuses the retry with the text in again, and the output is empty.
func (c *testCluster) changed(t *testing.T, at, again string, line ...string) string {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; {
		stdout, stderr, code := c.raftnode(t, at, line...)
		if code == 0 || strings.Contains(stderr, again) {
			return stdout
		}
		require.True(t, time.Now().Before(deadline), stderr)
	}
}

// handOver transfers leadership to a node. It retries, because on a busy machine a transfer may exceed the election
// timeout and be abandoned.
func (c *testCluster) handOver(t *testing.T, at, to string) {
	t.Helper()
	eventually(t, func() bool {
		_, _, code := c.raftnode(t, at, "transfer", to)
		return code == 0 || c.leads(t, "") == to
	})
}

// leaderSays waits until the node reports that it is the leader and its status satisfies so.
func (c *testCluster) leaderSays(t *testing.T, leader string, so func(api.Status) bool) {
	t.Helper()
	eventually(t, func() bool {
		s, err := c.client.Status(t.Context(), leader)
		return err == nil && s.Role == "leader" && so(s)
	})
}

// Catches a snapshot command that reports failure although the snapshot is taken, because it outlasts the request
// timeout or the node was busy. Also catches admin commands that try only the first of several nodes.
func TestOrdersOutlastTheNodesPatience(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, withFailpoints, "--request-timeout", "200ms")
	n := c.nodes[c.leader(t, "")]
	c.write(t, n.id, "k", "v")
	n.syncTakes(t, 300*time.Millisecond)
	c.underLoad(t, n.id) // keeps the node busy nearly all the time
	nobody := c.network + ".77"
	run := func(line ...string) (said string, code int) {
		var out bytes.Buffer
		p := exec.Command(os.Args[0], append(line, "--at", nobody+","+n.host, "--timeout", "5m")...)
		p.Env = append(os.Environ(), asNode+"=1")
		p.Stdout, p.Stderr = &out, &out
		p.Run()
		return out.String(), p.ProcessState.ExitCode()
	}
	for _, order := range []struct{ line, want string }{{"snapshot", "n1 has a snapshot up to entry"},
		{"status", `"id": "n1"`}} {
		said, code := run(order.line)
		require.Zero(t, code, said)
		require.Contains(t, said, order.want)
	}
	said, code := run("add", "n2", "--learner", "--wait", "10s")
	require.Equal(t, exitUsage, code)
	require.Contains(t, said, "--wait: applies only when voters are added")
}

// Catches commands that keep retrying a removed but still running node because it is listed first in --at.
func TestOrdersLeaveANodeThatKnowsNoLeader(t *testing.T) {
	o := &operator{names: []string{"removed", "member"}}
	give := func(_ context.Context, node string) (string, error) {
		if node == "removed" {
			return "", &client.Error{Type: api.NotLeader, Definite: true, Node: node}
		}
		return "done", nil
	}
	answer, node, err := first(t.Context(), o, give)
	require.NoError(t, err)
	require.Equal(t, []string{"done", "member"}, []string{answer, node})
	o.names = o.names[:1]
	_, _, err = first(t.Context(), o, give)
	require.ErrorContains(t, err, "not_leader")
}

// Catches a command that only SIGKILL can stop while it waits for new nodes to become voters.
func TestWaitingForVotersCanBeInterrupted(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, quick...)
	root := newRoot()
	root.SetArgs([]string{"add", "n2", "--wait", "10m", "--at", c.nodes[c.leader(t, "")].host})
	out, in := io.Pipe()
	root.SetOut(in)
	ctx, interrupt := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- root.ExecuteContext(ctx) }()
	line, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err)
	require.Contains(t, line, "n2 is a learner")
	interrupt()
	eventually(t, func() bool { return len(ended) == 1 })
	require.Error(t, <-ended)
}

// A change that waits for a quorum is in flight. A second change is refused with an error that names the first, and the
// first one's caller is told that its outcome is unknown.
func TestChangeInFlightIsTold(t *testing.T) {
	t.Parallel()
	c, leader := steadyCluster(t, 3, "--request-timeout", "2s")
	for id, n := range c.nodes {
		if id != leader {
			n.kill() // the leader notices after twenty seconds
		}
	}
	_, stderr, code := c.raftnode(t, leader, "demote", leader, "--force")
	require.Equal(t, exitUnknown, code, stderr)
	require.Contains(t, stderr, "effect unknown")
	require.Contains(t, c.refused(t, leader, "remove", leader),
		"change_in_flight: raft: a membership change is in flight: the configuration of entry")
}

// A member loses its disk and restarts with its usual flags. It must not vote, because it may have voted already and
// may have acknowledged entries that it no longer has. It reports the steps to recover, and those steps work.
func TestWipedNodeIsReplacedUnderItsOldName(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, quick...)
	leader := c.followed(t)
	load := c.underLoad(t, "n1", "n2", "n3")
	n := c.nodes[map[bool]string{true: "n1", false: "n2"}[leader != "n1"]]
	n.kill()
	require.NoError(t, os.RemoveAll(n.data))
	n.start(t)
	c.awaitStanding(t, n.id, api.PhaseJoining,
		n.id+" to be removed: the cluster has a member with that name, but this disk is empty")
	require.Contains(t, n.log(t), "joins as a new member")
	_, err := c.client.Read(t.Context(), n.id, "k")
	var refused *client.Error
	require.ErrorAs(t, err, &refused)
	require.Equal(t, api.NotReady, refused.Type)
	require.True(t, refused.Definite)

	// The wiped node and one other node are a majority, but must not elect a leader, because one has lost its state.
	leader = c.leader(t, n.id) // there may have been an election meanwhile
	third := map[string]string{"n1": "n2", "n2": "n1"}[n.id]
	if third == leader {
		third = "n3"
	}
	c.nodes[leader].kill()
	require.Never(t, func() bool {
		st, err := c.client.Status(context.Background(), third)
		return err == nil && st.Role == "leader"
	}, 2*time.Second, 50*time.Millisecond)
	c.nodes[leader].start(t)
	leader = c.leader(t, n.id)

	c.changed(t, leader, "it is not a member", "remove", n.id)
	c.awaitStanding(t, n.id, api.PhaseOutside, n.id+" to be added")
	n.kill() // the permission to start is persisted
	n.start(t)
	c.awaitStanding(t, n.id, api.PhaseOutside, n.id+" to be added")
	c.changed(t, leader, "it is already a member", "add", n.id+"="+n.host, "--wait", "30s")
	c.awaitStanding(t, n.id, api.PhaseMember, "")
	c.handOver(t, leader, n.id)
	load.ends(t, c, n.id)
}

// A node with an empty data directory exits with a one-line error unless it has --bootstrap or --join. A directory that
// belongs to another node is left untouched.
func TestNodeMustBeToldHowToBegin(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	n := c.prepare(t, 1, "--peers", c.places(1, 2))
	n.start(t)
	require.Error(t, n.process.Wait())
	require.Equal(t, exitFailure, n.process.ProcessState.ExitCode())
	require.Contains(t, n.log(t),
		"the data directory is empty: use --bootstrap to create a new cluster, or --join to join one")
	other := c.prepare(t, 2, "--peers", c.places(1, 2), "--bootstrap")
	other.arguments = append(other.arguments, "--data", n.data)
	other.start(t)
	require.Error(t, other.process.Wait())
	require.Contains(t, other.log(t), "is the data directory of n1, but --id is n2")
}

// The initial members wait for each other and report which nodes are missing. A waiting node exits when interrupted.
func TestFirstMembersWaitForEachOther(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	for i := 1; i <= 3; i++ {
		c.prepare(t, i, append([]string{"--peers", c.places(1, 2, 3), "--bootstrap"}, quick...)...)
	}
	c.nodes["n1"].start(t)
	c.awaitStanding(t, "n1", api.PhaseBlank, "n2 does not respond; n3 does not respond")
	require.NoError(t, c.nodes["n1"].process.Process.Signal(os.Interrupt))
	require.NoError(t, c.nodes["n1"].process.Wait())
	c.nodes["n1"].start(t)
	c.nodes["n2"].start(t)
	c.awaitStanding(t, "n2", api.PhaseBlank, "n3 does not respond")
	c.nodes["n3"].start(t)
	c.leader(t, "")
	for id := range c.nodes {
		c.awaitStanding(t, id, api.PhaseMember, "")
	}
}

// A joining node receives a snapshot if the log no longer has the entries that it needs.
func TestJoinerBeginsWithASnapshot(t *testing.T) {
	t.Parallel()
	c, _ := steadyCluster(t, 1, append(compacting, "--snapshot-chunk-bytes", "1024")...)
	for i := range 300 {
		c.write(t, "n1", fmt.Sprint("k", i%50), strings.Repeat("v", 100))
	}
	eventually(t, func() bool {
		s, err := c.client.Status(t.Context(), "n1")
		return err == nil && s.First > 100
	})
	c.joining(t, 2, []int{1})
	c.done(t, "n1", "add", c.place(2), "--wait", "30s")
	eventually(t, func() bool {
		one, err1 := c.client.Status(t.Context(), "n1")
		two, err2 := c.client.Status(t.Context(), "n2")
		return err1 == nil && err2 == nil && two.Snapshot > 0 && two.First > 1 && one.Applied == two.Applied &&
			one.StateHash == two.StateHash
	})
	require.Contains(t, c.nodes["n2"].log(t), "snapshot installed")
}

// A read-only peer replicates from a follower, switches upstream when that follower dies, does not count toward the
// quorum, and serves reads.
func TestReadOnlyPeerFindsAnotherUpstream(t *testing.T) {
	t.Parallel()
	c, leader := steadyCluster(t, 3)
	c.timing = quick // a read-only peer starts no election, and leaves a silent upstream after that timeout
	reader := c.joining(t, 4, []int{1, 2, 3}, "--read-only", "--upstreams", "n1,n2")
	c.done(t, leader, "add", "n4="+reader.host, "--read-only")
	fed := func(value string) {
		t.Helper()
		eventually(t, func() bool {
			read, err := c.client.Stale(t.Context(), "n4", "k")
			return err == nil && read.Value == value && read.Node == "n4"
		})
	}
	c.write(t, leader, "k", "one")
	fed("one")
	c.awaitStanding(t, "n4", api.PhaseMember, "")
	upstream := func() string {
		s, err := c.client.Status(t.Context(), "n4")
		require.NoError(t, err)
		require.Empty(t, s.Vote)
		return string(s.Upstream)
	}
	var first string
	eventually(t, func() bool { first = upstream(); return first != leader })
	c.nodes[first].kill()
	c.write(t, leader, "k", "two")
	fed("two")
	require.NotEqual(t, first, upstream())
	require.Regexp(t, `(?m)^n4 +read-only `, c.done(t, leader, "members"))

	reader.kill() // it resumes from its own disk
	reader.start(t)
	c.nodes[first].start(t)
	c.write(t, leader, "k", "three")
	fed("three")
	c.done(t, leader, "remove", "n4")
	c.awaitStanding(t, "n4", api.PhaseRemoved, "was removed from the cluster")
}

// The first member of a cluster is removed and returns with an empty disk as a read-only peer. The snapshot that it
// receives lists it as the only voter. It must not become leader on that basis, or the others would follow it and lose
// acknowledged writes.
func TestVoterReturnsAsReadOnlyPeer(t *testing.T) {
	t.Parallel()
	c, _ := steadyCluster(t, 1, compacting...)
	c.joining(t, 2, []int{1})
	c.joining(t, 3, []int{1})
	c.done(t, "n1", "add", c.place(2), c.place(3), "--learner")
	for i := range 150 {
		c.write(t, "n1", "k", fmt.Sprint(i))
	}
	eventually(t, func() bool {
		two, err2 := c.client.Status(t.Context(), "n2")
		three, err3 := c.client.Status(t.Context(), "n3")
		return err2 == nil && err3 == nil && two.First > 1 && three.First > 1
	})
	c.changed(t, "n1", "it is not a learner", "promote", "n2", "n3")
	c.changed(t, "n2", "it is not a member", "remove", "n1")
	leader := c.leader(t, "n1")
	c.nodes["n1"].kill()
	c.write(t, leader, "k", "kept")

	reader := c.joining(t, 1, []int{2, 3}, "--read-only")
	c.done(t, leader, "add", "n1="+reader.host, "--read-only")
	eventually(t, func() bool {
		read, err := c.client.Stale(t.Context(), "n1", "k")
		return err == nil && read.Value == "kept"
	})
	require.Equal(t, "kept", c.read(t, leader, "k").Value)
}

// Every node is stopped and started again, one after the other, while clients write.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	c, _ := steadyCluster(t, 3, compacting...)
	load := c.underLoad(t, "n1", "n2", "n3")
	for _, id := range []string{"n1", "n2", "n3"} {
		n := c.nodes[id]
		require.NoError(t, n.process.Process.Signal(os.Interrupt))
		require.NoError(t, n.process.Wait())
		n.start(t)
		eventually(t, func() bool {
			own, err := c.client.Status(t.Context(), id)
			leader, err2 := c.client.Status(t.Context(), string(own.Leader))
			return err == nil && err2 == nil && own.Phase == api.PhaseMember && own.Applied+50 > leader.Commit
		})
	}
	load.ends(t, c, c.leader(t, ""))
}

// With a limit on the length of leadership, a leader either hands over, or exits with a dedicated code and is
// restarted. Either way, clients make progress.
func TestReignsEnd(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"step-down", "exit"} {
		t.Run(how, func(t *testing.T) {
			c := startCluster(t, 3, append(quick, "--max-leader-ticks", "40", "--at-max-leader-ticks", how)...)
			supervised := make(map[string]int) // how often each node exited on its own
			var supervisors sync.WaitGroup
			ctx, cancel := context.WithCancel(t.Context())
			var mu sync.Mutex
			for _, n := range c.nodes {
				supervisors.Go(func() {
					for {
						n.process.Wait()
						if ctx.Err() != nil {
							return
						}
						mu.Lock()
						if n.process.ProcessState.ExitCode() == exitLeadershipOver {
							supervised[n.id]++
						}
						mu.Unlock()
						n.start(t)
					}
				})
			}
			load := c.underLoad(t, "n1", "n2", "n3")
			terms := map[uint64]bool{}
			eventually(t, func() bool {
				for _, id := range []string{"n1", "n2", "n3"} {
					if s, err := c.client.Status(t.Context(), id); err == nil && s.Leader != "" {
						terms[s.Term] = true
					}
				}
				return len(terms) >= 4
			})
			mu.Lock()
			ended := len(supervised)
			mu.Unlock()
			require.Equal(t, how == "exit", ended > 0)
			load.ends(t, c, "n1")
			cancel()
			for _, n := range c.nodes {
				n.process.Process.Kill()
			}
			supervisors.Wait()
			for _, n := range c.nodes {
				n.process = nil
			}
		})
	}
}

// The stored configuration overrides the command line, and the difference is logged and reported.
func TestStoreWinsOverTheCommandLine(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, quick...)
	c.leader(t, "")
	n := c.nodes["n1"]
	n.kill()
	n.arguments = append(n.arguments, "--peers", c.places(1, 2, 3))
	n.start(t)
	c.leader(t, "")
	st, err := c.client.Status(t.Context(), "n1")
	require.NoError(t, err)
	require.Equal(t, []raft.NodeID{"n1"}, st.Configuration.Voters)
	require.Equal(t, []string{"--peers names n2, which is not a member", "--peers names n3, which is not a member"},
		st.Disagreements)
	require.Contains(t, n.log(t), "stored state overrides the command line")
}

// A node that restarts at another address is found by gossip, although the configuration still has its old address. The
// configuration is then corrected.
func TestNodeThatMovedIsFound(t *testing.T) {
	t.Parallel()
	c, leader := steadyCluster(t, 3, compacting...)
	n := c.nodes[map[bool]string{true: "n1", false: "n2"}[leader != "n1"]]
	n.kill()
	host := c.network + ".77"
	for i, a := range n.arguments {
		n.arguments[i] = strings.Replace(a, n.host+":", host+":", 1)
	}
	n.arguments = append(n.arguments, "--advertise", host)
	n.host = host
	require.NoError(t, c.client.Learn(n.id, "http://"+host+":4100"))
	n.start(t)
	c.write(t, leader, "k", "moved")
	eventually(t, func() bool {
		read, err := c.client.Stale(t.Context(), n.id, "k")
		return err == nil && read.Value == "moved"
	})
	st, err := c.client.Status(t.Context(), n.id)
	require.NoError(t, err)
	require.Contains(t, strings.Join(st.Disagreements, "\n"), "raftnode move "+n.id+"="+host)
	c.done(t, leader, "move", n.id+"="+host)
	eventually(t, func() bool {
		st, err := c.client.Status(t.Context(), n.id)
		return err == nil && !strings.Contains(strings.Join(st.Disagreements, "\n"), "raftnode move")
	})
}

// With keys configured, streams between nodes use mutual TLS and gossip is encrypted. A node without keys is ignored.
func TestClusterWithKeys(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	keys := newKeys(t)
	mine := keys.of(t, "somebody")
	somebody, err := parse("--id n9 --peers n1=h --advertise me --data d " + strings.Join(mine, " "))
	require.NoError(t, err)
	c.scheme = "https://"
	c.client, err = client.New(nil, client.Options{Timeout: 10 * time.Second, TLS: somebody.clientTLS})
	require.NoError(t, err)
	for i := 1; i <= 3; i++ {
		c.prepare(t, i, slices.Concat([]string{"--peers", c.places(1, 2, 3), "--bootstrap"}, quick,
			keys.of(t, fmt.Sprint("n", i)))...).start(t)
	}
	leader := c.leader(t, "")
	c.write(t, leader, "k", "v")
	c.joining(t, 4, []int{1}, keys.of(t, "n4")...)
	c.refused(t, leader, "add", "n4")
	const repeated = "it is already a member"
	c.changed(t, leader, repeated, slices.Concat([]string{"add", "n4", "--wait", "30s"}, mine[:6])...) // found by gossip
	for _, way := range []struct {
		scheme string
		heard  bool
	}{{"grpcs", true}, {"grpc", false}} {
		streams, err := client.New(map[string]string{"n4": way.scheme + "://" + c.nodes["n4"].host + ":4100"},
			client.Options{TLS: somebody.clientTLS, FollowURLs: true})
		require.NoError(t, err)
		defer streams.Close()
		read := func() bool {
			got, err := streams.Read(t.Context(), "n4", "k") // is forwarded to the leader
			return err == nil && got.Value == "v"
		}
		if way.heard {
			eventually(t, read)
		} else {
			require.False(t, read())
		}
	}

	c.scheme = "http://"
	stranger := c.joining(t, 5, []int{1, 2, 3, 4}) // it cannot follow a leader to HTTPS
	c.changed(t, leader, repeated, slices.Concat([]string{"add", "n5=" + stranger.host, "--learner"}, mine[:6])...)
	eventually(t, func() bool { // the leader may have changed
		return slices.ContainsFunc([]string{"n1", "n2", "n3", "n4"}, func(id string) bool {
			return strings.Contains(c.nodes[id].log(t), `"bus: link down","node":"`+id+`","peer":"n5"`)
		})
	})
	st, err := c.client.Status(t.Context(), "n5")
	require.NoError(t, err)
	require.Zero(t, st.LastIndex)
}

// residentMegabytes returns the resident set size of a node's process.
func (n *node) residentMegabytes(t *testing.T) int {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.process.Process.Pid))
	require.NoError(t, err)
	var kilobytes int
	for line := range strings.Lines(string(b)) {
		if rest, found := strings.CutPrefix(line, "VmRSS:"); found {
			_, err = fmt.Sscan(rest, &kilobytes)
			require.NoError(t, err)
		}
	}
	return kilobytes / 1024
}

// A stalled follower costs the leader no memory, even if it lags by far more than the leader may cache: the missing
// entries are on disk. Catches a peer queue or an in-memory log that grows as long as a follower is slow.
func TestFrozenFollowerCostsNoMemory(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat("/proc/self/status"); err != nil {
		t.Skip("needs /proc: ", err)
	}
	c, leader := steadyCluster(t, 3, compacting...)
	frozen := c.nodes[map[bool]string{true: "n1", false: "n2"}[leader != "n1"]]
	write := func(megabytes int) {
		value := strings.Repeat("v", 256<<10)
		for i := range 4 * megabytes {
			wrote := func() bool {
				_, err := c.client.Write(t.Context(), leader, fmt.Sprint("k", i%8), value)
				return err == nil
			}
			if !wrote() {
				eventually(t, wrote)
			}
		}
	}
	write(15)
	before := c.nodes[leader].residentMegabytes(t)
	require.NoError(t, frozen.process.Process.Signal(syscall.SIGSTOP))
	write(60)
	after := c.nodes[leader].residentMegabytes(t)
	t.Logf("the leader's memory: %d MiB before, %d MiB after 60 MiB of writes that a follower did not take", before, after)
	require.Less(t, after, before+40)
	require.NoError(t, frozen.process.Process.Signal(syscall.SIGCONT))
	eventually(t, func() bool {
		one, err1 := c.client.Status(t.Context(), leader)
		two, err2 := c.client.Status(t.Context(), frozen.id)
		return err1 == nil && err2 == nil && one.Applied == two.Applied && one.StateHash == two.StateHash
	})
	require.Less(t, frozen.residentMegabytes(t), before+40)
}
