// Package confchange defines cluster configurations and validates changes to them. Membership changes use joint
// consensus (Raft thesis, 4.3), so one step can make any number of changes. The package does no I/O, and imports only
// quorum from the project.
package confchange

import (
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"

	"coup/raftnode/raft/quorum"
)

// NodeID names a node.
type NodeID = quorum.NodeID

// A Configuration is a set of members. Every list is sorted and has no duplicates. A node appears in at most one of
// Voters, Learners and ReadOnly. Outgoing and LearnersNext are empty unless the configuration is joint. A node that
// does not know its cluster yet has the zero Configuration.
type Configuration struct {
	Voters   []NodeID `json:"voters"`             // Cnew in a joint configuration
	Outgoing []NodeID `json:"outgoing,omitempty"` // Cold in a joint configuration
	Learners []NodeID `json:"learners,omitempty"` // receive the log, but do not count toward quorums
	// LearnersNext lists the voters in Outgoing that become learners when the joint configuration ends. Until then
	// their votes count.
	LearnersNext []NodeID `json:"learners_next,omitempty"`
	// Promote lists the learners that become voters as soon as they have caught up.
	Promote []NodeID `json:"promote,omitempty"`
	// Retire lists the voters that will be removed when the learners in Promote replace them.
	Retire []NodeID `json:"retire,omitempty"`
	// ReadOnly peers fetch committed entries from a follower. They do not count toward quorums, and no node waits for
	// them.
	ReadOnly []NodeID `json:"read_only,omitempty"`
	// Addresses are the network addresses of members. Only the driver reads them.
	Addresses map[NodeID]string `json:"addresses,omitempty"`
	// Cluster is the cluster ID, which is chosen at random at bootstrap and never changes. Only the driver reads it. It
	// is 0 if a founder of the cluster did not support cluster IDs.
	Cluster uint64 `json:"cluster,omitempty"`
}

// Joint reports whether this is Cold,new: a decision needs the majorities of both halves.
func (c Configuration) Joint() bool { return len(c.Outgoing) > 0 }

// Quorum returns the quorum for elections and commits under this configuration.
func (c Configuration) Quorum() quorum.Joint {
	return quorum.Joint{quorum.Majority(c.Voters), quorum.Majority(c.Outgoing)}
}

// IsVoter reports whether a node's vote counts, in either half.
func (c Configuration) IsVoter(id NodeID) bool { return c.Quorum().Contains(id) }

// IsReadOnly reports whether a node is a read-only peer.
func (c Configuration) IsReadOnly(id NodeID) bool { return slices.Contains(c.ReadOnly, id) }

// Replicated returns the nodes to which the leader sends its log: voters of both halves and learners, sorted.
func (c Configuration) Replicated() []NodeID {
	all := slices.Concat(c.Voters, c.Outgoing, c.Learners, c.LearnersNext)
	slices.Sort(all)
	return slices.Compact(all)
}

// Members returns all nodes in the configuration, sorted.
func (c Configuration) Members() []NodeID {
	all := append(c.Replicated(), c.ReadOnly...)
	slices.Sort(all)
	return slices.Compact(all)
}

// Contains reports whether a node is in the configuration, in any role.
func (c Configuration) Contains(id NodeID) bool {
	return c.IsVoter(id) || slices.Contains(c.Learners, id) || slices.Contains(c.LearnersNext, id) ||
		slices.Contains(c.ReadOnly, id)
}

// Equal reports whether two configurations are the same.
func (c Configuration) Equal(d Configuration) bool {
	return slices.Equal(c.Voters, d.Voters) && slices.Equal(c.Outgoing, d.Outgoing) &&
		slices.Equal(c.Learners, d.Learners) && slices.Equal(c.LearnersNext, d.LearnersNext) &&
		slices.Equal(c.Promote, d.Promote) && slices.Equal(c.Retire, d.Retire) && slices.Equal(c.ReadOnly, d.ReadOnly) &&
		maps.Equal(c.Addresses, d.Addresses) && c.Cluster == d.Cluster
}

