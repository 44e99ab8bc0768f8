//go:build linux

package netns

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/nodelog"
	"coup/cluster/tree"
	"coup/internal/testing/fakenode"
)

// startScript starts a cluster whose only node is a shell script. In the script, $node is the server program and "$@"
// holds its arguments.
func startScript(t *testing.T, script string) *local {
	return startScriptWith(t, script, cluster.Options{})
}

func startScriptWith(t *testing.T, script string, o cluster.Options) *local {
	t.Helper()
	needNamespaces(t)
	path := filepath.Join(t.TempDir(), "start.sh")
	text := fmt.Sprintf("#!/bin/sh\nnode='%s'\n%s\n", buildNode(t), script)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o755))
	if o.Software == nil {
		o.Software = fakenode.System{}
	}
	o.Nodes, o.Binary, o.Dir = 1, path, t.TempDir()
	c, err := Start(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close(context.Background())) })
	return c.(*local)
}

// statesOf returns the states of the node's processes by name, except for the first process.
func statesOf(t *testing.T, n *node) map[string]string {
	t.Helper()
	all, err := tree.InNetwork(n.port.Link)
	require.NoError(t, err)
	states := map[string]string{}
	for _, p := range all {
		name, err := os.ReadFile(filepath.Join(p.Dir, "comm"))
		require.NoError(t, err)
		states[strings.TrimSpace(string(name))] = map[bool]string{true: tree.Paused, false: tree.Running}[p.Stopped]
	}
	return states
}

// Each start script detaches the server in a different way. Catches a kill that misses the server, so that it keeps
// responding or holds its port, and a pause that leaves a process running.
func TestFaultsActOnTheWholeNodeInNamespaces(t *testing.T) {
	for name, script := range map[string]string{
		"child":                `"$node" "$@"`,
		"supervisor":           `while :; do "$node" "$@"; sleep 0.01; done`,
		"daemon":               `"$node" "$@" & exit 0`,
		"session of its own":   `setsid -f "$node" "$@"; while :; do sleep 1; done`,
		"daemon in a session":  `(setsid "$node" "$@" &) ; exit 0`,
		"another user":         `chmod 777 "$(dirname "$0")"; setpriv --reuid 65534 --regid 65534 --clear-groups sleep 1000 & exec "$node" "$@"`,
		"a tree of its own":    `unshare --pid --fork --mount-proc "$node" "$@"`,
		"it ignores SIGTERM":   `trap '' TERM HUP INT; "$node" "$@"`,
		"busy with new ones":   `(while :; do /bin/true; done) & (while :; do (exec sleep 0.001) & done) & exec "$node" "$@"`,
		"first in a long line": `sh -c '(sh -c "(setsid \"\$0\" \"\$@\" &)" "$0" "$@" &)' "$node" "$@"; exec sleep 1000`,
	} {
		t.Run(name, func(t *testing.T) {
			c := startScript(t, script)
			n := c.Nodes()[0]
			for lives := range 3 {
				require.Equal(t, lives+1, ask(t, n).Lives)
				state, err := c.Process(t.Context(), "n1")
				require.NoError(t, err)
				require.Equal(t, tree.Running, state.State)
				require.Greater(t, state.Processes, 1)

				require.NoError(t, c.Pause(t.Context(), "n1"))
				for name, state := range statesOf(t, c.All()[0].Host) {
					require.Equal(t, tree.Paused, state, name)
				}
				now, err := c.Process(t.Context(), "n1")
				require.NoError(t, err)
				require.Equal(t, tree.Paused, now.State)
				require.Equal(t, state.PID, now.PID)
				if lives > 0 {
					require.NoError(t, c.Resume(t.Context(), "n1"))
					require.Equal(t, lives+1, ask(t, n).Lives)
				}

				require.NoError(t, c.Kill(t.Context(), "n1"))
				require.Empty(t, statesOf(t, c.All()[0].Host))
				now, err = c.Process(t.Context(), "n1")
				require.NoError(t, err)
				require.Equal(t, cluster.ProcessState{State: tree.Dead}, now)
				require.NoError(t, c.Restart(t.Context(), "n1"))
			}
			require.Empty(t, c.Unexpected())
		})
	}
}

