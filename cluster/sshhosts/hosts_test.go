//go:build linux

package sshhosts

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakenode"
)

// machinesVariable is set when the script testdata/machines has created the machines.
const machinesVariable = "MACHINES"

func TestMain(m *testing.M) {
	switch {
	case len(os.Args) > 1 && os.Args[1] == AgentCommand: // like coup, this binary is copied to the machines
		if err := Serve(os.Args[2:]...); err != nil {
			os.Exit(1)
		}
		os.Exit(0)
	case len(os.Args) > 1 && os.Args[1] == breakCommand, len(os.Args) > 1 && os.Args[1] == attackCommand:
		do := map[string]func(string) error{breakCommand: breakAll, attackCommand: attackAll}[os.Args[1]]
		if err := do(os.Args[2]); err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
	}
	os.Exit(m.Run())
}

// TestMachinesInNamespaces runs all tests whose names end in OnMachines, on machines that ssh can reach.
func TestMachinesInNamespaces(t *testing.T) {
	if testing.Short() {
		t.Skip("starts machines")
	}
	for _, needed := range []string{"ip", "ssh", "ssh-keygen", "/usr/sbin/sshd"} {
		if _, err := exec.LookPath(needed); err != nil {
			t.Skipf("%s: install openssh-server and iproute2", err)
		}
	}
	if os.Getuid() != 0 {
		t.Skip("only root can make machines with an sshd of their own")
	}
	self, err := os.Executable()
	require.NoError(t, err)
	inside := exec.CommandContext(t.Context(), "testdata/machines", "3", self, "-test.run", "OnMachines$",
		"-test.v", "-test.timeout", "10m")
	out, err := inside.CombinedOutput()
	require.NoError(t, err, string(out))
	require.Contains(t, string(out), "--- PASS: TestNodesRunOnMachines")
	t.Log(string(out))
}

// Catches a script that csh would reject as a login shell, without needing a machine that uses csh.
func TestScriptsSuitEachLoginShell(t *testing.T) {
	for _, script := range []string{startScript, remove} {
		line := session("m1", script, nil).Args
		require.Regexp(t, `^sh -c '[^\n'!]*'$`, line[len(line)-1])
	}
}

func needMachines(t *testing.T) {
	t.Helper()
	if os.Getenv(machinesVariable) == "" {
		t.Skip("TestMachinesInNamespaces runs it")
	}
}

// buildNode builds the fake node, in a directory that the machines do not have.
func buildNode(t *testing.T) string {
	t.Helper()
	program := filepath.Join(os.Getenv(machinesVariable), "node")
	if _, err := os.Stat(program); err != nil {
		build := exec.Command("go", "build", "-o", program, "../netns/testdata/node")
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
		out, err := build.CombinedOutput()
		require.NoError(t, err, string(out))
	}
	return program
}

func start(t *testing.T, o cluster.Options, names ...string) cluster.Cluster {
	t.Helper()
	needMachines(t)
	if o.Nodes == 0 {
		o.Nodes = len(names)
	}
	o.Software, o.Binary, o.Run, o.Dir = fakenode.System{}, buildNode(t), t.Name(), t.TempDir()
	c, err := (&Fleet{Names: names}).Start(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close(context.Background())) })
	return c
}

// on runs a command on a machine.
func on(t *testing.T, name, command string) string {
	t.Helper()
	out, err := exec.Command("ssh", name, command).CombinedOutput()
	require.NoError(t, err, string(out))
	return strings.TrimSpace(string(out))
}

// left is a script that lists what a run has left on a machine: packet rules, its directory, and processes.
const left = "ls -d /sys/fs/cgroup/coup-$(stat -Lc %i /proc/self/ns/net) /sys/fs/cgroup/blkio/coup-$(stat -Lc %i /proc/self/ns/net) 2>/dev/null; " +
	"nft list tables; ls -d /var/lib/coup/run 2>/dev/null; ps ax -o args= | grep -e '[h]ost-agent' -e '[l]isten-http'; true"

