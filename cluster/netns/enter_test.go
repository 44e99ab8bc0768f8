//go:build linux

package netns

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakenode"
)

// actVariable makes the test binary act as a command that enters the namespaces.
const actVariable = "COUP_NETNS_TEST"

// act implements that command. Outside the namespaces it enters them, and inside it plays the given role.
func act(role string) int {
	if !Inside() {
		code, err := Enter()
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 99
		}
		return code
	}
	switch role {
	case "exit":
		return 42
	case "result":
		return runUntilResult()
	case "hangup":
		if signal.Ignored(syscall.SIGHUP) {
			return 42
		}
	case "signal":
		signals := make(chan os.Signal, 1)
		signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
		fmt.Println("ready")
		fmt.Println((<-signals).String())
		return 3
	case "cluster":
		c, err := Start(context.Background(), cluster.Options{
			Nodes: 1, Software: fakenode.System{}, Binary: os.Getenv("NODE"), Dir: os.Getenv("DIR"),
			NodeArguments: []string{"--extra", os.Getenv("MARK")},
		})
		if err != nil {
			fmt.Println(err)
			return 1
		}
		fmt.Println("ready", c.(*local).temp)
		select {}
	}
	return 98
}

func actor(role string, environment ...string) *exec.Cmd {
	c := exec.Command("/proc/self/exe")
	c.Env = append(append(os.Environ(), actVariable+"="+role), environment...)
	c.Stderr = os.Stderr
	return c
}

// Catches an exit code, and with it a verdict, that is lost when leaving the namespaces.
func TestEnterReturnsTheExitCode(t *testing.T) {
	needNamespaces(t)
	err := actor("exit").Run()
	var failed *exec.ExitError
	require.ErrorAs(t, err, &failed)
	require.Equal(t, 42, failed.ExitCode())
}

// Catches a run under nohup that exits when its terminal is closed.
func TestEnterRespectsNohup(t *testing.T) {
	needNamespaces(t)
	signal.Ignore(syscall.SIGHUP)
	defer signal.Reset(syscall.SIGHUP)
	c := actor("hangup")
	require.Error(t, c.Run())
	require.Equal(t, 42, c.ProcessState.ExitCode())
}

// Catches a signal to the command that never reaches the run inside.
func TestEnterForwardsSignals(t *testing.T) {
	needNamespaces(t)
	for _, s := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		c := actor("signal")
		out, err := c.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, c.Start())
		lines := bufio.NewScanner(out)
		require.True(t, lines.Scan())
		require.NoError(t, c.Process.Signal(s))
		require.True(t, lines.Scan())
		require.Equal(t, s.String(), lines.Text())
		require.Error(t, c.Wait())
		require.Equal(t, 3, c.ProcessState.ExitCode())
	}
}

// Catches nodes that outlive a command killed by SIGKILL, and a Clean that misses leftover resources or removes those
// of a live run.
func TestNothingOutlivesTheCommand(t *testing.T) {
	needNamespaces(t)
	node := buildNode(t)
	t.Setenv("TMPDIR", t.TempDir()) // ignore the leftovers of other runs
	mark := fmt.Sprintf("mark-%d-%d", os.Getpid(), time.Now().UnixNano())
	c := actor("cluster", "NODE="+node, "DIR="+t.TempDir(), "MARK="+mark)
	out, err := c.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, c.Start())
	lines := bufio.NewScanner(out)
	require.True(t, lines.Scan())
	temp, ok := strings.CutPrefix(lines.Text(), "ready ")
	require.True(t, ok, lines.Text())
	require.Eventually(t, func() bool { return alive(mark) }, 10*time.Second, 10*time.Millisecond)

	found, err := Clean(t.Context(), true)
	require.NoError(t, err)
	removed, err := Clean(t.Context(), false)
	require.Equal(t, found, removed, "a dry run finds the same, and removes nothing")
	require.NoError(t, err)
	require.NotContains(t, removed, temp)
	require.DirExists(t, temp)

	require.NoError(t, c.Process.Kill())
	require.Error(t, c.Wait())
	require.Eventually(t, func() bool { return !alive(mark) }, 10*time.Second, 10*time.Millisecond,
		"a node outlives its command")
	removed, err = Clean(t.Context(), false)
	require.NoError(t, err)
	require.Contains(t, removed, temp)
	require.NoDirExists(t, temp)
}

// alive reports whether a running process has mark in its command line.
func alive(mark string) bool {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range files {
		if line, err := os.ReadFile(file); err == nil && bytes.Contains(line, []byte(mark)) {
			return true
		}
	}
	return false
}

// Catches an environment that is reported as usable although its trial run failed, and the reverse.
func TestCapabilities(t *testing.T) {
	needNamespaces(t)
	names := map[string]bool{}
	for _, c := range Capabilities(t.Context()) {
		names[c.Name] = c.OK
		require.NotEmpty(t, c.Detail)
		require.NotContains(t, c.Detail, "unreachable", "it was tried where nothing is up")
		require.Equal(t, c.OK, c.Remedy == "", c.Name)
	}
	require.NoError(t, cluster.RequireCapabilities(Capabilities(t.Context())))
	for _, name := range []string{"namespaces", "links", "nf_tables"} {
		require.True(t, names[name], name)
	}
	require.Contains(t, names, "sch_netem")
}

// Catches a cluster started where its processes would outlive the run.
func TestStartOutside(t *testing.T) {
	saved := owner
	owner = nil
	defer func() { owner = saved }()
	_, err := Start(t.Context(), cluster.Options{Nodes: 1})
	require.ErrorIs(t, err, errOutside)
}
