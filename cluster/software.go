package cluster

import (
	"cmp"
	"context"
	"time"
)

// ClientPort is the port on which every node serves clients, unless Traits.Port overrides it. Each node has its own
// network stack and listens on all of its addresses, so it is free to use any other port.
const ClientPort = 4100

// Software describes the system that the nodes run. An environment uses it to build each node's command line, and so
// needs to know none of the system's flags.
type Software interface {
	// Name returns the display name, such as "raftnode" or "etcd@v3.6.12".
	Name() string
	// Process describes how to start a node for the first time. The same command must also restart the node from its
	// existing data, unless the Software is [Forming].
	Process(Launch) (Process, error)
	// Traits describes the system's features, which determine the faults that apply to it.
	Traits() Traits
}

// Traits describe how to reach a system, and which features faults can use beyond its processes, links and disks.
type Traits struct {
	Leader     bool // nodes report which one is the leader
	Scans      bool // clients can read all keys with a given prefix
	AdminAPI   bool // nodes have raftnode's admin API for membership, leadership and snapshots
	Failpoints bool // nodes can be started with raftnode's failpoints
	// Failover is how long it may take for a new leader to start serving. Faults are lengthened accordingly. Zero means
	// a second or two.
	Failover time.Duration
	// PeerWait is how long a starting node may wait for each peer that is also starting. See [Traits.Restart].
	PeerWait time.Duration
	// Containers is true if the nodes are packaged as images or already run in containers. They then need an
	// environment with containers.
	Containers bool
	Attached   *Attachment // existing nodes to attach to; nil if the environment creates the nodes
	Nodes      int         // required number of nodes; 0 means any number
	Port       int         // port on which a node serves clients; 0 means ClientPort
	Ports      []int       // additional client ports, whose URLs are in Node.Further
	// Services names auxiliary services, such as a coordinator, which start before the nodes and run alongside them. A
	// fault affects a service only if it names the service.
	Services []string
	// Start is how long it may take after the first start until all nodes serve, and after a restart until that node
	// serves. Zero means 30 seconds for the first start, and no allowance for a restart.
	Start time.Duration
	// MaxValueSize is the size in bytes of the largest value that the system accepts. Zero means no limit.
	MaxValueSize int
	// MaxClockOffset is the error of its clock beyond which a node may stop on purpose. Zero means that it never does.
	MaxClockOffset time.Duration
	// SurvivesDiskStall is true if the cluster must stay available while the disk of one node hangs, even the leader's.
	SurvivesDiskStall bool
	// FileSystem is the file system on which the system is deployed, Ext4 or XFS. Empty means Ext4.
	FileSystem string
	// ExpectedErrors holds parts of the internal errors that the system may return without a fault.
	ExpectedErrors []string
	// Formation is true if the first start of the cluster is up to the [Forming] software.
	Formation bool
	// Witnesses names the nodes that vote but serve no clients. They get only status requests.
	Witnesses []string
	// QuorumLossExit is a part of the message with which a node exits on purpose when it cannot reach a quorum.
	QuorumLossExit string
	// OptionalLogs holds patterns, as for [path.Match], for the base names of log files that cannot report a broken
	// invariant. They are searched too, but a missing part of one does not prevent a pass.
	OptionalLogs []string
	// Variations lists the settings that differ between clusters. Options.Choices has the values of a cluster.
	Variations Variations
}

// An Attachment identifies existing nodes, which coup tests in place and leaves as it found them. They are endpoints,
// pods, containers or, on dedicated machines, processes identified by Unit or PIDFile.
type Attachment struct {
	Unit    string   // name of a systemd unit
	PIDFile string   // file that holds the PID of the main process
	Start   []string // command that starts the process in PIDFile
	Data    string   // the data directory; empty if unknown

	Containers []string // container names or IDs
	Project    string   // a running Compose project
	Compose    string   // a Compose file, whose services are started for the run and removed afterward
	Services   []string // the services of Project or Compose that are nodes; empty means all
	// ServicePorts holds the client ports of those Services that do not use Traits.Port.
	ServicePorts map[string]int
	// Shared names the volumes, networks and other parts of Compose that a run uses as they are.
	Shared []string `json:",omitempty"`

	Pods      *Pods      // pods of a Kubernetes cluster; nil for other nodes
	Endpoints *Endpoints // addresses that coup reaches only as a client; nil for other nodes
}

// OnMachines reports whether the nodes run directly on dedicated machines, not in containers.
func (a Attachment) OnMachines() bool { return a.Unit != "" || a.PIDFile != "" }

// Preexisting reports whether the nodes, or some of their data, exist apart from the run. Such a system has only one
// cluster, which never starts afresh. A Compose project is attached too, but coup creates and removes it.
func (t Traits) Preexisting() bool {
	return t.Attached != nil && (t.Attached.Compose == "" || len(t.Attached.Shared) > 0)
}

// ServingPort returns the port on which a node serves clients.
func (t Traits) ServingPort() int { return cmp.Or(t.Port, ClientPort) }

// ClientPorts returns all ports on which a node serves clients.
func (t Traits) ClientPorts() []int { return append([]int{t.ServingPort()}, t.Ports...) }

// A Member is a node's ID and the address at which its peers reach it.
type Member struct {
	ID      string
	Address string
}

// A Beginning specifies how a node behaves when it starts with an empty disk.
type Beginning int

