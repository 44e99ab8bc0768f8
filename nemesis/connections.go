package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
)

// Connections records what a fault did to single TCP connections.
type Connections struct {
	Catches []cluster.Catch `json:"catches"`
	// After is the event that held bytes have waited for, as a clause such as "n3 was elected". It is empty if no bytes
	// were held, or if the event was not observed.
	After string `json:"after,omitempty"`
}

// Reached reports whether the fault disturbed a connection of a client, and one between two nodes.
func (c Connections) Reached() (clients, nodes bool) {
	for _, catch := range c.Catches {
		if hadEffect(catch) {
			clients, nodes = clients || ofClients(catch.Link), nodes || !ofClients(catch.Link)
		}
	}
	return clients, nodes
}

// connectionsGroup selects the faults of single connections. They are not in the group "network", whose schedules would
// change.
const connectionsGroup = "connections"

const (
	// catchTime is how long traps wait for a first connection. Idle nodes exchange heartbeats more often.
	catchTime = 3 * time.Second
	// senderResetTime bounds the wait until the senders of held bytes are reset, at their next retransmission.
	senderResetTime = 500 * time.Millisecond
	catchPoll       = 25 * time.Millisecond
)

// A party limits a fault to the connections between nodes, or to those of clients. The zero value means both.
type party string

const (
	partyNodes   party = "nodes"
	partyClients party = "clients"
)

var parties = Parameter[party]{
	meaning: "`nodes` or `clients`, whose connections alone it affects",
	wrong:   "neither nodes nor clients",
	show:    func(p party) string { return string(p) },
	set: func(_ party, value string) (party, bool) {
		return party(value), party(value) == partyNodes || party(value) == partyClients
	},
}

// only returns the traps that concern the party.
func (p party) only(traps []cluster.Trap) []cluster.Trap {
	return slices.DeleteFunc(traps, func(t cluster.Trap) bool {
		return p != "" && ofClients(t.Link) != (p == partyClients)
	})
}

// A connectionFault describes a fault that sets traps around one node.
type connectionFault struct {
	party party
	focus func(s *Scene) string
	traps func(s *Scene, node string) []cluster.Trap
	// late, if not nil, is the script that sets the traps and causes the event that held bytes wait for. Its name for
	// the node is victim.
	late *scripted
	// then, if not nil, causes that event instead, once the traps have had their effect. Such a fault takes no value.
	then func(ctx context.Context, s *Scene, traps *trapSet, o Outcome) (Installed, Outcome)
}

// HoldsMessages reports whether the fault holds messages, and delivers them after some event.
func (f Fault) HoldsMessages() bool { return f.holds }

// on fills in f.
func (c connectionFault) on(f Fault) Fault {
	plain := f
	// The faults run alone, because a trap cannot tell the admin commands of another fault from the requests of clients.
	f.Groups, f.OnRequest, f.RealNodes, f.Takes = []string{connectionsGroup}, true, true, ClaimEverything
	f.Minimum, f.Uses, f.Do = max(f.Minimum, 1), append(slices.Clip(f.Uses), toIntercept), c.install
	f.Needs, f.Evidence = ", and kernel support (see `coup doctor`)", append(slices.Clip(f.Evidence), OfConnections)
	if c.late != nil {
		f = c.scripted().on(f)
	}
	if f.holds = c.late != nil || c.then != nil; f.Class == "" {
		f.Class = ClassNetwork
	}
	if c.party == partyNodes {
		f.Minimum = max(f.Minimum, 2)
	}
	if c.then == nil {
		f.Value = parties.Value(c.party, func(p party) Fault {
			other := c
			other.party = p
			return other.on(plain)
		})
	}
	return f
}

// scripted returns the script of the fault, aimed at its node and its party.
func (c connectionFault) scripted() scripted {
	aimed := *c.late
	aimed.vary = func(ctx context.Context, s *Scene, sc *scripted) error {
		node := c.focus(s)
		sc.cast = map[string][]string{"victim": {node}}
		sc.traps = c.party.only(c.traps(s, node))
		if s.Rand.IntN(3) == 0 {
			sc.held = ""
		}
		if err := Claim(s.View, Resource{TheProcess, node}); err != nil || c.late.vary == nil {
			return err
		}
		return c.late.vary(ctx, s, sc)
	}
	return aimed
}

