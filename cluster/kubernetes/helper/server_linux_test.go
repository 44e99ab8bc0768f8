package helper

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A fixture is a server that guards one process, which stands in for a container.
type fixture struct {
	Client
	server      *server
	process     container
	terminating chan os.Signal
	ended       chan error
}

var ids = []string{"main"}

func newFixture(t *testing.T) fixture {
	child := exec.Command("sleep", "600")
	require.NoError(t, child.Start())
	t.Cleanup(func() { _, _ = child.Process.Kill(), child.Wait() })
	f := fixture{terminating: make(chan os.Signal), ended: make(chan error, 1),
		process: container{ids[0], func(pid int) bool { return pid == child.Process.Pid }}}
	f.server = &server{controlSocket: "@" + rand.Text(), guardSocket: "@" + rand.Text(), lease: time.Hour,
		container: func(string) container { return f.process }}
	f.HTTP = &http.Client{Transport: &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", f.server.controlSocket)
	}}}
	go func() { f.ended <- f.server.run(t.Context(), false, f.terminating) }()
	eventually(t, func() bool { return f.Guard(t.Context(), ids[0]) == nil })
	eventually(t, func() bool { s, _ := f.Status(t.Context(), true); return s.Alive[ids[0]] })
	return f
}

func eventually(t *testing.T, condition func() bool) {
	t.Helper()
	require.Eventually(t, condition, time.Minute, 5*time.Millisecond)
}

func (f fixture) apply(t *testing.T, a Action) string {
	states, err := f.Apply(t.Context(), a, ids)
	require.NoError(t, err)
	return states[0].State
}

func (f fixture) expireLease() {
	f.server.mu.Lock()
	defer f.server.mu.Unlock()
	f.server.renewed = time.Time{}
}

func TestFaultsEndWithTheLease(t *testing.T) {
	for action, state := range map[Action]string{Pause: "running", Doom: "dead"} {
		f := newFixture(t)
		require.Equal(t, "paused", f.apply(t, action))
		require.NoError(t, f.Hold(t.Context(), true))
		f.expireLease()
		require.NoError(t, <-f.ended)
		require.Equal(t, state, f.process.state().State, "after %s", action)
	}
}

func TestAServerOutlivesADeletedPodOnlyWhileItHoldsIt(t *testing.T) {
	f := newFixture(t)
	f.terminating <- syscall.SIGTERM
	eventually(t, func() bool { s, _ := f.Status(t.Context(), true); return s.Terminating })
	require.False(t, f.server.over(), "clients must reach a container that is shutting down")
	require.NoError(t, f.Hold(t.Context(), true))
	require.Equal(t, "dead", f.apply(t, Kill))
	require.False(t, f.server.over())
	require.NoError(t, f.Hold(t.Context(), false))
	require.NoError(t, <-f.ended)
}

const roleVariable = "COUP_TEST_ROLE"

// The test runs itself as PID 1 of a new PID namespace, and that runs itself as the guard.
func TestTheFirstProcessIsPausedAndKilledInNamespaces(t *testing.T) {
	self := func(role string) *exec.Cmd {
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), roleVariable+"="+role)
		return cmd
	}
	switch os.Getenv(roleVariable) {
	case "first":
		if syscall.Mount("proc", "/proc", "proc", 0, "") != nil {
			os.Exit(3)
		}
		guard := self("guard")
		guard.Stdout = os.Stdout
		t.Fatal("the guard has exited:", guard.Run())
	case "guard":
		c := container{has: func(pid int) bool { return pid == 1 }}
		for _, a := range []Action{Pause, Resume, Pause} {
			require.NoError(t, c.apply(a))
			fmt.Print(c.state().State, " ")
		}
		t.Fatal("the guard has survived:", c.apply(Kill))
	}
	first := self("first")
	first.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWPID | syscall.CLONE_NEWNS,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}}
	output, err := first.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() == 3 {
		t.Skip("this machine cannot create a PID namespace:", err)
	}
	require.EqualError(t, err, "signal: killed", "%s", output)
	require.Equal(t, "paused running paused ", string(output))
}