// Catches a proof that inspects only the killed processes, although one that escaped still holds the node's ports.
func TestKillSurvivorsAreDetectedInNamespaces(t *testing.T) {
	c := startScript(t, `exec "$node" "$@"`)
	ask(t, c.Nodes()[0])
	spared := exec.Command("sleep", "1000")
	require.NoError(t, c.All()[0].Host.Do(spared.Start))
	require.NoError(t, c.Kill(t.Context(), "n1"))
	state, err := c.Process(t.Context(), "n1")
	require.NoError(t, err)
	require.Equal(t, tree.Running, state.State)
	require.ErrorContains(t, c.Restart(t.Context(), "n1"), "runs")
	require.NoError(t, spared.Process.Kill())
	require.Error(t, spared.Wait())
	state, err = c.Process(t.Context(), "n1")
	require.NoError(t, err)
	require.Equal(t, tree.Dead, state.State)
}

// Catches an exit that goes unnoticed because some process of the node remains, one that is reported while the node is
// alive, and an exit status that is not the program's own.
func TestNodeExitsInNamespaces(t *testing.T) {
	for script, exit := range map[string]string{
		`exit 3`:                       "exit status 3",
		`exit 0`:                       "exit status 0",
		`sleep 1000 & exit 3`:          "exit status 3",
		`kill -SEGV $$`:                "signal: segmentation fault",
		`(sleep 0.1; exit 5) & exit 0`: "exit status 5",
		`(sleep 0.1; kill -ABRT $(sh -c 'echo $PPID')) & exit 0`: "signal: aborted",
		`sh -c 'kill -SEGV $$'; exit $?`:                         "exit status 139",
		`(sh -c 'exit 9' &); sleep 0.1; exit 4`:                  "exit status 4",

		`(sleep 0.01 &); sleep 0.1; while grep -qs '^State:.Z' /proc/[0-9]*/status; do sleep 0.05; done; exit 6`: "exit status 6",
		`[ $(cat /proc/1/comm) = exe ] && [ ! -e /proc/$(($$ + 1000)) ] && exit 7`:                               "exit status 7",
	} {
		t.Run(script, func(t *testing.T) {
			c := startScript(t, script)
			require.Eventually(t, func() bool { return len(c.Unexpected()) == 1 }, 20*time.Second, time.Millisecond)
			require.Equal(t, exit, c.Unexpected()[0].Exit)
			state, err := c.Process(t.Context(), "n1")
			require.NoError(t, err)
			require.Equal(t, tree.Dead, state.State)
		})
	}
}

// Catches a server exit that goes unreported because a script restarts the server, and one that is reported although a
// different process exited or a fault killed the node.
func TestSupervisedServerInNamespaces(t *testing.T) {
	c := startScript(t, `(while :; do sleep 0.01; done) & while :; do "$node" "$@"; done`)
	n := c.Nodes()[0]
	require.Eventually(t, func() bool { // the first server may exit before it is detected
		if response, err := http.Post(n.ClientURL+"/crash", "", nil); err == nil {
			response.Body.Close()
		}
		return len(c.Unexpected()) >= 3
	}, time.Minute, 100*time.Millisecond)
	for _, death := range c.Unexpected() {
		require.Equal(t, cluster.RestartedByParent, death.Again)
		require.False(t, death.Setup)
		require.Contains(t, []string{"exit status 7", cluster.UnknownExit}, death.Exit) // the kernel may not report it
		require.Contains(t, death.Log, "panic: the test asked for it")
	}
	require.NoError(t, c.Kill(t.Context(), "n1"))
	for range 3 {
		require.NoError(t, c.Restart(t.Context(), "n1"))
		ask(t, n)
		require.NoError(t, c.Kill(t.Context(), "n1"))
	}
	require.NoError(t, c.Close(t.Context())) // waits for all reports; the last crash may be reported after its kill
	for _, death := range c.Unexpected() {
		require.Zero(t, death.Life, "no server crashed after a restart")
		require.Contains(t, []string{"exit status 7", cluster.UnknownExit}, death.Exit)
	}
}

