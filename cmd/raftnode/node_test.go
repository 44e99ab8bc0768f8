//go:build unix

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/raftnode/failpoint"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
)

// asNode is the environment variable that makes the test binary behave as raftnode.
const asNode = "RAFTNODE_TEST_AS_NODE"

func TestMain(m *testing.M) {
	if os.Getenv(asNode) != "" {
		main()
	}
	_ = os.Unsetenv("GOGC") // make sets it, but the nodes must use as little memory as they do by default
	os.Exit(m.Run())
}

// A node is a raftnode process. Each has its own loopback address, so that all can use the default ports.
type node struct {
	id, host, data, logFile string
	arguments               []string
	process                 *exec.Cmd
}

func (n *node) start(t testing.TB) {
	log, err := os.OpenFile(n.logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	require.NoError(t, err)
	defer log.Close()
	n.process = exec.Command(os.Args[0], n.arguments...)
	n.process.Env = append(os.Environ(), asNode+"=1")
	n.process.Stderr = log
	require.NoError(t, n.process.Start())
}

// kill kills the process without warning, as a power loss would, and waits for it to exit.
func (n *node) kill() {
	if n.process != nil {
		n.process.Process.Kill()
		n.process.Wait()
		n.process = nil
	}
}

func (n *node) log(t testing.TB) string {
	b, err := os.ReadFile(n.logFile)
	require.NoError(t, err)
	return string(b)
}

type testCluster struct {
	network string // the first three bytes of its addresses
	nodes   map[string]*node
	client  *client.Client
	scheme  string   // the URL scheme that the client uses
	timing  []string // the flags that give a joining node the election timeout of the others
}

var clusters atomic.Int32

// newCluster returns a cluster without nodes.
func newCluster(t testing.TB) *testCluster {
	network := fmt.Sprintf("127.%d.%d", 64+os.Getpid()%128, clusters.Add(1))
	if l, err := net.Listen("tcp", network+".1:4100"); err != nil {
		t.Skipf("needs all of 127.0.0.0/8 on the loopback interface: %v", err)
	} else {
		l.Close()
	}
	t.TempDir() // called first so that the directory is removed after the cleanup below
	c := &testCluster{network: network, nodes: make(map[string]*node), scheme: "http://", timing: quick}
	var err error
	c.client, err = client.New(nil, client.Options{Timeout: 10 * time.Second})
	require.NoError(t, err)
	t.Cleanup(func() {
		c.client.Close()
		for _, n := range c.nodes {
			n.kill()
			if t.Failed() {
				t.Logf("log of %s:\n%s", n.id, n.log(t))
			}
		}
	})
	return c
}

// place returns the address of node i as an element of --peers.
func (c *testCluster) place(i int) string { return fmt.Sprintf("n%d=%s.%d", i, c.network, i) }

func (c *testCluster) places(of ...int) string {
	var all []string
	for _, i := range of {
		all = append(all, c.place(i))
	}
	return strings.Join(all, ",")
}

// prepare creates node i with an empty disk but does not start it. The arguments are added to its address flags.
func (c *testCluster) prepare(t testing.TB, i int, arguments ...string) *node {
	return c.register(t, fmt.Sprintf("n%d", i), newNode(t, fmt.Sprintf("n%d", i), fmt.Sprintf("%s.%d", c.network, i),
		arguments...))
}

// newNode returns a node with an empty disk.
func newNode(t testing.TB, id, host string, arguments ...string) *node {
	n := &node{id: id, host: host, data: filepath.Join(t.TempDir(), "data"), logFile: filepath.Join(t.TempDir(), "log")}
	n.arguments = append([]string{
		"--id", id, "--data", n.data, "--log-format", "json", "--advertise", host,
		"--listen-http", host + ":4100", "--listen-bus", host + ":4200", "--listen-gossip", host + ":4300",
	}, arguments...)
	return n
}

// register adds a node to the test's client under name. The node is killed when the test ends.
func (c *testCluster) register(t testing.TB, name string, n *node) *node {
	require.NoError(t, c.client.Learn(name, c.scheme+n.host+":4100"))
	c.nodes[name] = n
	return n
}

// startCluster starts size nodes, named n1, n2 and so on, and passes the extra arguments to each.
func startCluster(t testing.TB, size int, arguments ...string) *testCluster {
	c := newCluster(t)
	var all []int
	for i := 1; i <= size; i++ {
		all = append(all, i)
	}
	for _, i := range all {
		c.prepare(t, i, append([]string{"--peers", c.places(all...), "--bootstrap"}, arguments...)...).start(t)
	}
	return c
}

// steady keeps the leader stable even on a busy machine: a follower starts an election only after 20 seconds of
// silence, or when the test calls elect.
var steady = []string{withFailpoints, "--election-ticks", "400"}

// steadyCluster starts a cluster with the flags in steady, and elects a leader.
func steadyCluster(t testing.TB, size int, arguments ...string) (c *testCluster, leader string) {
	c = startCluster(t, size, slices.Concat(steady, arguments)...)
	c.timing = steady
	c.elect(t, "n1")
	return c, c.followed(t)
}

// elect makes a node of a leaderless steady cluster start an election at once by advancing its clock. It retries if no
// majority responds in time, which can happen when nodes have just started.
func (c *testCluster) elect(t testing.TB, id string) (leader string) {
	t.Helper()
	var called time.Time
	eventually(t, func() bool {
		if leader = c.leads(t, ""); leader != "" {
			return true
		}
		s, err := c.client.Status(t.Context(), id)
		if err != nil || s.Phase != api.PhaseMember || time.Since(called) < 5*time.Second {
			return false
		}
		for other, n := range c.nodes {
			if other != id && n.process != nil {
				n.breakPart(t, "clock", failpoint.ClockFaults{Jump: 20 * time.Second}) // so it forgets the leader
			}
		}
		c.nodes[id].breakPart(t, "clock", failpoint.ClockFaults{Jump: 45 * time.Second})
		called = time.Now()
		return false
	})
	return leader
}

func eventually(t testing.TB, what func() bool) {
	t.Helper()
	require.Eventually(t, what, 60*time.Second, 20*time.Millisecond)
}

// leader waits for a leader that can commit, ignoring the node named other.
func (c *testCluster) leader(t testing.TB, other string) (leader string) {
	t.Helper()
	eventually(t, func() bool {
		leader = c.leads(t, other)
		return leader != ""
	})
	return leader
}

// followed waits for a leader that every node knows. A leader can commit before the last node has heard from it.
func (c *testCluster) followed(t testing.TB) (leader string) {
	t.Helper()
	eventually(t, func() bool {
		leader = c.leads(t, "")
		for id := range c.nodes {
			if s, err := c.client.Status(t.Context(), id); err != nil || string(s.Leader) != leader {
				return false
			}
		}
		return leader != ""
	})
	return leader
}

// leads returns a current leader that can commit, ignoring the node named other. It returns "" if there is none.
func (c *testCluster) leads(t testing.TB, other string) string {
	for id, n := range c.nodes {
		if id == other || n.process == nil {
			continue
		}
		if s, err := c.client.Status(t.Context(), id); err == nil && s.Role == "leader" {
			if _, err := c.client.Read(t.Context(), id, "ready"); err == nil {
				return id
			}
		}
	}
	return ""
}

// write retries a write until a leader accepts it, because a busy machine can cause an election at any time.
func (c *testCluster) write(t testing.TB, at, key, value string) (wrote client.Result) {
	t.Helper()
	wrote, err := c.client.Write(t.Context(), at, key, value)
	if err != nil {
		eventually(t, func() bool {
			wrote, err = c.client.Write(t.Context(), at, key, value)
			return err == nil
		})
	}
	return wrote
}

// read retries a read until a leader responds.
func (c *testCluster) read(t testing.TB, at, key string) (read client.Result) {
	t.Helper()
	eventually(t, func() (answered bool) {
		got, err := c.client.Read(t.Context(), at, key)
		read = got
		return err == nil
	})
	return read
}

// An end-to-end test: writes and reads work through any node, a lost leader is replaced without data loss, and the old
// leader catches up.
func TestClusterOutlivesItsLeader(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name      string
		arguments []string
	}{
		{"on the disk", nil},
		{"with un-synced writes held back", []string{"--unsafe-lose-unsynced"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			// The first leader stays in place for all these requests unless the machine stalls for three seconds.
			cluster := startCluster(t, 3, append(c.arguments, "--election-ticks", "60")...)
			first := cluster.followed(t)
			ctx := t.Context()
			i := 0
			for id := range cluster.nodes {
				i++
				wrote, err := cluster.client.Write(ctx, id, "k", fmt.Sprint("v", i))
				require.NoError(t, err)
				read, err := cluster.client.Read(ctx, id, "k")
				require.NoError(t, err)
				require.Equal(t, fmt.Sprint("v", i), read.Value)
				require.Equal(t, wrote.Revision, read.Revision)
				require.Equal(t, first, read.Node)
			}
			_, err := cluster.client.CAS(ctx, first, "k", "v1", "no")
			var refused *client.Error
			require.ErrorAs(t, err, &refused)
			require.Equal(t, api.CASMismatch, refused.Type)
			require.Equal(t, "v3", *refused.Value)
			last, err := cluster.client.CAS(ctx, first, "k", "v3", "kept")
			require.NoError(t, err)

			cluster.nodes[first].kill()
			second := cluster.leader(t, first)
			read, err := cluster.client.Read(ctx, second, "k")
			require.NoError(t, err)
			require.Equal(t, "kept", read.Value)
			require.Equal(t, last.Revision, read.Revision)
			require.Greater(t, read.Term, last.Term)
			require.Contains(t, cluster.nodes[second].log(t), `"became leader"`)
			_, err = cluster.client.Write(ctx, first, "k", "lost")
			require.ErrorAs(t, err, &refused)
			require.True(t, refused.Definite, "nobody listens there")
			cluster.write(t, second, "k", "after")

			cluster.nodes[first].start(t)
			eventually(t, func() bool {
				stale, err := cluster.client.Stale(ctx, first, "k")
				return err == nil && stale.Value == "after" && stale.Node == first
			})
		})
	}
}