// Op is a kind of membership change.
type Op string

// The operations.
const (
	Add         Op = "add"           // add a learner that is promoted as soon as it has caught up
	AddLearner  Op = "add-learner"   // add a learner that is not promoted automatically
	AddReadOnly Op = "add-read-only" // add a read-only peer
	Promote     Op = "promote"       // a learner becomes a voter
	Demote      Op = "demote"        // a voter becomes a learner
	Remove      Op = "remove"        // remove a member in any role
	Move        Op = "move"          // change a member's address
)

// Change is one part of a reconfiguration.
type Change struct {
	Op   Op     `json:"op"`
	Node NodeID `json:"node"`
	// Address is the node's network address. It is required for Move, optional for the add operations, and not allowed
	// otherwise.
	Address string `json:"address,omitempty"`
	// Later defers the removal of a voter until an added voter replaces it; see Replace.
	Later bool `json:"-"`
}

// Replace rewrites changes so that removed voters stay until the added voters have caught up. Use it only if all
// members support Configuration.Retire.
func Replace(changes []Change) []Change {
	if !slices.ContainsFunc(changes, func(c Change) bool { return c.Op == Add }) {
		return changes
	}
	changes = slices.Clone(changes)
	for i := range changes {
		changes[i].Later = changes[i].Op == Remove
	}
	return changes
}

func (c Change) String() string { return string(c.Op) + " " + string(c.Node) }

// A RefusedError explains why a change is invalid. Nothing was appended to the log.
type RefusedError struct {
	Change Change // zero if the request was rejected as a whole
	Reason string
}

func (e *RefusedError) Error() string {
	if e.Change == (Change{}) {
		return "confchange: refused: " + e.Reason
	}
	return fmt.Sprintf("confchange: %s refused: %s", e.Change, e.Reason)
}

// Enter applies changes to a configuration that is not joint, and returns the configuration to append to the log. If
// the set of voters changes, the result is joint, so that the old and new majorities cannot make decisions
// independently. Otherwise the result is the final configuration. Errors are of type *RefusedError.
func Enter(c Configuration, changes []Change) (Configuration, error) {
	if c.Joint() {
		return c, &RefusedError{Reason: "the configuration is joint: a change is in progress"}
	}
	if len(changes) == 0 {
		return c, &RefusedError{Reason: "no change was requested"}
	}
	next := clone(c)
	touched := map[NodeID]bool{}
	for _, change := range changes {
		if change.Node == "" {
			return c, &RefusedError{change, "it names no node"}
		}
		if touched[change.Node] {
			return c, &RefusedError{change, "another change of the same request names this node"}
		}
		touched[change.Node] = true
		if err := next.apply(change); err != nil {
			return c, err
		}
	}
	// If another node takes over a retiring voter's address, that voter is dead, so remove it immediately.
	next.Retire = slices.DeleteFunc(next.Retire, func(id NodeID) bool {
		at := next.Addresses[id]
		replaced := at != "" && slices.ContainsFunc(changes, func(c Change) bool { return c.Node != id && c.Address == at })
		if replaced {
			next.Voters = without(next.Voters, id)
		}
		return replaced
	})
	for _, change := range changes {
		// A new member may reuse the address of a dead member that is removed later. Moving an existing member to
		// another member's address is a mistake.
		if other := next.at(change.Address, change.Node); change.Op == Move && other != "" {
			return c, &RefusedError{change, fmt.Sprintf("%s already has that address", other)}
		}
	}
	if len(next.Voters) == 0 {
		return c, &RefusedError{Reason: "no voter would be left"}
	}
	if slices.Equal(next.Voters, c.Voters) {
		return normal(next), nil
	}
	next.Outgoing = slices.Clone(c.Voters)
	next.LearnersNext = slices.DeleteFunc(slices.Clone(next.Learners),
		func(id NodeID) bool { return !slices.Contains(c.Voters, id) })
	next.Learners = slices.DeleteFunc(next.Learners, func(id NodeID) bool { return slices.Contains(c.Voters, id) })
	return normal(next), nil
}

