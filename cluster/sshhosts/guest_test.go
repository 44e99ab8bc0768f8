//go:build linux

package sshhosts

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakenode"
)

// served is software that is already running on the machines.
type served struct {
	fakenode.System
	to cluster.Attachment
}

func (s served) Traits() cluster.Traits { return cluster.Traits{Attached: &s.to} }

// byFile and byUnit are two ways to identify the software. The machines' systemctl knows the unit.
var (
	byFile = cluster.Attachment{PIDFile: "/var/lib/served/pid", Start: []string{"/var/lib/served/start"}}
	byUnit = cluster.Attachment{Unit: "served"}
)

// startServed starts the stub node on the machines, as an operator would.
func startServed(program string, names ...string) error {
	const script = `mkdir -p /var/lib/served && cd /var/lib/served && { kill -KILL $(cat pid); rm -f pid lives; } 2>/dev/null; cat >new && chmod 755 new && mv new node && cat >start <<'END' && chmod 755 start && ./start
#!/bin/sh
cd /var/lib/served && setsid ./node --id %s --listen-http :4100 --data . >>log 2>&1 </dev/null &
echo $! >/var/lib/served/pid
END`
	for _, name := range names {
		node, err := os.Open(program)
		if err != nil {
			return err
		}
		c := exec.Command("ssh", name, fmt.Sprintf(script, name))
		c.Stdin = node
		said, err := c.CombinedOutput()
		_ = node.Close()
		if err != nil {
			return fmt.Errorf("%s: %w: %s", name, err, said)
		}
	}
	return nil
}

// attach attaches coup to the running nodes.
func attach(ctx context.Context, dir string, to cluster.Attachment, names ...string) (cluster.Cluster, error) {
	return (&Fleet{Names: names}).Start(ctx, cluster.Options{Nodes: len(names), Software: served{to: to}, Dir: dir})
}

// runs is a script that prints the state of a machine's node, and the machine's packet rules.
const runs = "ps ax -o stat=,args= | grep '[n]ode --id' | cut -c1-1; nft list tables; ls -d /var/lib/coup/run 2>/dev/null; true"

// Catches faults that miss a node that was already running, and a run that leaves it dead, paused or partitioned.
func TestAttachedNodesOnMachines(t *testing.T) {
	needMachines(t)
	for name, to := range map[string]cluster.Attachment{"pidfile": byFile, "unit": byUnit} {
		t.Run(name, func(t *testing.T) {
			require.NoError(t, startServed(buildNode(t), "m1", "m2"))
			defer func() { on(t, "m1", "kill $(cat /var/lib/served/pid)"); on(t, "m2", "kill $(cat /var/lib/served/pid)") }()
			c, err := attach(t.Context(), t.TempDir(), to, "m1", "m2")
			require.NoError(t, err)
			defer c.Close(context.Background())
			require.NotImplements(t, (*cluster.Grower)(nil), c)
			require.NotImplements(t, (*cluster.DiskAccess)(nil), c)
			require.Equal(t, "m1", ask(t, c, 1).ID)
			nodes := c.(linkedAttached)
			before, err := nodes.Process(t.Context(), "n1")
			require.NoError(t, err)
			require.Equal(t, on(t, "m1", "cat /var/lib/served/pid"), fmt.Sprint(before.PID))
			require.NoError(t, nodes.Kill(t.Context(), "n1"))
			require.Empty(t, on(t, "m1", "pgrep -f '[n]ode --id' || true"))
			require.ErrorIs(t, nodes.Kill(t.Context(), "n1"), os.ErrProcessDone)
			require.NoError(t, nodes.Restart(t.Context(), "n1"))
			require.Equal(t, 2, ask(t, c, 1).Lives)
			require.ErrorContains(t, nodes.Restart(t.Context(), "n1"), "runs")
			after, err := nodes.Process(t.Context(), "n1")
			require.NoError(t, err)
			require.NotEqual(t, before.PID, after.PID)
			require.Empty(t, nodes.Unexpected())

			on(t, "m2", "kill -KILL $(cat /var/lib/served/pid)")
			require.Eventually(t, func() bool { return len(nodes.Unexpected()) == 1 }, 20*time.Second, time.Millisecond)
			require.Equal(t, "n2", nodes.Unexpected()[0].Node)
			require.NoError(t, nodes.Cut(t.Context(), []cluster.Link{{From: "n1", To: "n2"}}))
			require.NoError(t, nodes.Pause(t.Context(), "n1"))
			state, err := nodes.Process(t.Context(), "n1")
			require.NoError(t, err)
			require.Equal(t, "paused", state.State)
			require.NoError(t, c.Close(t.Context()))
			for _, m := range []string{"m1", "m2"} {
				require.Equal(t, "S", on(t, m, runs), m)
			}
		})
	}
}