// If all nodes lose power at once, they must recover every acknowledged write.
func TestClusterOutlivesAPowerCut(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t, 3, "--unsafe-lose-unsynced")
	wrote := cluster.write(t, cluster.followed(t), "k", "v")
	for _, n := range cluster.nodes {
		n.kill()
	}
	for _, n := range cluster.nodes {
		require.Contains(t, n.log(t), "UNSAFE")
		n.start(t)
	}
	read := cluster.read(t, cluster.leader(t, ""), "k")
	require.Equal(t, client.Result{Value: "v", Found: true, Revision: wrote.Revision, Index: read.Index, Term: read.Term,
		Node: read.Node}, read)
}

// A client that did not learn the outcome of its write retries at the next leader with the same sequence number.
// Catches sessions that are local to one node or do not survive a restart.
func TestSessionOutlivesItsLeader(t *testing.T) {
	t.Parallel()
	cluster, first := steadyCluster(t, 3)
	ctx := t.Context()
	session, err := cluster.client.OpenSession(ctx, first, time.Minute)
	require.NoError(t, err)
	wrote, err := session.Write(ctx, first, "k", "v")
	require.NoError(t, err)
	require.False(t, wrote.Repeated)
	_, err = cluster.client.Write(ctx, first, "k", "another's")
	require.NoError(t, err)
	cluster.nodes[first].kill()
	second := cluster.elect(t, map[bool]string{true: "n1", false: "n2"}[first != "n1"])

	body := fmt.Sprintf(`{"value":"v","session":%d,"sequence":1,"acked":0}`, session.ID())
	request, err := http.NewRequest(http.MethodPut, "http://"+cluster.nodes[second].host+":4100/kv/k",
		strings.NewReader(body))
	require.NoError(t, err)
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	var again api.Answer
	require.NoError(t, json.NewDecoder(response.Body).Decode(&again))
	require.True(t, again.Repeated)
	require.Equal(t, wrote.Revision, again.Revision)
	read, err := cluster.client.Read(ctx, second, "k")
	require.NoError(t, err)
	require.Equal(t, "another's", read.Value)

	require.NoError(t, session.Close(ctx, second))
	var refused *client.Error
	_, err = session.Delete(ctx, second, "k")
	require.ErrorAs(t, err, &refused)
	require.Equal(t, api.SessionExpired, refused.Type)
}

