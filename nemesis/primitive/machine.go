package primitive

import (
	"context"
	"errors"
	"fmt"
	"path"

	"coup/cluster"
	"coup/internal/faultspec"
	"coup/nemesis"
)

// machineGroup is the group of faults that affect a node's whole machine. They are not in "all", because the machine
// may be shared with other users.
const machineGroup = "machine"

// toHaveMachines requires an environment in which each node has its own machine.
var toHaveMachines nemesis.Ability = func(c cluster.Cluster) error {
	if _, ok := c.(cluster.Rebooter); !ok {
		return fmt.Errorf("nodes on separate machines, which the %s environment does not have: use --env hosts",
			c.Environment())
	}
	return nil
}

// toAdminister requires machines on which coup has full privileges.
var toAdminister nemesis.Ability = func(c cluster.Cluster) error {
	if err := toHaveMachines(c); err != nil {
		return err
	}
	return c.(cluster.Rebooter).Reboots()
}

// onMachine returns a custom fault that runs shell scripts on a node's machine. In each script, $0 is the run's
// directory on that machine. Files left there are removed with the directory.
func onMachine(begin, end, proof string) nemesis.Own {
	script := func(text string) nemesis.Command {
		return func(l cluster.Launch) []string { return []string{"sh", "-c", text, path.Dir(l.Kept)} }
	}
	return nemesis.Own{Begin: script(begin), End: script(end), Proof: script(proof), Bound: nemesis.CommandTimeout}
}

// asMachineFault fills in f so that it runs the commands of o as a machine fault.
func asMachineFault(o nemesis.Own, f nemesis.Fault) nemesis.Fault {
	o.Name = f.Name
	f.Groups, f.OnRequest, f.Leaderless, f.KeepsQuorum, f.Minimum = []string{machineGroup}, true, true, true, 3
	f.Uses, f.Evidence = []nemesis.Ability{nemesis.ToCommand, toAdminister}, []nemesis.Evidence{nemesis.OfCommand}
	if f.Do == nil {
		f.Do = o.Install
	}
	return f
}

const forTimeServices = `for s in chrony chronyd systemd-timesyncd ntpsec ntp ntpd openntpd; do `

// cluster/sshhosts also reads the file stopped-services, to restart the services if coup cannot.
var stopTime = asMachineFault(onMachine(
	forTimeServices+`systemctl is-active --quiet $s && systemctl stop $s && echo $s >>"$0/stopped-services"; done
[ -s "$0/stopped-services" ] || { echo "no time service runs there" >&2; exit 1; }`,
	`while read -r s; do systemctl start $s || exit 1; done <"$0/stopped-services" && rm "$0/stopped-services"`,
	forTimeServices+`systemctl is-active --quiet $s && echo $s runs; done; true`,
), nemesis.Fault{
	Name: "stop-time", Class: nemesis.ClassOperator, Proof: "the services running on the machine",
	Effect:  nemesis.Effect{Files: faultspec.FilesIntact},
	Summary: "stop the time service of one machine, so that its clock drifts",
})

// The host-agent subcommands are implemented in cluster/sshhosts.
var slowDisk = asMachineFault(onMachine(
	`exec "$COUP" host-agent slow-disk "$0"`, `exec "$COUP" host-agent free-disk "$0"`,
	`exec "$COUP" host-agent time-disk "$0"`,
), nemesis.Fault{
	Name: "slow-disk", Class: nemesis.ClassOperator, Proof: "the duration of a synced write on the machine",
	Effect:  nemesis.Effect{Files: faultspec.FilesDelayed},
	Summary: "throttle the disk of one node to five writes per second, using the kernel of its machine",
	Suits: func(c cluster.Cluster) error {
		if err := c.(cluster.DiskThrottler).Slows(); err != nil {
			return fmt.Errorf("slow-disk needs %w", err)
		}
		return nil
	},
})

var filling = onMachine(
	// Root can also use reserved blocks, whose number no command reports, so the script tries ever smaller sizes.
	`i=0; k=$(df -kP "$0" | awk 'NR == 2 { print $2 }')
while [ $k -ge 4 ]; do fallocate -l ${k}K "$0/ballast-$i" 2>/dev/null || { rm -f "$0/ballast-$i"; k=$((k / 2)); }; i=$((i + 1)); done`,
	`rm -f "$0"/ballast-*`,
	`if head -c 65536 /dev/zero 2>/dev/null >"$0/trial"; then echo "there is room"; else echo "there is no room"; fi; rm -f "$0/trial"`,
)

var noSpace = asMachineFault(filling, nemesis.Fault{
	Name: "no-space", Class: nemesis.ClassOperator, Proof: "whether 64 KiB can be written on the machine", Do: fill,
	Effect:  nemesis.MayExit(faultspec.FilesRefused),
	Summary: "fill the disk of one machine with a file; the node may exit, and restarts later",
	Suits: func(c cluster.Cluster) error {
		if cluster.TraitsOf(c).Attached != nil {
			return errors.New("no-space needs nodes that coup started, because it fills the disk that they run on")
		}
		return nil
	},
})

// fill fills the disk of a machine. From then on, its node is allowed to exit for lack of space.
func fill(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	nodes, node := s.Cluster.(interface {
		cluster.Killer
		cluster.ExitExplainer
	}), ""
	o := filling
	o.Name = "no-space"
	o.Begin = func(l cluster.Launch) []string {
		node = l.ID
		nodes.ExpectExit(node, noSpaceText)
		return filling.Begin(l)
	}
	installed, outcome := o.Install(ctx, s)
	if installed != nil {
		m := nemesis.Executor{Cluster: s.Cluster}
		// The node must run again once space has been freed.
		return nemesis.Compose(s.Cluster, installed).Then(func(ctx context.Context, healed *nemesis.Outcome) error {
			err := m.Revive(ctx, node)
			if err == nil {
				healed.Processes, err = m.InState(ctx, []string{node}, "running")
			}
			if err == nil {
				nodes.ExpectExit(node, "")
			}
			return err
		}), outcome
	}
	if node != "" {
		nodes.ExpectExit(node, "")
	}
	return installed, outcome
}

// noSpaceText is the error text for ENOSPC.
const noSpaceText = "no space left on device"

// MachineFaults lists the faults that run commands on the machine of a node.
var MachineFaults = []nemesis.Fault{
	slowDisk, noSpace, stopTime,
}