type answer struct {
	ID    string
	Lives int
	Peers string
	Extra string
}

// ask waits until the node responds.
func ask(t *testing.T, c cluster.Cluster, id int) (a answer) {
	t.Helper()
	client := http.Client{Timeout: 5 * time.Second}
	require.Eventually(t, func() bool {
		response, err := client.Get(c.Nodes()[id-1].ClientURL)
		if err != nil {
			return false
		}
		defer response.Body.Close()
		return json.NewDecoder(response.Body).Decode(&a) == nil
	}, 30*time.Second, 20*time.Millisecond, "n%d never answers", id)
	return a
}

// Catches nodes that get wrong arguments, faults that have no effect or hit the wrong node, lost data or logs, and
// anything that a run leaves behind.
func TestNodesRunOnMachines(t *testing.T) {
	c := start(t, cluster.Options{NodeArguments: []string{"--extra", "yes"}}, "m1", "behind", "m3")
	peers := "n1=10.98.0.11,n2=10.98.0.12,n3=10.98.0.13"
	for id := range 3 {
		require.Equal(t, answer{fmt.Sprintf("n%d", id+1), 1, peers, "yes"}, ask(t, c, id+1))
	}
	state := func(id string) string {
		s, err := c.(cluster.Killer).Process(t.Context(), id)
		require.NoError(t, err)
		return s.State
	}

	processes := c.(interface {
		cluster.Killer
		cluster.Stopper
		cluster.Pauser
		cluster.DiskAccess
	})
	require.NoError(t, processes.Kill(t.Context(), "n1"))
	require.Equal(t, "dead", state("n1"))
	require.ErrorIs(t, processes.Kill(t.Context(), "n1"), os.ErrProcessDone)
	_, err := http.Get(c.Nodes()[0].ClientURL)
	require.ErrorContains(t, err, "refused", "a client knows that nothing was done")
	files, err := processes.Files(t.Context(), "n1")
	require.NoError(t, err)
	require.Equal(t, "x", string(files["lives"]))
	require.NoError(t, processes.Overwrite(t.Context(), "n1", "lives", []byte("xxxxx")))
	require.NoError(t, processes.Restart(t.Context(), "n1"))
	require.Equal(t, 6, ask(t, c, 1).Lives)
	require.ErrorContains(t, processes.Restart(t.Context(), "n1"), "runs")

	require.NoError(t, processes.Pause(t.Context(), "n2"))
	require.Equal(t, "paused", state("n2"))
	require.Equal(t, "running", state("n1"))
	require.NoError(t, processes.Resume(t.Context(), "n2"))
	require.Equal(t, 1, ask(t, c, 2).Lives)
	require.NoError(t, processes.Stop(t.Context(), "n2"))
	require.Empty(t, c.(cluster.ExitReporter).Unexpected())

	links := c.(cluster.Partitioner)
	into, out := cluster.Link{From: "n1", To: "n3"}, cluster.Link{From: "n3", To: "n1"}
	carry := func(want ...int) {
		t.Helper()
		probes, err := links.Probe(t.Context(), []cluster.Link{into, out})
		require.NoError(t, err)
		require.Equal(t, want, []int{probes[0].Received, probes[1].Received})
	}
	require.NoError(t, links.Cut(t.Context(), []cluster.Link{into}))
	carry(0, 5)
	require.Equal(t, 1, ask(t, c, 3).Lives, "no fault cuts the path of clients")
	require.NoError(t, links.Restore(t.Context(), []cluster.Link{into}))
	carry(5, 5)

	// SSH reaches n2 through the machine of n1.
	way := []cluster.Link{{From: "n1", To: "n2"}, {From: "n2", To: "n1"}}
	require.NoError(t, links.Cut(t.Context(), way))
	probes, err := links.Probe(t.Context(), way)
	require.NoError(t, err)
	require.Equal(t, 0, probes[0].Received+probes[1].Received)
	require.NoError(t, processes.Restart(t.Context(), "n2"))
	require.Equal(t, 2, ask(t, c, 2).Lives)
	require.NoError(t, links.Restore(t.Context(), way))

	// Real machines have separate clocks. These share one kernel, so one is configured to appear an hour ahead.
	require.NoError(t, c.(*linked).All()[0].Host.machine.agent.Order(t.Context(), "SetClock", time.Hour))
	measured, err := c.(cluster.Degrader).Measure(t.Context(), []cluster.Link{into, out}, cluster.Delay, 5)
	require.NoError(t, err)
	require.Less(t, max(measured[0].Delay, measured[1].Delay), time.Minute)

	response, err := http.Post(c.Nodes()[2].ClientURL+"/crash", "", nil)
	if err == nil {
		response.Body.Close()
	}
	require.Eventually(t, func() bool { return len(c.(cluster.ExitReporter).Unexpected()) == 1 },
		20*time.Second, time.Millisecond)
	require.Equal(t, "exit status 7", c.(cluster.ExitReporter).Unexpected()[0].Exit)

	require.NoError(t, c.Collect(t.Context(), true))
	dir := c.(*linked).Options.Dir
	log, err := os.ReadFile(filepath.Join(dir, "nodes/n1/node.log"))
	require.NoError(t, err)
	require.Equal(t, 2, strings.Count(string(log), "node n1 begins"))
	require.FileExists(t, filepath.Join(dir, "nodes/n2/data/lives"))
	require.NoError(t, c.Close(t.Context()))
	for _, m := range []string{"m1", "m2", "m3"} {
		require.Empty(t, on(t, m, left), m)
	}
}