// A dump shows each command's operation and the fields that it uses.
func TestCommandsInADump(t *testing.T) {
	for _, c := range []struct {
		command fsm.Command
		want    string
	}{
		{fsm.Command{Op: fsm.Write, Key: "k"}, `{"op":"write","key":"k","value":""}`},
		{fsm.Command{Op: fsm.CAS, Key: "k", Expect: "u", Value: "v", Session: 9, Sequence: 3, Acked: 2},
			`{"op":"cas","key":"k","expect":"u","value":"v","session":9,"sequence":3,"acked":2}`},
		{fsm.Command{Op: fsm.Delete, Key: "k"}, `{"op":"delete","key":"k"}`},
		{fsm.Command{Op: fsm.OpenSession, TTL: 5000}, `{"op":"open-session","ttl_ms":5000}`},
		{fsm.Command{Op: fsm.CloseSession, Session: 9}, `{"op":"close-session","session":9}`},
		{fsm.Command{Op: fsm.Enlist, Key: "l", Value: "v", Session: 9, Sequence: 3, Acked: 2},
			`{"op":"enlist","list":"l","value":"v","session":9,"sequence":3,"acked":2}`},
		{fsm.Command{Op: fsm.Delist, Key: "l", Session: 9, Sequence: 3},
			`{"op":"delist","list":"l","session":9,"sequence":3}`},
		{fsm.Command{Op: fsm.Clock, Now: 70}, `{"op":"clock","now_ms":70}`},
		{fsm.Command{Op: fsm.Transact, Value: fsm.Transaction{}.Encode()}, `{"op":"transact"}`},
		{fsm.Command{Op: fsm.Touch, Session: 9}, `{"op":"touch","session":9}`},
		{fsm.Command{Op: fsm.TouchAll, Value: fsm.EncodeSessions([]uint64{9, 300})}, `{"op":"touch-all","sessions":[9,300]}`},
	} {
		line, err := describe(raft.Entry{Index: 1, Data: c.command.Encode()})
		require.NoError(t, err)
		got, err := json.Marshal(line.Command)
		require.NoError(t, err)
		require.Equal(t, c.want, string(got))
	}
}