// Promotion returns the changes that promote the learners in ready. Each promotion also removes one retiring voter, and
// the last pending promotion removes all that remain.
func (c Configuration) Promotion(ready []NodeID) (changes []Change) {
	for _, id := range ready {
		changes = append(changes, Change{Op: Promote, Node: id})
	}
	gone := c.Retire
	if len(ready) < len(c.Promote) {
		gone = gone[:min(len(ready), len(gone))]
	}
	for _, id := range gone {
		changes = append(changes, Change{Op: Remove, Node: id})
	}
	return changes
}

// Leave returns Cnew, the configuration that ends a joint one.
func Leave(c Configuration) Configuration {
	next := clone(c)
	next.Learners = append(next.Learners, next.LearnersNext...)
	slices.Sort(next.Learners)
	next.Outgoing, next.LearnersNext = nil, nil
	return normal(next)
}

func (c *Configuration) apply(change Change) error {
	id := change.Node
	refuse := func(reason string) error { return &RefusedError{change, reason} }
	if change.Address != "" && (change.Op == Promote || change.Op == Demote || change.Op == Remove) {
		return refuse("this change takes no address")
	}
	if !fits(change.Address) {
		return refuse(fmt.Sprintf("its address must be valid UTF-8 of at most %d bytes", maxAddress))
	}
	switch change.Op {
	case Add, AddLearner, AddReadOnly:
		if c.Contains(id) {
			return refuse("it is already a member")
		}
		switch change.Op {
		case AddReadOnly:
			c.ReadOnly = with(c.ReadOnly, id)
		case Add:
			c.Promote = with(c.Promote, id)
			fallthrough
		default:
			c.Learners = with(c.Learners, id)
		}
		c.place(id, change.Address)
	case Promote:
		if !slices.Contains(c.Learners, id) {
			if slices.Contains(c.Voters, id) {
				return refuse("it is already a voter")
			}
			return refuse("it is not a learner in this cluster")
		}
		c.Learners, c.Promote = without(c.Learners, id), without(c.Promote, id)
		c.Voters = with(c.Voters, id)
	case Demote:
		if !slices.Contains(c.Voters, id) {
			return refuse("it is not a voter in this cluster")
		}
		c.Voters, c.Learners = without(c.Voters, id), with(c.Learners, id)
	case Remove:
		if !c.Contains(id) {
			return refuse("it is not a member of this cluster")
		}
		if change.Later && slices.Contains(c.Voters, id) {
			c.Retire = with(c.Retire, id)
			return nil
		}
		c.Voters, c.Learners = without(c.Voters, id), without(c.Learners, id)
		c.Promote, c.ReadOnly = without(c.Promote, id), without(c.ReadOnly, id)
	case Move:
		switch {
		case !c.Contains(id):
			return refuse("it is not a member of this cluster")
		case change.Address == "":
			return refuse("no address is given")
		}
		c.place(id, change.Address)
	default:
		return refuse("unknown operation")
	}
	return nil
}

// maxAddress is the maximum length of an address, in bytes.
const maxAddress = 1024

func fits(address string) bool { return len(address) <= maxAddress && utf8.ValidString(address) }

// place sets a node's address, unless that is empty. It changes the map, so c must be a clone.
func (c *Configuration) place(id NodeID, address string) {
	if address == "" {
		return
	}
	if c.Addresses == nil {
		c.Addresses = make(map[NodeID]string)
	}
	c.Addresses[id] = address
}

