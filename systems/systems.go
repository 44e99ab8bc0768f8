// Package systems defines what coup must know about software to test it: how its nodes start, how clients ask them,
// and what its nodes report. Each system is a folder here, or a file that a user writes.
package systems

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/cluster"
	"coup/nemesis"
	"coup/workload"
)

// System is software that can be tested. An environment starts its nodes, and clients ask them.
type System interface {
	cluster.Software
	// Program is the path of the program that nodes run. given is what the user named, or empty. It may build the program,
	// and is called again for the same run: what it built before must then do.
	Program(ctx context.Context, given string) (string, error)
	// Check refuses settings that the system cannot be run with. The error is an *OptionError where an option is to blame.
	Check(Settings) error
	// Connect reaches the nodes of a cluster, which may come and go: nodes returns those that are there now.
	Connect(s Settings, nodes func() []cluster.Node) (Connection, error)
	// Signs are how its processes say why they ended.
	Signs() ExitPatterns
}

// Unpackable is a system that comes as an image, and that can run without it.
type Unpackable interface {
	System
	// Unpack has nodes run as processes of this machine. It refuses a system whose programs are not here.
	Unpack() error
}

// Connection reaches the nodes of one cluster. It is safe for concurrent use.
type Connection interface {
	// Client makes the client of one process. It never repeats a request behind the caller's back.
	Client() workload.Client
	// Observe asks a node what it says of itself. Of a system whose nodes do not say who leads it only reports whether the
	// node answers. Asked, Time and Wiped are for the caller to set.
	Observe(ctx context.Context, node cluster.Node) checker.Observation
	// Close drops the connections.
	Close()
}

// Settings are how a run starts a system's nodes and asks them.
type Settings struct {
	Workload  string          // its name
	API       string          // by which clients ask; empty for the system's own choice
	Reads     string          // how clients read: see workload.Linearizable
	Sessions  bool            // clients repeat changes in sessions that let them take effect once
	Timeout   time.Duration   // of an operation
	Clients   int             // that ask at once, at most
	Readers   int             // read-only clients in addition to Clients
	ValueSize int             // bytes that each register's value has at least; 0 for no more than its number takes
	Cluster   cluster.Options // how nodes are started
}

// OptionError refuses an option's value.
type OptionError struct {
	Option  string // the flag's name without dashes
	Problem string // what is wrong, and what would be right
}

func (e *OptionError) Error() string { return fmt.Sprintf("--%s: %s", e.Option, e.Problem) }

// ClientError says that a client's program does not answer. A dry run goes on without it.
type ClientError struct{ Err error }

func (e *ClientError) Error() string { return e.Err.Error() }

// Unwrap returns why.
func (e *ClientError) Unwrap() error { return e.Err }

// RejectRaftnodeOptions refuses the options that only raftnode has, for the system of that name.
func RejectRaftnodeOptions(name string, s Settings) error {
	for _, used := range []struct {
		option string
		made   bool
	}{
		{"api", s.API != ""}, {"reads", s.Reads != "" && s.Reads != workload.Linearizable}, {"sessions", s.Sessions},
		{"value-size", s.ValueSize > 0},
		{"action-log", s.Cluster.ActionLog}, {"max-leadership", s.Cluster.MaxReign > 0},
	} {
		if used.made {
			return &OptionError{Option: used.option, Problem: name + " has nothing of the kind: leave it out"}
		}
	}
	return nil
}

// Knows refuses a workload that is not among those that the clients of the system of that name know.
func Knows(name string, s Settings, known ...string) error {
	if asked := cmp.Or(s.Workload, workload.Default); !slices.Contains(known, asked) {
		return &OptionError{Option: "workload", Problem: fmt.Sprintf("clients of %s do not know %s: use %s", name, asked,
			strings.Join(known, ", "))}
	}
	return nil
}

// WorkloadLister is a system whose clients know some workloads only.
type WorkloadLister interface {
	// Workloads are those that they know, at least one.
	Workloads() []string
}

// WorkloadOf is the workload that a run of a system has, if the user named this one, or none: the first that its
// clients know where they do not know the default.
func WorkloadOf(s System, named string) string {
	c, choosy := s.(WorkloadLister)
	if named != "" || !choosy || slices.Contains(c.Workloads(), workload.Default) {
		return named
	}
	return c.Workloads()[0]
}

// Leased is a system whose leaders can answer reads by a lease.
type Leased interface {
	// LeaseBound is what leases rest on; nil where these settings give leaders none.
	LeaseBound(Settings) *checker.LeaseBound
}

// Isolating is a system that promises its transactions another isolation level than the strictest.
type Isolating interface {
	// Isolation is the level, as package txn names it; empty for the strictest.
	Isolation() string
}

// FaultProvider is a system that comes with faults of its own.
type FaultProvider interface {
	// Faults are rows for the table of faults. Its names must not be those of other faults.
	Faults() []nemesis.Fault
}

// Faults are those that a system comes with.
func Faults(s System) []nemesis.Fault {
	if b, ok := s.(FaultProvider); ok {
		return b.Faults()
	}
	return nil
}

// OwnClient is a system whose client its user wrote. It may be wrong where the system is right.
type OwnClient interface {
	// OwnClient is what asks the nodes, as a part of a sentence.
	OwnClient() string
}

// OwnArguments is a system whose user wrote how its nodes are started.
type OwnArguments interface {
	// Arguments are those of a node, the program's name among them.
	Arguments() []string
}

// Electing is a system that says how long its followers wait for their leader.
type Electing interface {
	// ElectionTimeout is the least silence after which a follower campaigns.
	ElectionTimeout(Settings) time.Duration
}

// Answers reports whether something listens where a node serves clients. It is what can be observed of any system.
func Answers(ctx context.Context, node cluster.Node) checker.Observation {
	o := checker.Observation{Node: node.ID}
	at, err := url.Parse(node.ClientURL)
	if err != nil {
		o.Error = err.Error()
		return o
	}
	connection, err := Dial(ctx, "tcp", at.Host)
	if err != nil {
		o.Error = err.Error()
		return o
	}
	_ = connection.Close()
	return o
}
