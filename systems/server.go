package systems

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"coup/checker/doubt"
	"coup/checker/guarantee"
	"coup/checker/model"
	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/nemesis"
	"coup/nemesis/strategy"
	"coup/workload"
)

// A Server is a [System] whose nodes all run the same program, and whose client is a single function. If you need more
// control, embed it or implement System yourself.
type Server struct {
	SystemName string // name of the system in reports
	Path       string // path of the node program
	// Arguments returns a node's command-line arguments, which are used for its first start and for every restart. The
	// node must serve clients on Port, and may use any other port.
	Arguments func(cluster.Launch) []string
	// Ask executes one operation on the node at url, which has the form http://HOST:PORT. If the operation has a
	// result, as a read does, Ask returns it; nil means that the key is absent.
	//
	// Ask must not retry a request. An error means that the outcome is unknown, unless it is wrapped with [Failed] or
	// is [ErrMismatch]. Wrap a response that no correct system could give with [Impossible].
	Ask  func(ctx context.Context, url string, op workload.Op) (history.Value, error)
	Port int // port on which a node serves clients; 0 means cluster.ClientPort
	// Status, if set, returns a node's role and term, and optionally a hash of its state. Leader faults then target the
	// real leader, and the report shows who led when. coup calls it about ten times a second for each node.
	Status func(ctx context.Context, node cluster.Node) (Status, error)
	// Membership, if set, enables the faults that add and remove members.
	Membership *Membership
	// Workloads lists the workloads that Ask supports. The default is "registers". Without that one, the first is
	// the default workload of a run.
	Workloads []string
	// Operations declares what Ask can do with a register. The default is read, write and cas; if you name any of these,
	// only those are used. Add "delete" if Ask handles history.Delete. Add "large-values" if it stores strings: values
	// then arrive as history.Text or history.Change (see Strings), and a read returns the stored history.Text.
	Operations []string
	// Queue is what the queues of the workload "queue" guarantee. The default is exactly-once delivery in FIFO order.
	Queue model.QueueGuarantee
	// Consistency is what registers and sets guarantee, such as "stale-reads=5s". The default is linearizability.
	Consistency string
	// CustomFaults are injected like built-in faults, and CustomStrategies join those of the default run.
	CustomFaults     []nemesis.Fault
	CustomStrategies []strategy.Strategy
	// Maintenance declares operations such as a compaction, which the default run performs and interrupts.
	Maintenance []Maintenance

	// Source, if set, builds the program, and Path is ignored.
	Source Source
	// Leads is true if the nodes report the leader. For Failover and PeerWait, see [cluster.Traits].
	Leads              bool
	Failover, PeerWait time.Duration
	// Start, MaxClockOffset and MaxValueSize declare limits of the system; see [cluster.Traits].
	Start, MaxClockOffset time.Duration
	MaxValueSize          int
	// SurvivesDiskStall makes the default run require progress while the disk of one node hangs.
	SurvivesDiskStall bool
	// ExpectedErrors holds parts of the internal errors that the system may return without a fault.
	ExpectedErrors []string
	// AcceptedDoubts names the doubts, such as "lagging-learner", that do not keep a run from passing.
	AcceptedDoubts []string
	Witnesses      []string // see [cluster.Traits]
	QuorumLossExit string   // see [cluster.Traits]
	OptionalLogs   []string // see [cluster.Traits]
	// Variations lists the settings that differ between clusters. Arguments finds their values in Launch.Choices.
	Variations cluster.Variations
	// API is the name of the API that the client uses. It is the only value that --api accepts.
	API string
	// Grows is true if the type that embeds the Server implements cluster.Administered itself, so that nodes can join.
	Grows bool
	// Exits holds the system's own exit patterns, which are added to [CommonExitPatterns].
	Exits ExitPatterns
}

var _ System = (*Server)(nil)

// Faults implements FaultProvider.
func (s *Server) Faults() []nemesis.Fault { return s.CustomFaults }

// Strategies implements StrategyProvider.
func (s *Server) Strategies() []strategy.Strategy { return s.CustomStrategies }