// awaitSighting waits until coup has noticed something about the server of the only node.
func awaitSighting(t *testing.T, c *local, noticed func(*tree.Sighting) bool) {
	t.Helper()
	require.Eventually(t, func() bool {
		s := c.All()[0].Host.Sighting()
		return s != nil && noticed(s)
	}, time.Minute, 10*time.Millisecond)
}

func isWatched(s *tree.Sighting) bool { return s.Watched }

// startHelper begins a script with a helper process that certainly runs before the server does.
const startHelper = `sleep 1000 & until [ "$(cat /proc/$!/comm)" = sleep ]; do :; done; `

// Catches a node that has no server for the rest of a run because one of the server's helpers survives, as happens with
// Erlang. The helper starts after the server, but is no sign that a start script has gone on.
func TestNodeExitsWithItsLastServerInNamespaces(t *testing.T) {
	marker := filepath.Join(t.TempDir(), "serves")
	c := startScript(t, fmt.Sprintf(`(until [ -e '%s' ]; do sleep 0.05; done; exec sleep 1000) &
"$node" "$@"; true`, marker))
	n := c.Nodes()[0]
	ask(t, n)
	awaitSighting(t, c, isWatched)
	require.NoError(t, os.WriteFile(marker, nil, 0o644))
	awaitSighting(t, c, func(s *tree.Sighting) bool { return s.Commands["sleep\x001000\x00"] })
	if response, err := http.Post(n.ClientURL+"/crash", "", nil); err == nil {
		response.Body.Close()
	}
	require.Eventually(t, func() bool { return len(c.Unexpected()) > 0 }, time.Minute, 100*time.Millisecond)
	require.False(t, c.Unexpected()[0].Setup)
	require.NoError(t, c.Restart(t.Context(), "n1"))
	ask(t, n)
	require.Len(t, c.Unexpected(), 1)
}

// Catches a step of a start script that listens on the node's port and is taken for the server, and a node that is
// killed because its real server needs long to listen.
func TestASetupStepIsNotTheServerInNamespaces(t *testing.T) {
	for _, delay := range []string{"0", "6"} {
		t.Run(delay, func(t *testing.T) {
			marker := filepath.Join(t.TempDir(), "seen")
			c := startScript(t, fmt.Sprintf(`"$node" "$@" --extra recover &
until [ -e '%s' ]; do sleep 0.05; done; kill $!; wait $!; sleep %s; exec "$node" "$@"`, marker, delay))
			ask(t, c.Nodes()[0])
			awaitSighting(t, c, isWatched)
			require.NoError(t, os.WriteFile(marker, nil, 0o644))
			require.Eventually(t, func() bool { return len(c.Unexpected()) > 0 }, time.Minute, 100*time.Millisecond)
			ask(t, c.Nodes()[0])
			require.Len(t, c.Unexpected(), 1)
			require.True(t, c.Unexpected()[0].Setup)
		})
	}
}

// startToEnd starts a node whose server exits with code 0 soon after it has served. The script then runs rest.
func startToEnd(t *testing.T, rest string) *local {
	marker := filepath.Join(t.TempDir(), "told")
	c := startScript(t, startHelper+fmt.Sprintf(`("$node" "$@" & echo $! > "$0.pid"; exec sleep 1000) &
until [ -e '%s' ]; do sleep 0.05; done; kill "$(cat "$0.pid")"; %s`, marker, rest))
	ask(t, c.Nodes()[0])
	awaitSighting(t, c, isWatched)
	require.NoError(t, os.WriteFile(marker, nil, 0o644))
	return c
}