const (
	Bootstrap    Beginning = iota // form the cluster together with the other initial members
	Join                          // wait to be made a member
	JoinReadOnly                  // wait to be made a read-only peer
	Auxiliary                     // not a node, but one of the auxiliary services in Traits.Services
)

// A Launch describes the node for which a process is being started.
type Launch struct {
	Member
	Begins Beginning
	Wiped  int      // how many times its disk has been emptied
	Peers  []Member // the initial members, including this node; for a node that joins later, the earlier nodes
	// Services holds the addresses of the services in Traits.Services.
	Services []Member
	Data     string // data directory, which faults may corrupt or empty
	Kept     string // directory for configuration and logs, which faults never touch
	// UpgradedTo is the upgrade target to which the node has been switched. It is empty for the original program.
	UpgradedTo string
	// First is true for the first start of an initial node of [Forming] software.
	First bool
	Options
}

// A Process describes how to start a node's process.
type Process struct {
	Program string // path of the program; empty means Options.Binary
	Image   string // container image; empty if the program is Options.Binary
	User    string // user to run as in Image; empty means the image's default
	// Arguments follow the program name or the image's entry point. If there are none, the image's default arguments
	// apply.
	Arguments   []string
	Environment []string          // entries of the form NAME=value
	Files       map[string][]byte // contents by file name; written to Launch.Kept before the start
	Stop        Stop              // how to shut the process down gracefully
	// Project is a directory of the user that the process must not change, besides the working directory of coup.
	Project string
	// Port is the port on which the node serves clients. The environment sets it, and uses it to detect that the server
	// has exited even if a wrapper script restarts the server.
	Port int
	// ParentRestartTime is how long such a script may take to restart a server that it has stopped. The environment
	// sets it. Zero means [ParentRestartTime].
	ParentRestartTime time.Duration
	// LineBuffered asks for a terminal as the standard output, so that a kill discards no line that the process has
	// printed. Some programs change their format on a terminal.
	LineBuffered bool
	// WatchWrites sets whether coup may intercept the calls with which the process changes files. A signal whose handler
	// lacks SA_RESTART then fails such a call with EINTR. If it is nil, only a Go program is watched.
	WatchWrites *bool
	// FindLogs asks for that watch, where it is allowed, to find the log files that are open only for a moment.
	FindLogs bool
	// OptionalLogs is as in [Traits].
	OptionalLogs []string
}

// Running is implemented by clusters that report which Software their nodes run.
type Running interface{ Software() Software }

// Restart returns how long a cluster of the given size may take to serve again after most of its nodes were down. Zero
// means a few seconds.
func (t Traits) Restart(nodes int) time.Duration { return t.PeerWait * time.Duration(max(nodes-1, 0)) }

// ParentRestartTime returns how long a parent process may take to restart a server that it has stopped. That is no less
// than a start may take, because the parent may do the same work, such as copying the data of another node.
func (t Traits) ParentRestartTime() time.Duration { return max(ParentRestartTime, t.Start) }

// TraitsOf returns the traits of the system that c runs. If c does not report its Software, the result has Leader,
// AdminAPI and Failpoints set.
func TraitsOf(c Cluster) Traits {
	if r, ok := c.(Running); ok && r.Software() != nil {
		return r.Software().Traits()
	}
	return Traits{Leader: true, Failpoints: true, AdminAPI: true}
}

// Reporting is Software whose nodes report the cluster's voting and non-voting members.
type Reporting interface {
	Software
	// Members returns the membership as the leader reports it, and the index (at least 1) of the log entry that
	// established it. If there is no longer a leader, it queries the node named by leader.
	Members(ctx context.Context, nodes []Node, leader string) (m *Members, index uint64, err error)
}

// Versioned is Software whose nodes report which release they run.
type Versioned interface {
	Software
	Release(ctx context.Context, node Node) (Release, error)
}

// Upgradable is Software whose nodes can be switched to another version or another system description.
type Upgradable interface {
	Software
	// Upgrade returns the program for the upgrade target that the user named, building it if necessary.
	Upgrade(ctx context.Context, to string) (Program, error)
}

// A Program is the Software and the executable that a node runs.
type Program struct {
	Software Software
	Binary   string // as in Options.Binary
}

// A Release is the version information that a node reports.
type Release struct {
	Version string
	// Format is the version of the node's data format, and Latest is the highest version that its program supports.
	// They are 0 if the node does not report them.
	Format, Latest uint64
}

// Administered is Software, other than raftnode, that has an API for adding and removing members.
type Administered interface {
	Software
	// Administer returns a client for that API, or nil if this particular system has none.
	Administer(nodes []Node) Administrator
	// AddedFirst reports whether a node must be added as a member before its first start.
	AddedFirst() bool
	// Farewell returns the text that a node logs when it exits because it was removed from the cluster. Such a node can
	// rejoin only with an empty disk. Farewell returns "" if a removed node keeps running and can be added again with
	// its data.
	Farewell() string
}

// An Administrator sends membership requests. It never retries. An error is a *RefusedError if the request has no
// effect, now or later.
type Administrator interface {
	// Members returns the voters as the given node knows them. If agreed is true, a majority must confirm the result.
	Members(ctx context.Context, node string, agreed bool) ([]string, error)
	Add(ctx context.Context, node string, newcomer Node) error
	Remove(ctx context.Context, node, member string) error
	Close()
}

// A RefusedError reports that a request, such as a membership change, was refused, and so had no effect.
type RefusedError struct{ Err error }

func (e *RefusedError) Error() string { return e.Err.Error() }
func (e *RefusedError) Unwrap() error { return e.Err }