// ErrMismatch is the error for a cas whose key did not hold the expected value.
var ErrMismatch = errors.New(history.ErrorMismatch)

type failed struct{ error }

func (f failed) Unwrap() error { return f.error }

// Failed wraps err to declare that the operation had no effect and never will, for example because the connection was
// refused or the server rejected the request before processing it. Wrapping any other error causes false positives.
func Failed(err error) error { return failed{err} }

type impossible struct{ error }

func (i impossible) Unwrap() error { return i.error }

// Impossible wraps err to declare that the system gave a response that no correct system could give, such as "no such
// table" after it acknowledged the creation of the table. That is a violation, and not a request to be retried.
func Impossible(err error) error { return impossible{err} }

// Harmless reports whether an error proves that an operation had no effect.
func Harmless(err error) bool {
	return errors.As(err, new(failed)) || errors.Is(err, ErrMismatch) || errors.Is(err, ErrLeft)
}

// End sets the Type and Error of a completion event from the operation's error. The type is OK for nil, Fail if the
// error is [Harmless] or the operation is read-only, and Info otherwise.
func End(done *history.Event, err error) {
	switch {
	case err == nil:
		done.Type = history.OK
		return
	case Harmless(err) || !done.F.Changes():
		done.Type = history.Fail
	default: // the change may have taken effect, or may still do so
		done.Type = history.Info
	}
	if done.Error = err.Error(); errors.As(err, new(impossible)) {
		done.Error = history.ErrorImpossible + ": " + done.Error
	}
}

// Name implements cluster.Software.
func (s *Server) Name() string { return s.SystemName }

// Traits implements cluster.Software.
func (s *Server) Traits() cluster.Traits {
	return cluster.Traits{Port: s.Port, Leader: s.Leads || s.Status != nil, Failover: s.Failover, PeerWait: s.PeerWait,
		Start: s.Start, MaxClockOffset: s.MaxClockOffset, MaxValueSize: s.MaxValueSize,
		SurvivesDiskStall: s.SurvivesDiskStall, ExpectedErrors: s.ExpectedErrors,
		Witnesses: s.Witnesses, QuorumLossExit: s.QuorumLossExit, OptionalLogs: s.OptionalLogs, Variations: s.Variations}
}

// Process implements cluster.Software.
func (s *Server) Process(l cluster.Launch) (cluster.Process, error) {
	if l.Begins != cluster.Bootstrap && (!s.Grows && s.Membership == nil || l.Begins != cluster.Join) {
		return cluster.Process{}, fmt.Errorf("%s does not support this kind of joining node", s.Name())
	}
	return cluster.Process{Arguments: append(s.Arguments(l), l.NodeArguments...),
		FindLogs: len(s.Exits.Broken) > 0, OptionalLogs: s.OptionalLogs}, nil
}

// Program implements System.
func (s *Server) Program(ctx context.Context, given string) (path string, err error) {
	if s.Source.Name != "" {
		return s.Source.Build(ctx, given)
	}
	if path, err = ResolveProgram(cmp.Or(given, s.Path)); err != nil {
		return "", fmt.Errorf("%s: %w", s.Name(), err)
	}
	return path, nil
}

// Check implements System.
func (s *Server) Check(o Settings) error {
	if o.API == s.API {
		o.API = ""
	}
	if s.Exits.ReignOver != "" {
		o.Cluster.MaxReign = 0 // supported: Arguments receives it in the Launch
	}
	if _, err := guarantee.Parse(s.Consistency); err != nil {
		return fmt.Errorf("the Consistency of %s: %w", s.Name(), err)
	}
	if err := doubt.ValidateAccepted(s.AcceptedDoubts); err != nil {
		return fmt.Errorf("the AcceptedDoubts of %s: %w", s.Name(), err)
	}
	if err := cmp.Or(s.Membership.validate(), s.Queue.Validate()); err != nil {
		return err
	}
	return cmp.Or(CheckWorkload(s.Name(), o, s.supportedWorkloads()...), CheckDeclared(s.Name(), o, s.Operations),
		CheckLimits(s, o))
}