// beside returns a command that runs a role of coup's agent next to a node, as the slow-disk fault does.
func beside(role string) func(cluster.Launch) []string {
	return func(l cluster.Launch) []string {
		return []string{"sh", "-c", `exec "$COUP" ` + AgentCommand + ` "$0" "$1"`, role, filepath.Dir(l.Kept)}
	}
}

// Catches a disk limit that does not apply to the node, or that is never lifted.
func TestSlowDiskOnMachines(t *testing.T) {
	c := start(t, cluster.Options{}, "m1", "m2")
	if err := c.(cluster.DiskThrottler).Slows(); err != nil {
		t.Skip(err)
	}
	do := func(role string) string {
		t.Helper()
		said, err := c.(cluster.Commander).Command(t.Context(), "n1", beside(role))
		require.NoError(t, err)
		return said
	}
	group := func() string { return on(t, "m1", "cat /proc/$(pgrep -f '[l]isten-http' | tail -1)/cgroup") }
	before, quick := group(), do(timeRole)
	do(slowRole)
	require.Contains(t, group(), "coup-", "the node is in the group that is slow")
	require.NotEqual(t, quick, do(timeRole))
	do(freeRole)
	require.Equal(t, quick, do(timeRole))
	require.Equal(t, before, group())
	require.NoError(t, c.(cluster.Killer).Kill(t.Context(), "n1"))
	_, err := c.(cluster.Commander).Command(t.Context(), "n1", beside(slowRole))
	require.ErrorContains(t, err, "is not running")
}

const breakCommand = "break"

// breakAll cuts links and pauses a node, reports that it has, and waits to be killed.
func breakAll(program string) error {
	dir, err := os.MkdirTemp(os.Getenv(machinesVariable), "killed-") // removed along with the machines
	if err != nil {
		return err
	}
	c, err := (&Fleet{Names: []string{"m1", "m2"}}).Start(context.Background(),
		cluster.Options{Nodes: 2, Software: fakenode.System{}, Binary: program, Dir: dir})
	if err != nil {
		return err
	}
	both := []cluster.Link{{From: "n1", To: "n2"}, {From: "n2", To: "n1"}}
	if err := c.(cluster.Partitioner).Cut(context.Background(), both); err != nil {
		return err
	}
	if c.(cluster.DiskThrottler).Slows() == nil {
		if _, err := c.(cluster.Commander).Command(context.Background(), "n1", beside(slowRole)); err != nil {
			return err
		}
	}
	if err := c.(cluster.Pauser).Pause(context.Background(), "n1"); err != nil {
		return err
	}
	fmt.Println("broken")
	select {}
}