// at returns a member other than id that has the given address. It returns "" if there is none, or if address is empty.
func (c Configuration) at(address string, id NodeID) NodeID {
	if address != "" {
		for _, other := range c.Members() {
			if other != id && c.Addresses[other] == address {
				return other
			}
		}
	}
	return ""
}

func with(sorted []NodeID, id NodeID) []NodeID {
	at, found := slices.BinarySearch(sorted, id)
	if found {
		return sorted
	}
	return slices.Insert(slices.Clone(sorted), at, id)
}

func without(sorted []NodeID, id NodeID) []NodeID {
	return slices.DeleteFunc(slices.Clone(sorted), func(x NodeID) bool { return x == id })
}

func clone(c Configuration) Configuration {
	return Configuration{
		Voters: slices.Clone(c.Voters), Outgoing: slices.Clone(c.Outgoing), Learners: slices.Clone(c.Learners),
		LearnersNext: slices.Clone(c.LearnersNext), Promote: slices.Clone(c.Promote), Retire: slices.Clone(c.Retire),
		ReadOnly: slices.Clone(c.ReadOnly), Addresses: maps.Clone(c.Addresses), Cluster: c.Cluster,
	}
}

// normal returns c in canonical form. It replaces empty lists with nil, so that equal configurations have equal
// encodings, and drops the addresses of non-members. It also cancels retirements for which no replacement is pending.
func normal(c Configuration) Configuration {
	c.Retire = slices.DeleteFunc(c.Retire, func(id NodeID) bool {
		return len(c.Promote) == 0 || !slices.Contains(c.Voters, id)
	})
	maps.DeleteFunc(c.Addresses, func(id NodeID, _ string) bool { return !c.Contains(id) })
	if len(c.Addresses) == 0 {
		c.Addresses = nil
	}
	for _, list := range []*[]NodeID{&c.Voters, &c.Outgoing, &c.Learners, &c.LearnersNext, &c.Promote, &c.Retire,
		&c.ReadOnly} {
		if len(*list) == 0 {
			*list = nil
		}
	}
	return c
}

// Validate checks that c is well formed: its lists are sorted and free of duplicates, no node has two roles, and the
// fields for pending changes are consistent with the roles.
func (c Configuration) Validate() error {
	names := [...]string{"voters", "outgoing", "learners", "learners_next", "promote", "retire", "read_only"}
	for k, list := range [...][]NodeID{c.Voters, c.Outgoing, c.Learners, c.LearnersNext, c.Promote, c.Retire, c.ReadOnly} {
		for i, id := range list {
			if id == "" || i > 0 && list[i-1] >= id {
				return fmt.Errorf("confchange: %s are not sorted and distinct at %q", names[k], id)
			}
		}
	}
	parts := slices.Concat(c.Voters, c.Learners, c.ReadOnly, c.LearnersNext)
	slices.Sort(parts)
	if len(slices.Compact(parts)) != len(parts) {
		return fmt.Errorf("confchange: a node has two roles")
	}
	for _, id := range c.LearnersNext {
		if !slices.Contains(c.Outgoing, id) {
			return fmt.Errorf("confchange: %s is marked for demotion, but is not an outgoing voter", id)
		}
	}
	for _, id := range c.Promote {
		if !slices.Contains(c.Learners, id) {
			return fmt.Errorf("confchange: %s is marked for promotion, but is not a learner", id)
		}
	}
	for _, id := range c.Retire {
		if len(c.Promote) == 0 || !slices.Contains(c.Voters, id) {
			return fmt.Errorf("confchange: %s is marked for replacement, but is not a voter or has no replacement", id)
		}
	}
	for id, address := range c.Addresses {
		if address == "" || !c.Contains(id) || !fits(address) {
			return fmt.Errorf("confchange: the address of %q is empty, too long, not UTF-8, or not a member's", id)
		}
	}
	if len(c.Voters) == 0 && len(c.Members()) > 0 {
		return fmt.Errorf("confchange: there are members but no voters")
	}
	return nil
}