func toIntercept(c cluster.Cluster) error {
	if err := requires[cluster.Interceptor]("to intercept connections", realEnvironment)(c); err != nil {
		return err
	}
	if err := c.(cluster.Interceptor).Intercepts(context.Background()); err != nil {
		return fmt.Errorf("to intercept connections, but %w", err)
	}
	return nil
}

var errNoTraffic = errors.New("no TCP connection was caught: those of the target carried too little data")

func (c connectionFault) install(ctx context.Context, s *Scene) (Installed, Outcome) {
	node := c.focus(s)
	if err := Claim(s.View, Resource{TheProcess, node}); err != nil {
		return nil, Skipped(err)
	}
	traps := &trapSet{Executor: Executor{s.Cluster}, network: s.Cluster.(cluster.Interceptor),
		set: c.party.only(c.traps(s, node))}
	outcome := Outcome{Result: ResultInstalled, Targets: []string{node}}
	err := traps.arm(ctx, s.View)
	if errors.Is(err, errNoTraffic) && traps.Heal(ctx).Result == ResultHealed {
		return nil, Skipped(err)
	}
	outcome.Connections = &Connections{Catches: traps.catches}
	if err == nil && c.then != nil {
		return c.then(ctx, s, traps, outcome)
	}
	return traps, outcome.Unless(err)
}

// A trapSet is an active fault that has set traps.
type trapSet struct {
	Executor
	network  cluster.Interceptor
	set      []cluster.Trap
	catches  []cluster.Catch // as last seen
	released bool
}

// A StatusPauser is a View that can suspend coup's own status requests.
type StatusPauser interface {
	// PauseStatus waits for the requests in flight, and sends no others until resume is called.
	PauseStatus(ctx context.Context) (resume func())
}

// arm sets the traps, and waits for their effect. A trap cannot tell a status request from an operation, so those
// requests pause meanwhile. Otherwise they alone could prove the fault.
func (t *trapSet) arm(ctx context.Context, view View) error {
	if p, can := view.(StatusPauser); can &&
		slices.ContainsFunc(t.set, func(t cluster.Trap) bool { return ofClients(t.Link) }) {
		defer p.PauseStatus(ctx)()
	}
	if err := t.network.SetTraps(ctx, t.set); err != nil {
		return err
	}
	return t.await(ctx)
}

func ofClients(l cluster.Link) bool { return l.From == cluster.Clients || l.To == cluster.Clients }

func (t *trapSet) look(ctx context.Context) error {
	catches, err := t.network.Catches(ctx)
	if err == nil {
		t.catches = catches
	}
	return err
}

// hadEffect reports whether a catch shows that its connection was disturbed as intended.
func hadEffect(c cluster.Catch) bool {
	switch c.Action {
	case cluster.Hold:
		return c.Withheld > 0
	case cluster.LoseResponse:
		return c.Passed > 0 && c.Withheld > 0 && c.SenderGone
	}
	return c.SenderGone
}

// await waits until a trap has had an effect. If traps hold bytes, it also waits until they have caught what they will,
// and have reset the senders.
func (t *trapSet) await(ctx context.Context) error {
	until := func(bound time.Duration, done func() bool) error {
		ctx, cancel := context.WithTimeout(ctx, bound)
		defer cancel()
		return Eventually(ctx, catchPoll, func() error {
			if err := t.look(ctx); err != nil || done() {
				return err
			}
			return errNoTraffic
		})
	}
	if err := until(catchTime, func() bool { return slices.ContainsFunc(t.catches, hadEffect) }); err != nil {
		return err
	}
	if slices.ContainsFunc(t.set, func(t cluster.Trap) bool { return t.Action == cluster.Hold }) {
		Pause(ctx, cluster.CatchWindow)
		_ = until(senderResetTime, func() bool { // a sender that is reset later does no harm
			return !slices.ContainsFunc(t.catches, func(c cluster.Catch) bool {
				return !c.SenderGone && slices.ContainsFunc(t.set,
					func(t cluster.Trap) bool { return t.ResetSender && t.Link == c.Link })
			})
		})
	}
	return nil
}

