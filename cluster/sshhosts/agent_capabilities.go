//go:build linux

package sshhosts

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"coup/cluster"
	"coup/cluster/netns/pid1"
	"coup/cluster/packet"
	"coup/cluster/powerfs"
	"coup/cluster/vdso"
)

// probeMachine tests the machine's capabilities and fills in a.about.
func (a *agent) probeMachine() error {
	ssh, err := currentSSHRoute()
	if err != nil {
		return err
	}
	boot, err := thisBoot()
	if err != nil {
		return err
	}
	_, fresh := os.Stat(filepath.Join(a.directory, dataDir))
	a.about = machineInfo{Address: ssh.to, Processor: runtime.GOARCH, Folder: a.directory, Boot: boot,
		Resumed: fresh == nil}
	able := func(name string, optional bool, detail, remedy string, err error) {
		a.about.Abilities = append(a.about.Abilities, cluster.NewCapability(name, optional, detail, remedy, err))
	}
	able("processes", false, "a kill or pause affects every process of the node",
		"log in as root, or allow user namespaces", pid1.Try())
	if a.packets, err = packet.NewAt(ssh.to); err != nil {
		return fmt.Errorf("%w. Is something else using port %d?", err, packet.ProbePort)
	}
	able(power, true, "a killed node loses its unsynced data", "log in as root, on a kernel with the module fuse",
		rootFor(powerfs.Possible()))
	able(clocks, true, "the clock of any program can be skewed", "none: clock faults work only on raftnode there",
		rootFor(vdso.Possible()))
	if os.Geteuid() != 0 {
		for name, what := range map[string]string{"links": "links can be blocked and degraded", rebooting: "a machine can be restarted",
			slowing: "a disk can be throttled"} {
			able(name, true, "", "log in as root", errors.New(what+" only by root"))
		}
		return nil
	}
	able(rebooting, true, "the machine can be restarted", "", nil)
	able(slowing, true, "a node's disk can be throttled",
		"use a kernel with I/O cgroups, and keep the data on a local disk", tryLimit(filepath.Dir(a.directory)))
	// The SSH connection may come from another machine of the run, because coup runs there or it is a jump host.
	a.packets.Spare(ssh.port, ssh.from)
	features, err := a.packets.Features(context.Background())
	if err != nil {
		return err
	}
	for _, f := range features {
		a.about.Links = a.about.Links || f.OK && !f.Optional
		f.Optional = true
		a.about.Abilities = append(a.about.Abilities, f)
	}
	return nil
}

// rootFor returns err when running as root, and otherwise an error saying that root is required.
func rootFor(err error) error {
	if os.Geteuid() != 0 {
		return errors.New("root privileges are required")
	}
	return err
}