// startProject is a script that starts a Docker daemon on a machine, and runs the containers that compose would start.
const startProject = `cat >/var/lib/node && chmod 755 /var/lib/node && echo '{}' >/var/lib/engine.json
dockerd --config-file /var/lib/engine.json --data-root /var/lib/docker --storage-driver vfs --bridge none --iptables=false --ip6tables=false >/var/lib/engine.log 2>&1 </dev/null &
until docker version >/dev/null 2>&1; do kill -0 $! 2>/dev/null || { tail -1 /var/lib/engine.log; exit 1; }; sleep 0.05; done
tar -C /var/lib -c node | docker import - node >/dev/null
compose() { docker run --detach --restart always --label com.docker.compose.oneoff=False --label com.docker.compose.project="$@"; }
compose served --network host node /node --id $(hostname) --listen-http :4100 --data / >/dev/null
compose apart --network none node /node --id $(hostname) --listen-http :4100 --data / >/dev/null`

// Catches faults that miss a compose project, a restart policy that revives it during a fault, and a project that stays
// dead or paused.
func TestAComposeProjectOnMachines(t *testing.T) {
	needMachines(t)
	if _, err := exec.LookPath("dockerd"); err != nil {
		t.Skip("a machine needs an engine of its own: ", err)
	}
	for _, m := range []string{"m1", "m2"} {
		node, err := os.Open(buildNode(t))
		require.NoError(t, err)
		defer node.Close()
		begin := exec.Command("ssh", m, startProject)
		begin.Stdin = node
		said, err := begin.CombinedOutput()
		require.NoError(t, err, string(said))
		defer on(t, m,
			"docker rm --force $(docker ps --all --quiet) && kill $(cat /run/docker.pid) && while pgrep dockerd >/dev/null; do sleep 0.05; done")
	}
	_, err := attach(t.Context(), t.TempDir(), cluster.Attachment{Project: "apart"}, "m1", "m2")
	require.ErrorContains(t, err, "give it network_mode: host")
	for _, m := range []string{"m1", "m2"} {
		on(t, m, "docker rm --force $(docker ps --quiet --filter label=com.docker.compose.project=apart)")
	}
	c, err := attach(t.Context(), t.TempDir(), cluster.Attachment{Project: "served"}, "m1", "m2")
	require.NoError(t, err)
	defer c.Close(context.Background())
	nodes := c.(linkedAttached)
	require.NoError(t, nodes.Kill(t.Context(), "n1"))
	time.Sleep(time.Second) // Docker would restart it after 100 ms
	state, err := nodes.Process(t.Context(), "n1")
	require.NoError(t, err)
	require.Equal(t, "dead", state.State)
	require.NoError(t, nodes.Restart(t.Context(), "n1"))
	require.Equal(t, 2, ask(t, c, 1).Lives)
	both := []cluster.Link{{From: "n1", To: "n2"}, {From: "n2", To: "n1"}}
	require.NoError(t, nodes.Cut(t.Context(), both))
	probes, err := nodes.Probe(t.Context(), both)
	require.NoError(t, err)
	require.Zero(t, probes[0].Received+probes[1].Received)
	require.NoError(t, nodes.Pause(t.Context(), "n1"))
	require.NoError(t, nodes.Kill(t.Context(), "n2"))
	require.NoError(t, c.Close(t.Context()))
	for _, m := range []string{"m1", "m2"} {
		require.Equal(t, "S", on(t, m, runs), m)
	}
}

