//go:build linux

package netns

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"coup/cluster"
	"coup/cluster/netns/pid1"
	"coup/cluster/nodes"
	"coup/cluster/packet"
	"coup/cluster/powerfs"
	"coup/cluster/vdso"
)

const namespacesRemedy = "allow user namespaces (sysctl user.max_user_namespaces, kernel.unprivileged_userns_clone=1, kernel.apparmor_restrict_unprivileged_userns=0), or run as root"

// Capabilities tests, in a separate process, whether this machine supports what the environment needs. The program's
// main function must call Init.
func Capabilities(ctx context.Context) []cluster.Capability {
	found, err := tryInside(ctx)
	if errors.Is(err, context.DeadlineExceeded) { // a machine that forbids namespaces refuses them at once
		return []cluster.Capability{{Name: "namespaces", Detail: "the test of the namespaces did not finish in time",
			Remedy: "the machine may be overloaded: try again when it is less busy"}}
	} else if err != nil {
		return []cluster.Capability{{Name: "namespaces", Detail: err.Error(), Remedy: namespacesRemedy}}
	}
	made := cluster.Capability{Name: "namespaces", OK: true, Detail: "user, network, mount and PID namespaces"}
	return append([]cluster.Capability{made}, found...)
}

// probed holds the result of the first successful probe. A run needs it twice, and it takes about half a second.
var probed atomic.Pointer[[]cluster.Capability]

// tryInside runs check in new namespaces, unless this process has already done so.
func tryInside(ctx context.Context) ([]cluster.Capability, error) {
	if found := probed.Load(); found != nil {
		return slices.Clone(*found), nil
	}
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var out, failure bytes.Buffer
	child, err := startInside(forCheck, func(c *exec.Cmd) { c.Stdout, c.Stderr = &out, &failure })
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = child.Process.Kill() })
	defer stop()
	if err := child.Wait(); err != nil {
		return nil, errors.Join(ctx.Err(), fmt.Errorf("the probe inside the namespaces failed: %w: %s", err, failure.Bytes()))
	}
	var found []cluster.Capability
	if err := json.Unmarshal(out.Bytes(), &found); err != nil {
		return nil, fmt.Errorf("the probe inside the namespaces returned no valid result; does main call netns.Init? %w", err)
	}
	probed.Store(new(slices.Clone(found)))
	return found, nil
}

// check runs the tests for Capabilities, writes the results to w as JSON, and returns the exit code.
func check(w io.Writer) int {
	found := []cluster.Capability{
		cluster.NewCapability("processes", false, "a kill or pause affects every process of a node", namespacesRemedy, pid1.Try()),
		cluster.NewCapability("proc", true, "a private /proc", "none needed: the machine's /proc is used instead", mountProc()),
		cluster.NewCapability("links", false, "a bridge and veth pairs that carry packets",
			"load the kernel modules bridge and veth; "+namespacesRemedy, tryLinks()),
		cluster.NewCapability("power", true, "a killed node loses its unsynced data",
			"load the kernel module fuse, and let coup open "+powerfs.Device, powerfs.Possible()),
		cluster.NewCapability("clocks", true, "the clock of any program can be skewed", "allow ptrace; without it, clock faults work only on raftnode",
			vdso.Possible()),
		cluster.NewCapability("users", true, "a node can run as any user and group",
			"run coup as root, for start scripts that switch to another user, such as Patroni's", Users()),
	}
	if features, err := tryFeatures(); err == nil {
		found = append(found, features...)
	}
	if json.NewEncoder(w).Encode(found) != nil {
		return 1
	}
	return 0
}

// Users returns an error if the processes of a node cannot change their user. Call it inside the run's namespaces.
func Users() error {
	if ids, err := os.ReadFile("/proc/self/setgroups"); err != nil || strings.TrimSpace(string(ids)) != "allow" {
		return errors.New("every process of a node runs as root, inside its user namespace only")
	}
	return nil
}

// tryLinks connects two network namespaces, cuts the link between them, and restores it.
func tryLinks() (err error) {
	if err := loopbackUp(); err != nil {
		return err
	}
	n, err := newNetwork(2)
	defer func() { err = errors.Join(err, n.close()) }()
	if err != nil {
		return err
	}
	network := packet.NewNetwork(map[string]packet.Member{
		"n1": {Address: n.ports[0].address(), Endpoint: n.ports[0].agent},
		"n2": {Address: n.ports[1].address(), Endpoint: n.ports[1].agent},
	})
	ctx := context.Background()
	links := []cluster.Link{{From: "n1", To: "n2"}}
	if err := network.Settle(ctx, nodes.SettleBound); err != nil {
		return err
	}
	if err := network.Cut(ctx, links); err != nil {
		return err
	}
	if p, err := network.Probe(ctx, links); err != nil || p[0].Received != 0 {
		return errors.Join(errors.New("packets still cross a blocked link"), err)
	}
	return network.Restore(ctx, links)
}
