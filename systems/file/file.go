// Package file lets coup test any system that a user describes with a TOML file and a client program.
//
// The system file says how to start a node, or where nodes are already running. The client program can be written in
// any language: coup sends it one request per line as JSON on standard input, and reads one response per line from its
// standard output.
package file

import (
	"maps"
	"slices"
	"strings"
	"time"

	"coup/checker/model"
	"coup/cluster"
	"coup/cluster/buildlog"
	"coup/nemesis"
	"coup/systems"
	"coup/systems/sqlclient"
)

// A System is a system under test that a TOML file describes.
type System struct {
	description
	own          description // as typed, and without what it inherits
	repeated     []string    // warnings about repeated keys
	ofFaultsFile []string    // warnings from DefineFaults
	dir          string      // the file's directory, against which programs are resolved
	nodes        int         // required number of nodes; 0 for any
	failover     time.Duration
	stop         cluster.Stop        // parsed from description.Stop
	ready        time.Duration       // parsed from description.Ready
	convert      func([]byte) []byte // see ReadAttached; may be nil
	built        string              // ID of the image built from Build
	content      string              // digest of the input of Build or Compose
	buildLog     *buildlog.Log       // nil until something is built
	made         map[string]string   // paths of the built Programs, by name
	release      string              // the Debian release or exact version of the Packages; empty for the installed ones
	root         string              // where that release is unpacked
	bare         bool                // nodes run directly on this machine, without the image
	to           cluster.Attachment
	leads        bool     // the client program supports the request role
	scans        bool     // the client program supports prefix scans
	declared     []string // the client program's response to hello
	// concurrent means that one process of the client program can serve many clients.
	concurrent bool
	faults     []nemesis.Fault
	admins     *adminPrograms
	probe      systems.Settings // of the connection that Form uses

	database      *sqlclient.Database // nil without a table [sql]
	builtInClient bool                // the run uses database instead of the client program

	clockOffset time.Duration // parsed from description.MaxClockOffset

	growthLimits map[string]float64 // parsed from description.MaxGrowth
	transport    *transport
	endpoint     func(node string) *Endpoint // nil unless the nodes are endpoints
}

var _ systems.System = (*System)(nil)

// containers reports whether nodes run from an image.
func (s *System) containers() bool { return !s.bare && (s.Image != "" || s.Build != "") }

// attached reports whether the nodes are started by something other than coup.
func (s *System) attached() bool {
	return s.nodesGiven() || s.to.Project != "" || s.to.Compose != "" || s.to.OnMachines()
}

// nodesGiven reports whether the caller has named the nodes, which then replace the file's nodes.
func (s *System) nodesGiven() bool {
	return len(s.to.Containers) > 0 || s.to.Pods != nil || s.to.Endpoints != nil
}

// Name implements cluster.Software.
func (s *System) Name() string { return s.description.Name }

// Workloads implements systems.WorkloadLister.
func (s *System) Workloads() []string { return s.description.Workloads }

// Isolation implements systems.Isolating.
func (s *System) Isolation() string { return s.description.Isolation }

// ConsistencyGuarantee implements systems.Consistent.
func (s *System) ConsistencyGuarantee() string { return s.Consistency }

// QueueGuarantee implements systems.Queueing.
func (s *System) QueueGuarantee() model.QueueGuarantee {
	return model.QueueGuarantee{Delivery: s.Delivery, Ordering: s.Ordering}
}

// Traits implements cluster.Software.
func (s *System) Traits() cluster.Traits {
	t := cluster.Traits{Leader: s.leads, Scans: s.scans, Failover: s.failover, Containers: s.containers(), Port: s.Port,
		Ports: s.Ports, Start: s.ready, MaxValueSize: s.MaxValueSize, MaxClockOffset: s.clockOffset,
		SurvivesDiskStall: s.SurvivesDiskStall, FileSystem: s.FileSystem, ExpectedErrors: s.ExpectedErrors,
		Witnesses: s.Witnesses, QuorumLossExit: s.QuorumLossExit, OptionalLogs: s.OptionalLogs, Variations: s.variations(),
		Services: slices.Sorted(maps.Keys(s.Service)), Nodes: s.nodes, Formation: s.Formation != nil && !s.attached()}
	if s.attached() {
		t.Containers, t.Attached = !s.to.OnMachines() && s.to.Endpoints == nil, &s.to
	}
	return t
}

// ReadyTime returns the value of the key ready: the time before which coup never gives up on a start.
func (s *System) ReadyTime() time.Duration { return s.ready }

// OwnClient implements systems.OwnClient.
func (s *System) OwnClient() string {
	if s.builtInClient || len(s.Client) == 0 {
		return ""
	}
	return "the client program, " + strings.Join(s.Client, " ") + ","
}

// Arguments implements systems.OwnArguments.
func (s *System) Arguments() []string { return s.Start }

// ExitPatterns implements systems.System.
func (s *System) ExitPatterns() systems.ExitPatterns {
	signs := systems.CommonExitPatterns()
	signs.Broken = append(slices.Clone(s.Broken), signs.Broken...)
	return signs
}