func TestStoppedNodeCanBeDumped(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t, 1)
	n := cluster.nodes["n1"]
	cluster.write(t, cluster.leader(t, ""), "k", "v")
	require.NoError(t, n.process.Process.Signal(syscall.SIGTERM))
	require.NoError(t, n.process.Wait(), "a node that was told to stop ends with 0")
	n.process = nil

	var out bytes.Buffer
	require.NoError(t, dump(&out, n.data))
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	require.GreaterOrEqual(t, len(lines), 3, "the leader may have raised the level, too")
	var state dumpedState
	require.NoError(t, json.Unmarshal([]byte(lines[0]), &state))
	require.Equal(t, dumpedState{Term: 1, Vote: "n1", Base: state.Base, Last: uint64(len(lines) - 1)}, state)
	require.Contains(t, lines[1], `"no-op"`)
	require.Contains(t, out.String(), `"command":{"op":"write","key":"k","value":"v"}`)

	missing := filepath.Join(t.TempDir(), "missing")
	require.Error(t, dump(&out, missing))
	require.NoDirExists(t, missing)
}

// Catches a leader that shuts down without handing over and forces an election. Before it exits, it must have seen a
// new leader in a term in which it voted.
func TestStoppedLeaderHandsOver(t *testing.T) {
	t.Parallel()
	cluster, leader := steadyCluster(t, 3)
	before, err := cluster.client.Status(t.Context(), leader)
	require.NoError(t, err)
	n := cluster.nodes[leader]
	require.NoError(t, n.process.Process.Signal(syscall.SIGTERM))
	require.NoError(t, n.process.Wait())
	n.process = nil
	var out bytes.Buffer
	require.NoError(t, dump(&out, n.data))
	var state dumpedState
	require.NoError(t, json.NewDecoder(&out).Decode(&state))
	require.Greater(t, state.Term, before.Term)
	require.NotEqual(t, raft.NodeID(leader), state.Vote)
}

// syncTakes makes every fsync take d. The node must have failpoints enabled.
func (n *node) syncTakes(t *testing.T, d time.Duration) {
	body := fmt.Sprintf(`{"sync_takes_ns":%d}`, d)
	slow, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://"+n.host+":4100/faults/disk",
		strings.NewReader(body))
	require.NoError(t, err)
	answer, err := http.DefaultClient.Do(slow)
	require.NoError(t, err)
	answer.Body.Close()
	require.Equal(t, http.StatusOK, answer.StatusCode)
}

// Catches a node that can never exit because its disk hangs, and one that ignores the operator's second signal.
func TestNodeWithAHangingDiskEnds(t *testing.T) {
	for name, signals := range map[string]int{"in time": 1, "at once": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := startCluster(t, 1, "--unsafe-fault-seams")
			n := cluster.nodes[cluster.leader(t, "")]
			n.syncTakes(t, time.Hour)
			impatient, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err := cluster.client.Write(impatient, n.id, "k", "v")
			require.Error(t, err)
			begun := time.Now()
			require.NoError(t, n.process.Process.Signal(syscall.SIGTERM))
			if signals == 2 {
				require.NoError(t, n.process.Process.Signal(syscall.SIGTERM)) // as timeout(1) does
				eventually(t, func() bool { return strings.Contains(n.log(t), "leadership was not transferred") })
				require.NoError(t, n.process.Process.Signal(syscall.SIGTERM))
			}
			require.Error(t, n.process.Wait())
			require.Equal(t, exitAtOnce, n.process.ProcessState.ExitCode())
			n.process = nil
			if signals == 1 {
				require.GreaterOrEqual(t, time.Since(begun), mostEnding)
			}
			require.Contains(t, n.log(t), map[int]string{1: "shutdown did not finish", 2: "a second stop signal"}[signals])
		})
	}
}

