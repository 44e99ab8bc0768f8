// Package file lets coup test any system that a user describes by a TOML file and a client program.
package file

import (
	"maps"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/nemesis"
	"coup/systems"
)

// System is a system that a file describes.
type System struct {
	description
	folder   string // of the file: programs are looked for from there
	nodes    int    // how many there are; 0 is for any number
	failover time.Duration
	stop     cluster.Stop      // that of the description
	ready    time.Duration     // likewise
	built    string            // the image of Build
	made     map[string]string // the paths of Programs
	release  string            // of Debian, whose Packages are tested in place of this machine's; empty for none
	root     string            // where those are
	bare     bool              // nodes run on this machine, without the image
	to       cluster.Attachment
	leads    bool     // the client program tells who leads
	scans    bool     // and reads all keys that begin with a text
	declared []string // the client program's response to hello
	faults   []nemesis.Fault
	admins   *adminPrograms
}

var _ systems.System = (*System)(nil)

// containers reports whether nodes are made of an image.
func (s *System) containers() bool { return !s.bare && (s.Image != "" || s.Build != "") }

// attached reports whether somebody else makes the nodes.
func (s *System) attached() bool {
	return len(s.to.Containers) > 0 || s.to.Project != "" || s.to.Compose != "" || s.to.OnMachines()
}

// Name implements cluster.Software.
func (s *System) Name() string { return s.description.Name }

// Workloads implements systems.WorkloadLister.
func (s *System) Workloads() []string { return s.description.Workloads }

// Isolation implements systems.Isolating.
func (s *System) Isolation() string { return s.description.Isolation }

// Traits implements cluster.Software.
func (s *System) Traits() cluster.Traits {
	t := cluster.Traits{Leader: s.leads, Scans: s.scans, Failover: s.failover, Containers: s.containers(), Port: s.Port,
		Ports: s.Ports, Start: s.ready,
		Services: slices.Sorted(maps.Keys(s.Service)), Nodes: s.nodes}
	if s.attached() {
		t.Containers, t.Attached = !s.to.OnMachines(), &s.to
	}
	return t
}

// OwnClient implements systems.OwnClient.
func (s *System) OwnClient() string {
	return "the client program, " + strings.Join(s.Client, " ") + ","
}

// Arguments implements systems.OwnArguments.
func (s *System) Arguments() []string { return s.Start }

// Signs implements systems.System.
func (s *System) Signs() systems.ExitPatterns {
	signs := systems.CommonExitPatterns()
	signs.Broken = append(slices.Clone(s.Broken), signs.Broken...)
	return signs
}
