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

// look tests the machine's capabilities and fills in a.about.
func (a *agent) look() error {
	ssh, err := wayHere()
	if err != nil {
		return err
	}
	boot, err := thisBoot()
	if err != nil {
		return err
	}
	_, fresh := os.Stat(filepath.Join(a.folder, dataFolder))
	a.about = about{Address: ssh.to, Processor: runtime.GOARCH, Folder: a.folder, Boot: boot, Resumed: fresh == nil}
	able := func(name string, optional bool, detail, remedy string, err error) {
		a.about.Abilities = append(a.about.Abilities, cluster.Tried(name, optional, detail, remedy, err))
	}
	able("processes", false, "a kill or a pause hits all that runs in the node",
		"log in as root, or allow user namespaces", pid1.Try())
	if a.packets, err = packet.New(); err != nil {
		return fmt.Errorf("%w. Is something else using port %d?", err, packet.ProbePort)
	}
	able(power, true, "a killed node loses what it has not synced", "log in as root, on a kernel with the module fuse",
		rootFor(powerfs.Possible()))
	able(clocks, true, "the machine can tell any program another time", "none: only raftnode's clock goes wrong there",
		rootFor(vdso.Possible()))
	if os.Geteuid() != 0 {
		for name, what := range map[string]string{"links": "links are cut and disturbed", rebooting: "a machine is restarted",
			slowing: "a disk is made slow"} {
			able(name, true, "", "log in as root", errors.New(what+" by root alone"))
		}
		return nil
	}
	able(rebooting, true, "the machine can be restarted", "", nil)
	able(slowing, true, "the disk of a node can be made slow",
		"a kernel with control groups for disks, and data on a disk of the machine", tryLimit(filepath.Dir(a.folder)))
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
		return errors.New("only root may do it")
	}
	return err
}
