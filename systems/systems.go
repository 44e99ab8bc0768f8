// Package systems defines how to describe a system under test to coup: how to start its nodes, how clients send
// requests to them, and what status the nodes report.
//
// The central interface is [System]. The easiest way to implement it is to fill in a [Server] with the path of a
// program, its arguments and a function that executes one operation. Optional interfaces, such as [WorkloadLister],
// [FaultProvider] and [Isolating], describe further features.
//
// A client must classify its errors correctly. An error means that the outcome of the operation is unknown, unless the
// client wraps it with [Failed] to declare that the operation had no effect. Package conformance tests a client for
// this.
//
// The built-in systems are in subdirectories. Package file loads a system from a description that the user writes.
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
	"coup/checker/record"
	"coup/checker/register"
	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/strategy"
	"coup/workload"
)

// A System is software that coup can test. An environment starts its nodes, and clients send requests to them.
type System interface {
	cluster.Software
	// Program returns the path of the program that the nodes run. given is the program that the user named, or "".
	// Program may build the program. It is called more than once per run, and must then reuse the earlier build.
	Program(ctx context.Context, given string) (string, error)
	// Check rejects settings that the system does not support. The error is an *OptionError if an option is the cause.
	Check(Settings) error
	// Connect returns a connection to a cluster. Nodes may be added and removed during the run; the function nodes
	// returns the current ones.
	Connect(s Settings, nodes func() []cluster.Node) (Connection, error)
	// ExitPatterns returns the log patterns that explain why a node's process exited.
	ExitPatterns() ExitPatterns
}

// Unpackable is a system that is packaged as a container image, but can also run without a container.
type Unpackable interface {
	System
	// Unpack makes the nodes run as local processes. It returns an error if the system's programs are not installed.
	Unpack() error
}

// A Connection provides access to the nodes of one cluster. It is safe for concurrent use.
type Connection interface {
	// Client returns a client for one logical process. The client never retries a request without the caller's
	// knowledge.
	Client() workload.Client
	// Observe queries a node's status. If the system's nodes do not report the leader, it reports only whether the node
	// responds. The caller fills in the Asked, Time and Wiped fields.
	Observe(ctx context.Context, node cluster.Node) record.Observation
	// Close closes the network connections.
	Close()
}

// A Flooder is a [Connection] that can have hundreds of requests open at once, whatever Settings.Clients is. The
// fault flood-leader then sends all of its writes at once. Otherwise the usual clients abandon each after a moment.
type Flooder interface {
	// FloodClient returns a client for one write of a register. It must not open a session, or retry at another node.
	FloodClient() workload.Client
}

// Settings are the options of a run that determine how a system's nodes are started and how clients use them.
type Settings struct {
	Workload  string          // name of the workload
	Isolation string          // the level that the user chose to check; empty for the system's own
	API       string          // API that clients use; empty means the system's default
	Reads     string          // read mode; see workload.Linearizable
	Sessions  bool            // clients retry writes within sessions, which deduplicate them
	Timeout   time.Duration   // timeout of an operation
	Clients   int             // maximum number of concurrent clients
	Readers   int             // read-only clients in addition to Clients
	ValueSize int             // minimum size of a register's value in bytes; 0 means no padding
	Omit      string          // the words of the client's declaration that the run does without, separated by spaces
	Cluster   cluster.Options // how nodes are started
	Results   string          // the results directory, for the log of a client that fails to build; may be empty
	// FailoverLoss is true if the declared guarantee allows a failover to lose writes.
	FailoverLoss bool
}

// An OptionError reports an invalid value for a command-line option.
type OptionError struct {
	Option  string // the flag's name without dashes
	Problem string // what is wrong, and how to fix it
}

func (e *OptionError) Error() string { return fmt.Sprintf("--%s: %s", e.Option, e.Problem) }

// A ClientError reports that a client program does not respond. A dry run continues without the client.
type ClientError struct{ Err error }

func (e *ClientError) Error() string { return e.Err.Error() }