// release removes the traps, and verifies that no byte that they held can still arrive.
func (t *trapSet) release(ctx context.Context) error {
	if !t.released {
		catches, err := t.network.Release(ctx)
		if err != nil {
			return err
		}
		t.catches, t.released = catches, true
	}
	for _, c := range t.catches {
		if !c.Released || c.Action == cluster.Hold && c.Late < c.Withheld && !c.SenderGone && !c.ReceiverGone {
			return fmt.Errorf("the connection %s is still open, but only %d of its %d withheld bytes have arrived",
				c.Connection, c.Late, c.Withheld)
		}
	}
	return nil
}

// Heal implements Installed.
func (t *trapSet) Heal(ctx context.Context) Outcome {
	ctx, cancel := t.Healing(ctx)
	defer cancel()
	err := t.release(ctx)
	outcome := Outcome{Result: ResultHealed, Connections: &Connections{Catches: t.catches}}
	if slices.ContainsFunc(t.catches, func(c cluster.Catch) bool { return c.Action == cluster.Hold }) &&
		!slices.ContainsFunc(t.catches, func(c cluster.Catch) bool { return c.Late > 0 }) {
		outcome.Untested = "delivered no late message, because the held connections no longer existed"
	}
	return outcome.Unless(err)
}

// trap returns a trap for the data from one party to another, which lets a few random packets pass.
func trap(s *Scene, action cluster.TrapAction, from, to string, most int) cluster.Trap {
	return cluster.Trap{Action: action, Link: cluster.Link{From: from, To: to}, Most: most, Skip: s.Rand.IntN(4)}
}

// clientTraps returns traps for the requests to every node. Most are at one node, which may be the only one to serve.
func clientTraps(s *Scene, action cluster.TrapAction, node string) (all []cluster.Trap) {
	for _, id := range IDs(s.Cluster) {
		most := 1
		if id == node {
			most = 4
		}
		all = append(all, trap(s, action, cluster.Clients, id, most))
	}
	return all
}

func leaderOf(s *Scene) string { return s.Leader }

const resetProof = "the kernel of the sender responds with a reset to packets of the connection"

// loseResponse finds retries that are not deduplicated, and requests that are reported as failed although they took
// effect.
var loseResponse = connectionFault{
	focus: leaderOf,
	traps: func(s *Scene, leader string) []cluster.Trap {
		all := clientTraps(s, cluster.LoseResponse, leader)
		for _, follower := range Without(IDs(s.Cluster), leader) {
			// Many systems respond on a connection of its own, where a reset has the same effect.
			if s.Rand.IntN(4) == 0 {
				all = append(all, trap(s, cluster.Reset, leader, follower, 2))
			} else {
				all = append(all, trap(s, cluster.LoseResponse, follower, leader, 3))
			}
		}
		return all
	},
}.on(Fault{
	Name: "lose-response", Strategy: "lost response",
	Summary: "let requests of clients and followers arrive, discard the responses, and reset their connections",
	Details: "Between nodes, that includes the requests that followers forward to the leader.",
	Proof:   "the receiver acknowledges the request, the sender never acknowledges the response, and " + resetProof,
})

// resetConnection finds mistakes in reconnecting: messages that are assumed to have arrived, or are sent twice.
var resetConnection = connectionFault{
	focus: func(s *Scene) string {
		if s.Rand.IntN(4) > 0 && s.Prefer != RoleFollower {
			return s.Leader
		}
		return anyNode(s)
	},
	traps: func(s *Scene, node string) []cluster.Trap {
		all := clientTraps(s, cluster.Reset, node)
		for _, other := range Without(IDs(s.Cluster), node) {
			ends := Shuffled([]string{node, other}, s.Rand)
			all = append(all, trap(s, cluster.Reset, ends[0], ends[1], 1+s.Rand.IntN(3)))
		}
		return all
	},
}.on(Fault{
	Name: "reset-connection", Strategy: "lost response",
	Summary: "reset busy connections of clients and of one node in mid-stream; the bytes in flight are lost",
	Proof:   resetProof,
})

// anyNode returns a random node, of the preferred role if there is one.
func anyNode(s *Scene) string { return s.preferred(Shuffled(IDs(s.Cluster), s.Rand))[0] }
