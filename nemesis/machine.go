package nemesis

import (
	"context"
	"errors"
	"fmt"
	"path"

	"coup/cluster"
	"coup/internal/faultspec"
)

// machineGroup is the group of faults that affect a node's whole machine. They are not in "all", because the machine
// may be shared with other users.
const machineGroup = "machine"

// toHaveMachines requires an environment in which each node has its own machine.
var toHaveMachines Ability = func(c cluster.Cluster) error {
	if _, ok := c.(cluster.Rebooter); !ok {
		return fmt.Errorf("nodes on separate machines, which the %s environment does not have: use --env hosts",
			c.Environment())
	}
	return nil
}

// toAdminister requires machines on which coup has full privileges.
var toAdminister Ability = func(c cluster.Cluster) error {
	if err := toHaveMachines(c); err != nil {
		return err
	}
	return c.(cluster.Rebooter).Reboots()
}

// onMachine returns a custom fault that runs shell scripts on a node's machine. In each script, $0 is the run's
// directory on that machine. Files left there are removed with the directory.
func onMachine(begin, end, proof string) Own {
	script := func(text string) Command {
		return func(l cluster.Launch) []string { return []string{"sh", "-c", text, path.Dir(l.Kept)} }
	}
	return Own{Begin: script(begin), End: script(end), Proof: script(proof), Bound: customTimeout}
}

// as fills in f so that it runs the commands of o as a machine fault.
func (o Own) as(f Fault) Fault {
	o.Name = f.Name
	f.Groups, f.OnRequest, f.Leaderless, f.KeepsQuorum, f.Minimum = []string{machineGroup}, true, true, true, 3
	f.Uses, f.Evidence = []Ability{toCommand, toAdminister}, []Evidence{OfCommand}
	if f.Do == nil {
		f.Do = o.do
	}
	return f
}

const forTimeServices = `for s in chrony chronyd systemd-timesyncd ntpsec ntp ntpd openntpd; do `

// cluster/sshhosts also reads the file stopped-services, to restart the services if coup cannot.
var stopTime = onMachine(
	forTimeServices+`systemctl is-active --quiet $s && systemctl stop $s && echo $s >>"$0/stopped-services"; done
[ -s "$0/stopped-services" ] || { echo "no time service runs there" >&2; exit 1; }`,
	`while read -r s; do systemctl start $s || exit 1; done <"$0/stopped-services" && rm "$0/stopped-services"`,
	forTimeServices+`systemctl is-active --quiet $s && echo $s runs; done; true`,
).as(Fault{
	Name: "stop-time", Class: ClassOperator, Proof: "the services running on the machine",
	Effect:  Effect{Files: faultspec.FilesIntact},
	Summary: "stop the time service of one machine, so that its clock drifts",
})

// The host-agent subcommands are implemented in cluster/sshhosts.
var slowDisk = onMachine(
	`exec "$COUP" host-agent slow-disk "$0"`, `exec "$COUP" host-agent free-disk "$0"`,
	`exec "$COUP" host-agent time-disk "$0"`,
).as(Fault{
	Name: "slow-disk", Class: ClassOperator, Proof: "the duration of a synced write on the machine",
	Effect:  Effect{Files: faultspec.FilesDelayed},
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

var noSpace = filling.as(Fault{
	Name: "no-space", Class: ClassOperator, Proof: "whether 64 KiB can be written on the machine", Do: fill,
	Effect:  mayExit(faultspec.FilesRefused),
	Summary: "fill the disk of one machine with a file; the node may exit, and restarts later",
	Suits: func(c cluster.Cluster) error {
		if cluster.TraitsOf(c).Attached != nil {
			return errors.New("no-space needs nodes that coup started, because it fills the disk that they run on")
		}
		return nil
	},
})

// fill fills the disk of a machine. From then on, its node is allowed to exit for lack of space.
func fill(ctx context.Context, s *Scene) (Installed, Outcome) {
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
	installed, outcome := o.do(ctx, s)
	if c, begun := installed.(*customFault); begun {
		// The node must run again once space has been freed.
		return Compose(s.Cluster, c).Then(func(ctx context.Context, healed *Outcome) error {
			err := c.Revive(ctx, node)
			if err == nil {
				healed.Processes, err = c.InState(ctx, []string{node}, "running")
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