// Catches a server that is considered permanently dead while its parent, which stopped it, is still working on its
// files. Patroni takes that long to rewind them.
func TestStoppedServerMayRestartLateInNamespaces(t *testing.T) {
	c := startToEnd(t, `sleep 6; "$node" "$@"`)
	require.Eventually(t, func() bool { return len(c.Unexpected()) > 0 }, time.Minute, 100*time.Millisecond)
	require.Equal(t, "exit status 0", c.Unexpected()[0].Exit)
	require.Equal(t, cluster.RestartedByParent, c.Unexpected()[0].Again)
}

// Catches a server exit that goes unreported because a fault kills the node while the server might still come back.
func TestKillHidesNoEarlierExitInNamespaces(t *testing.T) {
	// The script stays in a command that it already ran. A new one would make the server look like one of its steps.
	c := startToEnd(t, `sleep 1000`)
	const restartTime = 5 * time.Second // how long a server may take to come back
	awaitSighting(t, c, func(s *tree.Sighting) bool { return s.Absent > restartTime })
	require.NoError(t, c.Kill(t.Context(), "n1"))
	require.Eventually(t, func() bool { return len(c.Unexpected()) == 1 }, 10*time.Second, 100*time.Millisecond)
	require.Equal(t, "exit status 0", c.Unexpected()[0].Exit)
	require.Empty(t, c.Unexpected()[0].Again)
}

// Catches a server that cannot restart because a new process has the pid that the server had left in its pid file.
func TestRestartsReuseNoPIDsInNamespaces(t *testing.T) {
	c := startScript(t,
		`for i in 1 2 3 4 5; do sleep 1000 & done; kill -0 "$(cat "$0.pid")" 2>/dev/null && exit 1; echo $$ > "$0.pid"; exec "$node" "$@"`)
	for lives := range 5 {
		require.Equal(t, lives+1, ask(t, c.Nodes()[0]).Lives)
		require.NoError(t, c.Kill(t.Context(), "n1"))
		require.NoError(t, c.Restart(t.Context(), "n1"))
	}
	require.Empty(t, c.Unexpected())
}

// Catches nodes that cannot change their groups, or cannot access their data as another user. Servers that refuse to
// run as root are started this way.
func TestNodeSwitchesUserInNamespaces(t *testing.T) {
	needNamespaces(t)
	if err := Users(); err != nil {
		t.Skip(err)
	}
	for _, become := range []string{"setpriv --reuid nobody --regid nogroup --init-groups", "runuser -u nobody --"} {
		t.Run(become, func(t *testing.T) {
			if _, err := exec.LookPath(strings.Fields(become)[0]); err != nil {
				t.Skip(err)
			}
			c := startScript(t, `data=$(echo "$*" | sed 's/.*--data \([^ ]*\).*/\1/'); chown nobody "$data" && exec `+become+
				` "$node" "$@"`)
			for lives := range 2 {
				require.Equal(t, lives+1, ask(t, c.Nodes()[0]).Lives)
				require.NoError(t, c.Kill(t.Context(), "n1"))
				require.NoError(t, c.Restart(t.Context(), "n1"))
			}
			require.Empty(t, c.Unexpected())
		})
	}
}

// Catches a graceful stop that reaches only the start script, so that the server is killed, and one that kills
// immediately.
func TestStopOfAScriptInNamespaces(t *testing.T) {
	for _, script := range []string{
		`"$node" "$@"`, `"$node" "$@" & exit 0`, `"$node" "$@" & trap 'kill $!; wait $!; exit 0' TERM; wait $!`,
		`exec "$node" "$@"`,
	} {
		t.Run(script, func(t *testing.T) {
			c := startScript(t, script)
			ask(t, c.Nodes()[0])
			require.NoError(t, c.Stop(t.Context(), "n1"))
			log, err := os.ReadFile(filepath.Join(c.All()[0].Host.kept, tree.LogFile))
			require.NoError(t, err)
			require.Contains(t, string(log), "node n1 was told to stop")
			require.Empty(t, c.Unexpected())
		})
	}
}