// Unwrap returns the underlying error.
func (e *ClientError) Unwrap() error { return e.Err }

// RejectRaftnodeOptions returns an *OptionError if s uses an option that only raftnode supports. name is the name of
// the system, for the message.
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
			return &OptionError{Option: used.option, Problem: name + " does not support this option: omit it"}
		}
	}
	return nil
}

// CheckWorkload returns an *OptionError if the workload in s is not among the known ones. name is the name of the
// system, for the message.
func CheckWorkload(name string, s Settings, known ...string) error {
	if asked := cmp.Or(s.Workload, workload.Default); !slices.Contains(known, asked) {
		return &OptionError{Option: "workload", Problem: fmt.Sprintf("clients of %s do not support %s: use %s", name, asked,
			strings.Join(known, ", "))}
	}
	return nil
}

// A WorkloadLister is a system whose clients support only some workloads.
type WorkloadLister interface {
	// Workloads returns the names of the supported workloads. There must be at least one.
	Workloads() []string
}

// WorkloadOf returns the workload to run on s. That is named, the user's choice, unless named is empty and s does not
// support the default workload. In that case it is the first workload that s supports.
func WorkloadOf(s System, named string) string {
	var supported []string
	switch s := s.(type) {
	case WorkloadLister:
		supported = s.Workloads()
	case interface{ supportedWorkloads() []string }:
		supported = s.supportedWorkloads()
	}
	if named != "" || len(supported) == 0 || slices.Contains(supported, workload.Default) {
		return named
	}
	return supported[0]
}

// Leased is a system whose leaders can serve lease reads.
type Leased interface {
	// LeaseBound returns the timing assumptions that leases rely on, or nil if leases are disabled in these settings.
	LeaseBound(Settings) *register.LeaseBound
}

// Isolating is a system whose transactions guarantee an isolation level other than the strictest.
type Isolating interface {
	// Isolation returns the name of the level, as defined in package txn. An empty name means the strictest level.
	Isolation() string
}

// A FaultProvider is a system that defines custom faults.
type FaultProvider interface {
	// Faults returns the entries to add to the fault table. Each replaces a built-in fault of the same name.
	Faults() []nemesis.Fault
}

// A StrategyProvider is a system that adds strategies to the default run.
type StrategyProvider interface {
	// Strategies returns the strategies to add. They may use built-in faults and the system's custom faults.
	Strategies() []strategy.Strategy
}

// Strategies returns the custom strategies of s, if it has any.
func Strategies(s System) []strategy.Strategy {
	if p, ok := s.(StrategyProvider); ok {
		return p.Strategies()
	}
	return nil
}

// Faults returns the custom faults of s, followed by those of its maintenance operations.
func Faults(s System) []nemesis.Fault {
	var all []nemesis.Fault
	if b, ok := s.(FaultProvider); ok {
		all = b.Faults()
	}
	for _, m := range maintenanceOf(s) {
		all = slices.Concat(all, catalogue.MaintenanceFaults(m.forNemesis()))
	}
	return all
}

// OwnClient is a system with a user-written client. A violation may then be a bug in the client, not in the system.
type OwnClient interface {
	// OwnClient returns a phrase that describes the client in messages, such as "the function Ask".
	OwnClient() string
}

// KnownToFail is a system with bugs that have already been reported. A verdict labels the failures that they cause.
type KnownToFail interface {
	// KnownFailures returns an entry for each such bug.
	KnownFailures() []checker.KnownFailure
}

// OwnArguments is a system whose nodes are started with a user-written command line.
type OwnArguments interface {
	// Arguments returns a node's command line, including the program name.
	Arguments() []string
}

// Electing is a system that reports its election timeout.
type Electing interface {
	// ElectionTimeout returns the minimum time without contact from the leader after which a follower starts an
	// election.
	ElectionTimeout(Settings) time.Duration
}

// ObservePort observes whether a node accepts connections on its client port. This observation works for any system.
func ObservePort(ctx context.Context, node cluster.Node) record.Observation {
	o := record.Observation{Node: node.ID}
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