// supportedWorkloads stands in for the method of WorkloadLister, whose name the field Workloads has taken.
func (s *Server) supportedWorkloads() []string {
	if len(s.Workloads) == 0 {
		return []string{workload.Default}
	}
	return s.Workloads
}

// OwnClient implements OwnClient. It returns "" if Ask is nil: a system that embeds the Server then supplies a client
// that has already been tested.
func (s *Server) OwnClient() string {
	if s.Ask == nil {
		return ""
	}
	return "the function Ask"
}

// ExitPatterns implements System.
func (s *Server) ExitPatterns() ExitPatterns {
	all, common := s.Exits, CommonExitPatterns()
	all.Broken = slices.Concat(all.Broken, common.Broken)
	all.Crashed = slices.Concat(all.Crashed, common.Crashed)
	all.Refused = slices.Concat(all.Refused, common.Refused)
	return all
}

// Connect implements System.
func (s *Server) Connect(_ Settings, nodes func() []cluster.Node) (Connection, error) {
	return serverConnection{s, nodes, &statusObserver{status: s.Status}, new(history.Unquoter)}, nil
}

// serverConnection is both the Connection and the workload.Client of a Server, whose clients have no state of their
// own.
type serverConnection struct {
	server *Server
	nodes  func() []cluster.Node
	status *statusObserver
	values *history.Unquoter
}

func (a serverConnection) Client() workload.Client { return a }
func (a serverConnection) Close()                  {}
func (a serverConnection) Observe(ctx context.Context, node cluster.Node) record.Observation {
	if a.server.Status != nil {
		return a.status.observe(ctx, node)
	}
	return ObservePort(ctx, node)
}

// Do implements workload.Client.
func (a serverConnection) Do(ctx context.Context, op workload.Op) history.Event {
	done := op.Invocation(0)
	node, err := Find(a.nodes(), op.Node)
	if err == nil && node.ClientURL == "" {
		err = Failed(errors.New("the node is down"))
	}
	var found history.Value
	if err == nil {
		a.values.Argument(op.Value)
		request := op
		request.F = history.F(op.F.String()) // a workload's own operations arrive under their own names
		found, err = a.server.Ask(ctx, node.ClientURL, request)
	}
	if End(&done, err); err == nil && op.F.HasResult() {
		done.Value = found
		a.values.Result(&done)
	}
	if met := (*url.Error)(nil); errors.As(err, &met) && !errors.As(err, new(impossible)) {
		done.Error = Reason(err)
	}
	return done
}

// Another helps to implement cluster.Upgradable. It returns the program for the upgrade target to, which is either
// NAME@VERSION or the path of a program. now is the system that the nodes currently run, and find looks up another
// version of it.
func Another[S System](ctx context.Context, now S, to string, find func(name string) (S, error)) (cluster.Program,
	error) {
	base, _, _ := strings.Cut(now.Name(), "@")
	next, given := now, to
	if name, _, versioned := strings.Cut(to, "@"); versioned && !strings.ContainsAny(to, `/\`) {
		var err error
		if name != base {
			return cluster.Program{}, fmt.Errorf("%s is not a version of %s", to, base)
		}
		if next, err = find(to); err != nil {
			return cluster.Program{}, err
		}
		if given = ""; next.Name() == now.Name() {
			return cluster.Program{}, fmt.Errorf("the nodes run %s from the start", to)
		}
	}
	binary, err := next.Program(ctx, given)
	return cluster.Program{Software: next, Binary: binary}, err
}

// Upgrade returns the program that the nodes of s run after an upgrade to the target that the user named. Unless s is
// cluster.Upgradable, the target is passed to s.Program.
func Upgrade(ctx context.Context, s System, to string) (cluster.Program, error) {
	if u, can := s.(cluster.Upgradable); can {
		return u.Upgrade(ctx, to)
	}
	binary, err := s.Program(ctx, to)
	return cluster.Program{Software: s, Binary: binary}, err
}

// Accepted returns AcceptedDoubts, and that they are declared in Go.
func (s *Server) Accepted() (doubts []string, inGo bool) { return s.AcceptedDoubts, true }
