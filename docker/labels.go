package docker

import (
	"os"
	"strings"

	"coup/cluster"
)

// The labels on everything that a run creates.
const (
	labelRun   = "coup.run"
	labelOwner = "coup.owner" // a cluster.Owner
	labelHost  = "coup.host"  // the machine on which the owner runs
	labelNode  = "coup.node"
	labelOwns  = "coup.owns"  // on helpers: ownsNetwork or ownsDisks
	labelGuest = "coup.guest" // on helpers of attached containers: the IDs of those containers
	labelImage = "coup.image" // only on images, which outlive their run
	// labelProgram holds the SHA-256 of the program in an image that coup built.
	labelProgram = "coup.program"
)

const (
	ownsNetwork = "network"
	ownsDisks   = "disks"
)

func runLabels(run string) (map[string]string, error) {
	self, err := cluster.Self()
	if err != nil {
		return nil, err
	}
	host, err := thisMachine()
	if err != nil {
		return nil, err
	}
	return map[string]string{labelRun: run, labelOwner: self.String(), labelHost: host}, nil
}

// thisMachine returns the host name and the machine ID. The name alone may not be unique among the machines that share
// a daemon.
func thisMachine() (string, error) {
	name, err := os.Hostname()
	if id, failed := os.ReadFile("/etc/machine-id"); failed == nil {
		name += " " + strings.TrimSpace(string(id))
	}
	return name, err
}

// orphaned reports whether the process that created an object with these labels is known to be dead. It returns false
// for a process on another machine.
func orphaned(labels map[string]string) bool {
	host, err := thisMachine()
	if err != nil || labels[labelHost] != host {
		return false
	}
	owner, err := cluster.ParseOwner(labels[labelOwner])
	return err == nil && !owner.Alive()
}