// killers maps each process that cleans up to the command that kills it on m1. An empty command means coup itself.
var killers = map[string]string{
	"coup": "", "agent": "kill -KILL $(pgrep -P $(cat /var/lib/coup/run/keeper))",
	"keeper": "kill -KILL $(cat /var/lib/coup/run/keeper)",
}

// killed makes coup inject faults into the nodes on m1 and m2. It then runs kill on m1, or kills coup if kill is empty.
func killed(t *testing.T, kill, command string) {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	run := exec.Command(self, command, buildNode(t))
	out, err := run.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, run.Start())
	t.Cleanup(func() { _, _ = run.Process.Kill(), run.Wait() })
	said := make([]byte, 1000)
	n, _ := out.Read(said)
	require.Equal(t, "broken\n", string(said[:n]))
	require.Contains(t, on(t, "m1", "nft list ruleset")+on(t, "m2", "nft list ruleset"), "10.98.0.1")
	if kill == "" {
		require.NoError(t, run.Process.Kill())
	} else {
		on(t, "m1", kill)
	}
}

// Catches packet rules and paused nodes that outlive coup, its agent or the agent's keeper.
func TestNothingOutlivesCoupOnMachines(t *testing.T) {
	needMachines(t)
	for who, kill := range killers {
		t.Run(who, func(t *testing.T) {
			killed(t, kill, breakCommand)
			require.Eventually(t, func() bool { return on(t, "m1", left) == "" }, time.Minute, 100*time.Millisecond)
		})
	}
}

// Catches a machine that was not rebooted, data that does not survive the reboot, and a cut that the reboot removes.
func TestRebootOnMachines(t *testing.T) {
	c := start(t, cluster.Options{}, "m1", "m2")
	require.Equal(t, 1, ask(t, c, 1).Lives)
	require.Equal(t, 1, ask(t, c, 2).Lives)
	cut := []cluster.Link{{From: "n2", To: "n1"}, {From: "n1", To: "n2"}}
	require.NoError(t, c.(cluster.Partitioner).Cut(t.Context(), cut[:1]))
	before, boot := on(t, "m1", "stat -c %Y /proc/1"), c.(cluster.Rebooter)
	require.NoError(t, boot.Reboots())
	require.NoError(t, boot.Reboot(t.Context(), "n1"))
	state, err := boot.Process(t.Context(), "n1")
	require.NoError(t, err)
	require.Equal(t, cluster.ProcessState{State: "dead"}, state)
	require.NoError(t, boot.Restart(t.Context(), "n1"))
	require.Equal(t, 2, ask(t, c, 1).Lives)
	require.NotEqual(t, before, on(t, "m1", "stat -c %Y /proc/1"))
	probes, err := c.(cluster.Partitioner).Probe(t.Context(), cut)
	require.NoError(t, err)
	require.Equal(t, []int{0, 5}, []int{probes[0].Received, probes[1].Received})
	require.Empty(t, c.(cluster.ExitReporter).Unexpected())
}

