// Package docker runs a cluster as containers on any daemon that implements the Docker API. It either creates the
// containers or attaches to existing ones.
//
// For each node that it creates, a helper container owns the network namespace, so a node that is killed and restarted
// keeps its address, its published ports and its packet rules. Unless the system supplies an image, the node's image is
// built FROM scratch and contains no part of coup.
//
// No container is privileged. The network helper has only NET_ADMIN, the clock helper SYS_PTRACE and DAC_OVERRIDE, and
// a node with such an image no capabilities. Only [Environment.DiskHelper] needs more.
//
// The package does not pull images. docker pull already knows the user's registries and credentials, and this way a
// mistyped image name is rejected at once. Nor does it kill a container that Docker removes on exit (--rm), because
// that could only be recreated without its data, which is not what a crash does.
package docker

import "coup/docker/containerpool"

// Environment starts clusters in Docker. The zero value is ready to use.
type Environment struct {
	// Agent is the path of a static binary that runs packet.Serve on port 4901 when called as
	// "<binary> packet-agent"; empty means this executable.
	Agent string
	// DiskHelper starts a helper that serves the nodes' volumes, to simulate power loss and disk faults. The helper has
	// nearly full root privileges on the Docker host. Without it, coup serves the volumes of the containers that it
	// creates if it runs as root on that host.
	DiskHelper bool
	// Library creates, starts and removes the containers. The command line passes dockertest; nil means Moby's client.
	Library containerpool.Library
	// TrialFile, if set, is where Capabilities keeps its result for an hour, which saves the next process a few seconds.
	TrialFile string
}
