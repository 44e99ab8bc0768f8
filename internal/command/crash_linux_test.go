package command

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster/netns"
	"coup/internal/command/cli"
	"coup/internal/command/testbed"
	"coup/internal/process"
)

// endVariable makes the test binary a command that ends in the named way. Its argument says where.
const endVariable = "COUP_TEST_END"

var ends = map[string]func() int{
	"inconclusive": func() int { return 2 },
	"violation":    func() int { return 1 },
	"panic":        func() int { panic("in main") },
	"goroutine":    func() int { go panic("elsewhere"); select {} },
	"fatal":        func() int { new(sync.Mutex).Unlock(); return 0 },
	"memory": func() int {
		if syscall.Setrlimit(syscall.RLIMIT_DATA, &syscall.Rlimit{Cur: 1 << 30, Max: 1 << 30}) != nil {
			return 0
		}
		runtime.KeepAlive(make([]byte, 2<<30))
		return 0
	},
}

func init() {
	end := ends[os.Getenv(endVariable)]
	if end == nil {
		return
	}
	netns.Init()
	os.Exit(guardExitCode(func() int {
		if os.Args[1] == "netns" {
			namespaces, _ := testApp().FindEnvironment(testbed.Namespaces)
			if code, entered := errors.AsType[cli.ExitCode](enter(namespaces)); entered {
				return int(code)
			}
		}
		return end()
	}))
}

// Catches a crash of coup that a CI job takes for an inconclusive run.
func TestACrashIsNotInconclusive(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	for _, where := range []string{"plain", "netns", "container"} {
		t.Run(where, func(t *testing.T) {
			t.Parallel()
			command := func(end string) *exec.Cmd {
				cmd := exec.Command(self, where)
				cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), endVariable+"="+end) // a crash may dump core
				if where == "container" {
					cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWPID}
				}
				return cmd
			}
			probe := exec.Command(self, "-test.run=^$")
			probe.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
				UidMappings: []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}}}
			if where != "plain" && probe.Run() != nil {
				t.Skip("namespaces are unavailable")
			}
			for end := range ends {
				cmd := command(end)
				output, _ := cmd.CombinedOutput()
				switch code := cmd.ProcessState.ExitCode(); {
				case end == "inconclusive" || end == "violation":
					require.Equal(t, ends[end](), code, "%s: %s", end, output)
				case where == "plain" && end != "panic":
					require.True(t, process.Aborted(cmd.ProcessState), "%s: %s", end, output)
				default:
					require.Equal(t, cli.ExitHarness, code, "%s: %s", end, output)
					require.Contains(t, string(output), "goroutine ", end)
				}
			}
		})
	}
}