// A node that cannot start prints the reason in one line, and its exit code identifies the kind of failure.
func TestExitCodes(t *testing.T) {
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer busy.Close()
	address := busy.Addr().String()
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	nobody := closed.Addr().String()
	require.NoError(t, closed.Close())
	for _, c := range []struct {
		name string
		line string
		code int
		want string
	}{
		{"unknown flag", "--colour red", 2, "unknown flag: --colour"},
		{"unknown command", "explode", 2, "explode"},
		{"no flags", "", 2, "--id"},
		{"dump without a directory", "dump", 2, "--data"},
		{"dump of nothing", "dump --data " + filepath.Join(t.TempDir(), "none"), 1, "none"},
		{"busy HTTP port", "--id n1 --peers n1=127.0.0.1 --data " + t.TempDir() + " --listen-http " + address, 1, address},
		{"an address that is none", "members --at a/b", 2, "--at"},
		{"an order to nobody", "members --timeout 5s --at " + nobody, 1, "unreachable"},
		{"an order without a name", "add --at " + nobody, 2, "arg"},
		{"a name that is none", "remove a/b --at " + nobody, 2, "a/b"},
		{"nothing to change", "change --at " + nobody, 2, "--add"},
		{"version", "version", 0, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			var stderr bytes.Buffer
			p := exec.Command(os.Args[0], strings.Fields(c.line)...)
			p.Env = append(os.Environ(), asNode+"=1")
			p.Stderr = &stderr
			p.Run()
			require.Equal(t, c.code, p.ProcessState.ExitCode(), stderr.String())
			require.Contains(t, stderr.String(), c.want)
			require.LessOrEqual(t, strings.Count(stderr.String(), "\n"), 1, stderr.String())
		})
	}
}

// Catches an action log that records a node's failure as a requested shutdown.
func TestActionLogSaysWhyTheNodeEnded(t *testing.T) {
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer busy.Close()
	file := filepath.Join(t.TempDir(), "actions")
	require.Equal(t, exitFailure, execute(t.Context(), []string{
		"--id", "n1", "--peers", "n1=127.0.0.1", "--data", t.TempDir(), "--listen-http", busy.Addr().String(),
		"--action-log", file,
	}))
	actions, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Contains(t, string(actions), "address already in use")
}

// BenchmarkOperations measures end-to-end operations by 32 clients that all send requests to the leader.
func BenchmarkOperations(b *testing.B) {
	for _, size := range []int{3, 5} {
		cluster := startCluster(b, size)
		leader := cluster.leader(b, "")
		for _, op := range []struct {
			name string
			do   func(ctx context.Context, key string, i int) error
		}{
			{"write", func(ctx context.Context, key string, i int) error {
				_, err := cluster.client.Write(ctx, leader, key, fmt.Sprint(i))
				return err
			}},
			{"read", func(ctx context.Context, key string, _ int) error {
				_, err := cluster.client.Read(ctx, leader, key)
				return err
			}},
		} {
			b.Run(fmt.Sprintf("%s/nodes=%d", op.name, size), func(b *testing.B) {
				var next, failed atomic.Int64
				var clients sync.WaitGroup
				for range 32 {
					clients.Go(func() {
						for i := next.Add(1); i <= int64(b.N); i = next.Add(1) {
							if err := op.do(context.Background(), fmt.Sprint("k", i%100), int(i)); err != nil {
								failed.Add(1)
							}
						}
					})
				}
				clients.Wait()
				require.Zero(b, failed.Load())
				b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "ops/s")
			})
		}
	}
}

// Catches a node that never notifies the service manager, or notifies it so early that dependent services start before
// the node is ready.
func TestTheServiceManagerIsToldWhenANodeTakesPart(t *testing.T) {
	address := filepath.Join(t.TempDir(), "notify")
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: address, Net: "unixgram"})
	require.NoError(t, err)
	defer manager.Close()
	t.Setenv("NOTIFY_SOCKET", address)
	c := startCluster(t, 1)
	hears := func(want string) {
		said := make([]byte, 64)
		require.NoError(t, manager.SetReadDeadline(time.Now().Add(time.Minute)))
		n, err := manager.Read(said)
		require.NoError(t, err)
		require.Equal(t, want, string(said[:n]))
	}
	hears("READY=1")
	require.NoError(t, c.nodes["n1"].process.Process.Signal(syscall.SIGTERM))
	hears("STOPPING=1")
}
