package cluster

import (
	"cmp"
	"context"
	"errors"
	"time"

	"coup/internal/process"
)

// ClientPort is the port for clients at every node, unless its software has Traits.Port. Each node has a network of its
// own, in which it listens on all addresses, so its other ports are free.
const ClientPort = 4100

// Software is the system that the nodes run. An environment asks it how to start a process, and
// knows none of its flags.
type Software interface {
	// Name is what people call it, such as "raftnode" or "etcd@v3.6.12".
	Name() string
	// Process returns how to start a node for the first time. The same command restarts it with its
	// data.
	Process(Launch) (Process, error)
	// Traits say what faults can do with its nodes.
	Traits() Traits
}

// Traits are how a system is reached, and what it offers to faults beside processes, links and disks.
type Traits struct {
	Leader     bool // nodes say who leads
	Scans      bool // clients can read all keys that begin with a text
	Orders     bool // nodes take raftnode's orders: members, leadership, snapshots
	Failpoints bool // nodes can be started with raftnode's failpoints
	// Failover is how long it may take until another leader serves. Faults then last longer. 0 is for a second or two.
	Failover time.Duration
	// PeerWait is how long a node that starts may wait for each other one that does, too. See Restart.
	PeerWait time.Duration
	// Containers: its nodes come as images, or run in containers already. Only an environment with containers has them.
	Containers bool
	Attached   *Attachment // what runs already and is its nodes; nil where the environment makes them
	Nodes      int         // how many there must be; 0 is for any number
	Port       int         // where a node serves clients; 0 is for ClientPort
	Ports      []int       // further ports that clients ask, for Node.URLs
	// Services are started before the nodes and run beside them, such as a coordinator. Only faults that name one hit it.
	Services []string
	// Start is how long the first start may take until all nodes serve. 0 is for half a minute.
	Start time.Duration
}

// Attachment names what runs already, and is left as it was: containers or, on machines of their own, one of these.
type Attachment struct {
	Unit    string   // of systemd
	PIDFile string   // has the pid of its first process
	Start   []string // starts what PIDFile names
	Data    string   // where its data is; empty if that is not known

	Containers []string // by name or id
	Project    string   // a compose project that is up
	Compose    string   // a compose file, whose services are started for the run and removed after it
	Services   []string // of the project or the file: those that are nodes; all when there is none
}

// OnMachines reports whether that runs on machines of their own, without containers.
func (a Attachment) OnMachines() bool { return a.Unit != "" || a.PIDFile != "" }

// ServingPort is where a node serves clients.
func (t Traits) ServingPort() int { return cmp.Or(t.Port, ClientPort) }

// Member is a node as its peers reach it.
type Member struct {
	ID      string
	Address string
}

// Beginning is what a node with an empty disk does.
type Beginning int

const (
	Bootstrap    Beginning = iota // found the cluster with the other first members
	Join                          // wait to be made a member
	JoinReadOnly                  // wait to be made a read-only peer
	Auxiliary                     // no node, but the service of that name, which nodes need
)

// Launch is the node for which a process is started.
type Launch struct {
	Member
	Begins Beginning
	Wiped  int      // how often its disk was emptied before
	Peers  []Member // the first members with itself; for a later node, those before it
	// Services are those of Traits.Services.
	Services []Member
	Data     string // folder for its data, which faults may damage or empty
	Kept     string // folder for its configuration and logs, which no fault touches
	Options
}

// Process is how a process is started.
type Process struct {
	Program string // path of the program; empty for Options.Binary
	Image   string // of the container; empty where the program is Options.Binary
	User    string // in that image; empty for the image's own
	// after the name of the program, or after the image's entry point; none for the image's own
	Arguments   []string
	Environment []string          // each NAME=value
	Files       map[string][]byte // by name; to be written into Launch.Kept first
	Stop        Stop              // how it is told to end
	// Port is where clients are served. The environment sets it, to see that server end where a script starts it again.
	Port int
}

// Running is a cluster that says what its nodes run.
type Running interface{ Software() Software }

// Restart is how long it may take until so many nodes serve again, of which most were down. 0 is for a few seconds.
func (t Traits) Restart(nodes int) time.Duration { return t.PeerWait * time.Duration(max(nodes-1, 0)) }

// TraitsOf returns the traits of the nodes' system. A cluster that does not name its system has all
// traits.
func TraitsOf(c Cluster) Traits {
	if r, ok := c.(Running); ok && r.Software() != nil {
		return r.Software().Traits()
	}
	return Traits{Leader: true, Orders: true, Failpoints: true}
}

// Reporting is software whose nodes report who belongs to the cluster, with a vote or without.
type Reporting interface {
	Software
	// Members are those that the leader reports, and the index of the log entry that says so, at least 1. It is asked of
	// the given node where none leads any more.
	Members(ctx context.Context, nodes []Node, leader string) (m *Members, index uint64, err error)
}

// Versioned is software whose nodes say which release they run.
type Versioned interface {
	Software
	Release(ctx context.Context, node Node) (Release, error)
}

// Upgradable is software of which nodes can run another version, or another description.
type Upgradable interface {
	Software
	// Upgrade is what nodes run that are upgraded to what a user named. It may have to build it.
	Upgrade(ctx context.Context, to string) (Program, error)
}

// Program is what a node runs.
type Program struct {
	Software Software
	Binary   string // as Options has it
}

// Release is what a node says of its program.
type Release struct {
	Version string
	// Format is the version of its data, and Latest the newest that its program knows; 0 if it does not say so.
	Format, Latest uint64
}

// Administered is software, other than raftnode, whose members come and go by orders.
type Administered interface {
	Software
	// Administer returns nil where they do not, after all.
	Administer(nodes []Node) Administrator
	// AddedFirst reports whether a node must be a member before it starts for the first time.
	AddedFirst() bool
	// Farewell is in the log of a node that ends itself since it is no member any more; then it can
	// only join anew, with an empty disk. It is empty where such a node goes on, and can be made a
	// member again with its data.
	Farewell() string
}

// Administrator gives orders about members. It repeats nothing. An error is a *RefusedError if the
// order has no effect, now or later.
type Administrator interface {
	// Members are the voters as the node knows them. With agreed, a majority confirms them.
	Members(ctx context.Context, node string, agreed bool) ([]string, error)
	Add(ctx context.Context, node string, newcomer Node) error
	Remove(ctx context.Context, node, member string) error
	Close()
}

// RefusedError is an order that a node refused.
type RefusedError struct{ Err error }

func (e *RefusedError) Error() string { return e.Err.Error() }
func (e *RefusedError) Unwrap() error { return e.Err }

// admitPause is the time between two attempts to make a newcomer a member.
const admitPause = 100 * time.Millisecond

// Admit makes a newcomer a member where that must happen before it starts. Environments call it in
// Grower.Add.
func Admit(ctx context.Context, s Software, nodes []Node, newcomer Node) error {
	if admit, ok := ctx.Value(admissionKey{}).(admission); ok {
		return admit(newcomer)
	}
	a, ok := s.(Administered)
	if !ok || !a.AddedFirst() {
		return nil
	}
	orders := a.Administer(nodes)
	defer orders.Close()
	for {
		var refused *RefusedError
		err := errors.New("there is no node to ask")
		for _, n := range nodes {
			if err = orders.Add(ctx, n.ID, newcomer); err == nil || !errors.As(err, &refused) {
				return err
			}
		}
		if process.Sleep(ctx, admitPause) != nil {
			return err
		}
	}
}