// Catches a new node that inherits the data of the previous node on its machine, or takes the machine of a node that
// will return, and logs that are lost.
func TestAddAndRemoveOnMachines(t *testing.T) {
	c := start(t, cluster.Options{Nodes: 2}, "m1", "m2", "m3").(interface {
		cluster.Cluster
		cluster.Killer
		cluster.Partitioner
		cluster.Bounded
	})
	remove := func(id string, wipe bool) {
		t.Helper()
		require.ErrorContains(t, c.Remove(t.Context(), id, wipe), "runs")
		require.NoError(t, c.Kill(t.Context(), id))
		require.NoError(t, c.Remove(t.Context(), id, wipe))
	}
	require.Equal(t, 3, c.Most())
	for _, id := range []string{"n3", "n4"} { // both on m3, one after the other
		added, err := c.Add(t.Context(), "")
		require.NoError(t, err)
		require.Equal(t, []string{id, "10.98.0.13"}, []string{added.ID, added.Address})
		require.Equal(t, 1, ask(t, c, 3).Lives)
		require.Equal(t, id, ask(t, c, 3).ID)
		probes, err := c.Probe(t.Context(), []cluster.Link{{From: "n1", To: id}, {From: id, To: "n1"}})
		require.NoError(t, err)
		require.Equal(t, 10, probes[0].Received+probes[1].Received)
		remove(id, false)
	}
	remove("n2", true)
	_, err := c.Add(t.Context(), "n3")
	require.ErrorContains(t, err, "no such node was removed", "its machine has had another node since")
	_, err = c.Add(t.Context(), "")
	require.NoError(t, err)
	_, err = c.Add(t.Context(), "")
	require.ErrorContains(t, err, "name more with --hosts", "that of n2 is kept for it")
	back, err := c.Add(t.Context(), "n2")
	require.NoError(t, err)
	require.Equal(t, cluster.Node{ID: "n2", Address: "10.98.0.12", ClientURL: back.ClientURL, Wiped: 1, Joins: true},
		back)
	require.Empty(t, c.(cluster.ExitReporter).Unexpected())
	require.NoError(t, c.Collect(t.Context(), true))
	for _, id := range []string{"n3", "n4", "n5"} {
		log, err := os.ReadFile(filepath.Join(c.(*linked).Options.Dir, "nodes", id, "node.log"))
		require.NoError(t, err)
		require.Equal(t, 1, strings.Count(string(log), "begins"), string(log))
		require.Contains(t, string(log), "node "+id+" begins")
	}
}

// Each mistake is rejected immediately, with a message that says what to do.
func TestRefusalsOnMachines(t *testing.T) {
	needMachines(t)
	for names, message := range map[string]string{
		"":                 "no machine is named",
		"m1,m2,m1":         "m1 is named twice",
		"-oProxyCommand=x": "is not a valid SSH destination",
		"m1,root@m1":       "already running on this machine",
		"m1,unknown":       "unknown: its host key is not known here, or has changed: run `ssh unknown` once",
		"nobody":           "make `ssh nobody true` work first",
		"stranger@m1":      "must work without a password",
	} {
		t.Run(names, func(t *testing.T) {
			f := &Fleet{Names: strings.FieldsFunc(names, func(r rune) bool { return r == ',' })}
			_, err := f.Start(t.Context(), cluster.Options{Nodes: 1, Software: fakenode.System{}})
			require.ErrorContains(t, err, message)
		})
	}
	_, err := (&Fleet{Names: []string{"m1"}}).Start(t.Context(), cluster.Options{Nodes: 3, Software: fakenode.System{}})
	require.ErrorContains(t, err, "use --nodes 1, or name more with --hosts")
}

// Catches a run that requires root unnecessarily, or that claims capabilities which need root.
func TestWithoutRootOnMachines(t *testing.T) {
	c := start(t, cluster.Options{}, "guest@m1", "m2")
	require.Equal(t, 1, ask(t, c, 1).Lives)
	require.NotImplements(t, (*cluster.Partitioner)(nil), c)
	require.NoError(t, c.(cluster.Pauser).Pause(t.Context(), "n1"))
	require.NoError(t, c.(cluster.Pauser).Resume(t.Context(), "n1"))
	require.NoError(t, c.(cluster.Killer).Kill(t.Context(), "n1"))
	require.NoError(t, c.(cluster.Killer).Restart(t.Context(), "n1"))
	require.Equal(t, 2, ask(t, c, 1).Lives)
}