// customStop is a system whose nodes are not stopped in the default way.
type customStop struct {
	fakenode.System
	stop cluster.Stop
}

func (t customStop) Process(l cluster.Launch) (cluster.Process, error) {
	p, err := t.System.Process(l)
	p.Stop = t.stop
	return p, err
}

// A system file specifies how its nodes are stopped. Catches a wrong signal or exit code, and a node that misses the
// deadline and then keeps running or is treated as having exited cleanly.
func TestCustomStopSignalInNamespaces(t *testing.T) {
	for script, wrong := range map[string]string{
		`trap 'exit 7' INT; "$node" "$@" & while :; do sleep 0.01; done`: "",
		`trap 'exit 8' INT; "$node" "$@" & while :; do sleep 0.01; done`: "did not exit cleanly: exit status 8",
		`trap '' INT; "$node" "$@"`:                                      "it was still running 500ms after SIGINT, and was killed",
	} {
		t.Run(script, func(t *testing.T) {
			within := time.Minute // long enough for an exit on a busy machine
			if strings.Contains(wrong, "killed") {
				within = 500 * time.Millisecond
			}
			c := startScriptWith(t, script, cluster.Options{
				Software: customStop{stop: cluster.Stop{Signal: "INT", Codes: []int{7}, Within: within}}})
			ask(t, c.Nodes()[0])
			if err := c.Stop(t.Context(), "n1"); wrong == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, wrong)
			}
			state, err := c.Process(t.Context(), "n1")
			require.NoError(t, err)
			require.Equal(t, tree.Dead, state.State)
			require.Equal(t, strings.Contains(wrong, "cleanly"), len(c.Unexpected()) > 0)
		})
	}
}

// Catches a crash under a wrapper script that goes unreported because the run ends right after it.
func TestTheEndOfARunHidesNoCrashInNamespaces(t *testing.T) {
	c := startScript(t, startHelper+`"$node" "$@"; sleep 1000`)
	n := c.Nodes()[0]
	ask(t, n)
	awaitSighting(t, c, isWatched)
	if response, err := http.Post(n.ClientURL+"/crash", "", nil); err == nil {
		response.Body.Close()
	}
	awaitSighting(t, c, func(s *tree.Sighting) bool { return s.Absent > 0 })
	require.NoError(t, c.Close(t.Context()))
	require.Len(t, c.Unexpected(), 1)
}

// Catches a child's crash or a line of a log file that the next kill erases.
func TestChildCrashesAndLogFilesAreRecordedInNamespaces(t *testing.T) {
	c := startScript(t, `ulimit -c 0; sh -c 'kill -SEGV $$'; sleep 100 & kill -ABRT $!; wait
		echo broken > server.log; exit 7`)
	require.Eventually(t, func() bool { return len(c.Unexpected()) == 1 }, time.Minute, time.Millisecond)
	read := func(name string) string {
		text, _ := os.ReadFile(filepath.Join(c.Options.Dir, "nodes", "n1", nodelog.Dir, name))
		return string(text)
	}
	require.Equal(t, "broken\n", read("file-server.log"))
	if len(nodelog.Gaps(os.DirFS(c.Options.Dir))) > 0 {
		t.Skip("the kernel does not report process events here")
	}
	require.ElementsMatch(t, []string{nodelog.Died + "SIGSEGV", nodelog.ParentSent + "SIGABRT",
		nodelog.Died + "SIGABRT", "", nodelog.Watched, nodelog.Probed + "SIGSEGV", nodelog.Probed + "SIGABRT"},
		slices.DeleteFunc(strings.Split(read(nodelog.KernelFile), "\n"), func(line string) bool {
			return strings.HasPrefix(line, nodelog.Named) // only if the process lived long enough
		}))
}
