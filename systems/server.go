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

	"coup/checker"
	"coup/cluster"
	"coup/history"
	"coup/workload"
)

// Server is a system whose nodes are all started alike, and asked by a function. Whoever needs more embeds it, or
// writes a System.
type Server struct {
	Called string // what reports call it
	Path   string // the program of a node
	// Arguments are those of a node's program, for its first start and for every one after a crash. It must serve clients
	// at port cluster.ClientPort, and can use any other.
	Arguments func(cluster.Launch) []string
	// Ask does one operation at the node that serves at url, http://HOST:PORT, and returns what it found, if it is one
	// that finds something: nil is an absent key. It must not repeat a request. An error means that nobody knows what came
	// of the operation, unless it is made by Failed or is ErrMismatch.
	Ask  func(ctx context.Context, url string, op workload.Op) (history.Value, error)
	Port int // where it serves clients; 0 is for cluster.ClientPort
	// Status, if set, returns a node's role and term, and optionally a hash of its state. Leader faults then target the
	// real leader, and the report shows who led when. coup calls it about ten times a second for each node.
	Status func(ctx context.Context, node cluster.Node) (Status, error)
	// Membership, if set, enables the faults that add and remove members.
	Membership *Membership
	// Members is a short form of Membership, which takes precedence. It asks the node at url to add the voter whose
	// address is add, or to remove the one whose address is remove, and returns the addresses of all voters. With both
	// empty it only lists them, which must be a linearizable read. Errors are those of Ask.
	Members func(ctx context.Context, url, add, remove string) (voters []string, err error)
	// Workloads are those whose operations Ask knows; registers when there are none.
	Workloads []string
	// Operations declares what Ask can do with a register. The default is read, write and cas; if you name any of these,
	// only those are used. Add "delete" if Ask handles history.Delete. Add "large-values" if it stores strings: values
	// then arrive as history.Text or history.Change (see Strings), and a read returns the stored history.Text.
	Operations []string

	// Source builds the program, in place of Path.
	Source Source
	// Leads says that nodes tell who leads; for Failover and PeerWait see cluster.Traits.
	Leads              bool
	Failover, PeerWait time.Duration
	// API is what --api may name, since clients ask by it.
	API string
	// Grows says that members come and go by what embeds this: that is cluster.Administered itself.
	Grows bool
	// Exits are words of its own by which a process says why it ended.
	Exits ExitPatterns
}

var _ System = (*Server)(nil)

// ErrMismatch is how a cas ends whose key did not hold what was expected.
var ErrMismatch = errors.New(history.ErrorMismatch)

type failed struct{ error }

func (f failed) Unwrap() error { return f.error }

// Failed is an error after which the operation certainly had no effect, and never will have one: a refused connection,
// or a refusal by the server before it did anything. To call anything else that makes false alarms.
func Failed(err error) error { return failed{err} }

// Harmless reports whether an error proves that an operation had no effect.
func Harmless(err error) bool {
	return errors.As(err, new(failed)) || errors.Is(err, ErrMismatch) || errors.Is(err, ErrLeft)
}

// End gives the completion of an operation its type by the error with which it ended. What only reads had no effect.
func End(done *history.Event, err error) {
	switch {
	case err == nil:
		done.Type = history.OK
		return
	case Harmless(err) || !done.F.Changes():
		done.Type = history.Fail
	default: // it may have been made, or may yet be
		done.Type = history.Info
	}
	done.Error = err.Error()
}

// Name implements cluster.Software.
func (s *Server) Name() string { return s.Called }

// Traits implements cluster.Software.
func (s *Server) Traits() cluster.Traits {
	return cluster.Traits{Port: s.Port, Leader: s.Leads || s.Status != nil, Failover: s.Failover, PeerWait: s.PeerWait}
}

// Process implements cluster.Software.
func (s *Server) Process(l cluster.Launch) (cluster.Process, error) {
	if l.Begins != cluster.Bootstrap && (!s.Grows && s.membership() == nil || l.Begins != cluster.Join) {
		return cluster.Process{}, fmt.Errorf("%s takes no such newcomers", s.Called)
	}
	return cluster.Process{Arguments: append(s.Arguments(l), l.NodeArguments...)}, nil
}

// Program implements System.
func (s *Server) Program(ctx context.Context, given string) (path string, err error) {
	if s.Source.Name != "" {
		return s.Source.Build(ctx, given)
	}
	if path, err = Given(cmp.Or(given, s.Path)); err != nil {
		return "", fmt.Errorf("%s: %w", s.Called, err)
	}
	return path, nil
}

// Check implements System.
func (s *Server) Check(o Settings) error {
	if o.API == s.API {
		o.API = ""
	}
	if err := s.Membership.validate(); err != nil {
		return err
	}
	known := s.Workloads
	if len(known) == 0 {
		known = []string{workload.Default}
	}
	return cmp.Or(Knows(s.Called, o, known...), CheckDeclared(s.Called, o, s.Operations))
}

// OwnClient implements OwnClient. A system that embeds the Server has a client that somebody tested.
func (s *Server) OwnClient() string {
	if s.Ask == nil {
		return ""
	}
	return "the function Ask"
}

// Signs implements System.
func (s *Server) Signs() ExitPatterns {
	signs := CommonExitPatterns()
	signs.Broken, signs.Begins = slices.Concat(s.Exits.Broken, signs.Broken), s.Exits.Begins
	return signs
}

// Connect implements System.
func (s *Server) Connect(_ Settings, nodes func() []cluster.Node) (Connection, error) {
	return asking{s, nodes, &statusObserver{status: s.Status}}, nil
}

// asking is a Server's connection and its clients, which need nothing of their own.
type asking struct {
	server *Server
	nodes  func() []cluster.Node
	status *statusObserver
}

func (a asking) Client() workload.Client { return a }
func (a asking) Close()                  {}
func (a asking) Observe(ctx context.Context, node cluster.Node) checker.Observation {
	if a.server.Status != nil {
		return a.status.observe(ctx, node)
	}
	return Answers(ctx, node)
}

// Do implements workload.Client.
func (a asking) Do(ctx context.Context, op workload.Op) history.Event {
	done := op.Invocation(0)
	node, err := Find(a.nodes(), op.Node)
	if err == nil && node.ClientURL == "" {
		err = Failed(errors.New("the node is down"))
	}
	var found history.Value
	if err == nil {
		found, err = a.server.Ask(ctx, node.ClientURL, op)
	}
	if End(&done, err); err == nil && op.F.Answers() {
		done.Value = found
	}
	if met := (*url.Error)(nil); errors.As(err, &met) {
		done.Error = Reason(err)
	}
	return done
}

// Another is what nodes run that are upgraded to what a user named: another version of a system that find knows, or the
// program at a path.
func Another[S System](ctx context.Context, now S, to string, find func(name string) (S, error)) (cluster.Program,
	error) {
	base, _, _ := strings.Cut(now.Name(), "@")
	next, given := now, to
	if name, _, versioned := strings.Cut(to, "@"); versioned && !strings.ContainsAny(to, `/\`) {
		var err error
		if name != base {
			return cluster.Program{}, fmt.Errorf("%s is no version of %s", to, base)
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

// Upgrade is what nodes of a system run that are upgraded to what a user named.
func Upgrade(ctx context.Context, s System, to string) (cluster.Program, error) {
	if u, can := s.(cluster.Upgradable); can {
		return u.Upgrade(ctx, to)
	}
	binary, err := s.Program(ctx, to)
	return cluster.Program{Software: s, Binary: binary}, err
}
