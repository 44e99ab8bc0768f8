//go:build linux

package netns

import (
	"errors"
	"fmt"
	"os"
	"os/signal"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"coup/cluster"
	"coup/cluster/procwatch"
	"coup/cluster/tree"
	programs "coup/internal/process"
)

// errOutside is returned by Start in a process that was not started by Enter.
var errOutside = errors.New("netns: not inside the run's namespaces")

// variable is the environment variable that tells a re-executed process its purpose.
const (
	variable = "COUP_NETNS"
	forCheck = "check" // any other value is the cluster.Owner of the run
)

// owner is the parent process that called Enter. It is nil outside the namespaces.
var owner *cluster.Owner

// Init must be the first call in main and in TestMain. It normally does nothing. In a process that Enter started, it
// finishes setting up the namespaces. In a process that Capabilities started, it runs the tests and exits.
func Init() {
	purpose := os.Getenv(variable)
	if purpose == "" || os.Getpid() != 1 {
		return
	}
	os.Unsetenv(variable)
	procwatch.Inherit()
	if purpose == forCheck {
		os.Exit(check(os.Stdout))
	}
	if err := settle(purpose); err != nil {
		fmt.Fprintf(os.Stderr, "netns: %v\n", err)
		os.Exit(255)
	}
}

// Inside reports whether this process is pid 1 of namespaces that Enter created.
func Inside() bool { return owner != nil }

func settle(purpose string) error {
	o, err := cluster.ParseOwner(purpose)
	if err != nil {
		return err
	}
	tree.ServerSockets()     // it takes its variable out of the environment
	programs.ForgetProxies() // no proxy is reachable from this network
	_ = mountPrivateTmp()    // CheckApart reports a failure
	// If mounting a new /proc is not permitted, the host's /proc is used; see package tree.
	_ = mountProc()
	if err := loopbackUp(); err != nil {
		return err
	}
	// coup reads /proc/net/tcp until it has found a node's server, and each read walks the whole hash table of TCP
	// connections. Since Linux 6.1, the namespaces created from this one can have small tables instead of the host's.
	_ = os.WriteFile("/proc/sys/net/ipv4/tcp_child_ehash_entries", []byte("4096"), 0)
	// Suspending this process would stall the run but not its nodes.
	signal.Ignore(unix.SIGTSTP, unix.SIGTTIN, unix.SIGTTOU)
	owner = &o
	return nil
}

func stopPropagation() error {
	// Unmounts must still arrive from outside. A private copy of a mount would keep its file system alive, and a run in
	// Docker waits for its own to disappear after each kill.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return fmt.Errorf("stop mounts from propagating to the machine: %w", err)
	}
	return nil
}

func mountProc() error {
	if err := stopPropagation(); err != nil {
		return err
	}
	if err := unix.Mount("proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return fmt.Errorf("mount /proc: %w", err)
	}
	return nil
}

func loopbackUp() error {
	lo, err := netlink.LinkByName("lo")
	if err != nil {
		return fmt.Errorf("find lo: %w", err)
	}
	if err := netlink.LinkSetUp(lo); err != nil {
		return fmt.Errorf("set lo up: %w", err)
	}
	return nil
}