// Catches a cut that is proven for one address while the nodes still communicate over another IPv4 or IPv6 address, or
// over SSH. It also catches a probe port that is open at those addresses.
func TestOtherAddressesOnMachines(t *testing.T) {
	needMachines(t)
	require.NoError(t, startServed(buildNode(t), "m1", "m2"))
	defer func() { on(t, "m1", "kill $(cat /var/lib/served/pid)"); on(t, "m2", "kill $(cat /var/lib/served/pid)") }()
	for _, further := range []string{"10.99.0.%d/24", "fd00:99::%d/64 nodad"} {
		for i, m := range []string{"m1", "m2"} {
			of := " dev eth0 " + fmt.Sprintf(further, i+1)
			on(t, m, "ip address add"+of)
			defer on(t, m, "ip address del"+strings.TrimSuffix(of, " nodad"))
		}
	}
	c, err := attach(t.Context(), t.TempDir(), byFile, "m1", "m2")
	require.NoError(t, err)
	defer c.Close(context.Background())
	reached := func() (all []string) {
		for _, to := range []string{"10.98.0.12/4100", "10.99.0.2/4100", "fd00:99::2/4100", "10.98.0.12/22"} {
			all = append(all, on(t, "m1", "timeout 1 bash -c '</dev/tcp/"+to+"' 2>/dev/null && echo "+to+" || true"))
		}
		return all
	}
	whole := reached()
	require.NotContains(t, whole, "")
	links := []cluster.Link{{From: "n1", To: "n2"}}
	require.NoError(t, c.(linkedAttached).Cut(t.Context(), links))
	require.Equal(t, make([]string, len(whole)), reached())
	probes, err := c.(linkedAttached).Probe(t.Context(), links)
	require.NoError(t, err)
	require.Len(t, probes, 1)
	require.Zero(t, probes[0].Received)
	listening := strings.Fields(on(t, "m2", "ss -Hltun sport = :4900 | awk '{print $5}'"))
	require.Equal(t, []string{"10.98.0.12:4900", "10.98.0.12:4900"}, listening, "UDP and TCP")
	require.NoError(t, c.(linkedAttached).Restore(t.Context(), links))
	require.Equal(t, whole, reached())
}

// An unrelated process that happens to have the pid in the pid file must be left alone.
func TestReusedPIDOnMachines(t *testing.T) {
	needMachines(t)
	on(t, "m1", "mkdir -p /var/lib/served; sleep 1000 </dev/null >/dev/null 2>&1 & echo $! >/var/lib/served/pid; touch -d '1 hour ago' /var/lib/served/pid")
	defer on(t, "m1", "kill $(cat /var/lib/served/pid)")
	_, err := attach(t.Context(), t.TempDir(), byFile, "m1")
	require.ErrorContains(t, err, "m1: what /var/lib/served/pid names is not running: start it first")
	require.NotEmpty(t, on(t, "m1", "pgrep sleep"))
}

const attackCommand = "attack"

// attackAll pauses one node and kills another, reports that it has, and waits to be killed.
func attackAll(program string) error {
	if err := startServed(program, "m1", "m2"); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(os.Getenv(machinesVariable), "attack-")
	if err != nil {
		return err
	}
	c, err := attach(context.Background(), dir, byFile, "m1", "m2")
	if err != nil {
		return err
	}
	nodes, ctx := c.(linkedAttached), context.Background()
	if err := nodes.Cut(ctx, []cluster.Link{{From: "n1", To: "n2"}}); err != nil {
		return err
	}
	if err := nodes.Pause(ctx, "n1"); err != nil {
		return err
	}
	if err := nodes.Kill(ctx, "n2"); err != nil {
		return err
	}
	fmt.Println("broken")
	select {}
}

// Catches nodes that stay dead, paused or partitioned after coup, its agent or the agent's keeper is killed.
func TestAttachedNodesOutliveCoupOnMachines(t *testing.T) {
	needMachines(t)
	for who, kill := range killers {
		t.Run(who, func(t *testing.T) {
			// By the time of the cleanup coup is gone, even if it was not the process that was killed.
			t.Cleanup(func() {
				for _, m := range []string{"m1", "m2"} {
					require.Eventually(t, func() bool { return on(t, m, runs) == "S" }, time.Minute, 100*time.Millisecond, m)
					on(t, m, "kill $(cat /var/lib/served/pid)")
				}
			})
			killed(t, kill, attackCommand)
			require.Eventually(t, func() bool { return on(t, "m1", runs) == "S" }, time.Minute, 100*time.Millisecond)
		})
	}
}
