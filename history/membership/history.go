// Package membership records the requests that change and list a cluster's members, and checks that the member list
// behaves like one linearizable object: an acknowledged change is never lost, a refused change never takes effect,
// and a change with an unknown outcome takes effect at most once, at any later time.
package membership

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"
	"time"
)

// Version is the version of the stored form of a [History].
const Version = 1

// An Op is the kind of a request.
type Op string

// The kinds of requests.
const (
	Add        Op = "add"         // make a node a voter
	AddLearner Op = "add-learner" // make a node a member without a vote
	Promote    Op = "promote"     // make a learner a voter
	Demote     Op = "demote"      // make a voter a learner
	Transfer   Op = "transfer"    // make a voter the leader; the members stay the same
	Move       Op = "move"        // give a voter another address; the members stay the same
	Remove     Op = "remove"      // remove a voter or learner
	Join       Op = "join"        // start a node that adds itself; the outcome is always unknown
	List       Op = "list"        // list the members
)

// Changes reports whether a request of this kind may change the members.
func (op Op) Changes() bool { return op != List && op != Transfer && op != Move }

// A Result is the outcome of a request.
type Result string

// The outcomes of a request.
const (
	OK      Result = "ok"
	Refused Result = "refused" // it has no effect, now or later
	Unknown Result = "unknown" // it may have taken effect, or may still do so
)

// A Consistency specifies how fresh a listing is guaranteed to be.
type Consistency string

// The consistency levels of a listing.
const (
	// Linearizable listings are checked like any linearizable read.
	Linearizable Consistency = "linearizable"
	// Converged listings are not linearizable reads, but all members of a healthy cluster agreed on them. Each must be a
	// possible result of the changes before it. It does not constrain later listings, because it may still be stale.
	Converged Consistency = "converged"
	// Stale listings are not checked.
	Stale Consistency = "stale"
)

// A Config is a set of members. Both lists hold node IDs.
type Config struct {
	Voters   []string `json:"voters"`
	Learners []string `json:"learners,omitempty"`
}

// Contains reports whether a node is a voter or a learner.
func (c Config) Contains(node string) bool { return c.roleOf(node) != absent }

// Members returns the voters, followed by the learners.
func (c Config) Members() []string { return slices.Concat(c.Voters, c.Learners) }

// Equal reports whether both configurations give every node the same role.
func (c Config) Equal(other Config) bool {
	return !slices.ContainsFunc(slices.Concat(c.Voters, c.Learners, other.Voters, other.Learners),
		func(node string) bool { return c.roleOf(node) != other.roleOf(node) })
}

// String returns text such as "voters n1 n2 n3, learners n4".
func (c Config) String() string {
	text := "voters " + strings.Join(c.Voters, " ")
	if len(c.Learners) > 0 {
		text += ", learners " + strings.Join(c.Learners, " ")
	}
	return text
}

// A Request is one request of an admin client. Times count from the start of the run.
type Request struct {
	Client int           `json:"client"` // from 1; 0 is coup itself, which lists and restores the members
	Op     Op            `json:"op"`
	Member string        `json:"member,omitempty"` // the node to change; empty for List
	Node   string        `json:"node"`             // the node that received the request
	Invoke time.Duration `json:"invoke"`
	Return time.Duration `json:"return"` // when the response arrived or the client gave up
	Result Result        `json:"result"`
	Error  string        `json:"error,omitempty"`
	// Continued marks a further member of the previous request, which changes several. Each is checked by itself.
	Continued bool `json:"continued,omitempty"`
	// Deferred marks a change that the system acknowledges before it has finished: an addition, whose node votes only
	// once it has caught up, or a removal that waits for the additions of the same request. No listing succeeds until
	// then. Removing or promoting an added node in the meantime may cancel the removals.
	Deferred bool `json:"deferred,omitempty"`

	Listed      *Config     `json:"listed,omitempty"` // the response to a successful List
	Consistency Consistency `json:"consistency,omitempty"`
}

// Title returns text such as "remove n3 at n1".
func (r Request) Title() string {
	switch r.Op {
	case List:
		return "list at " + r.Node
	case Join:
		return "join " + r.Member
	case Transfer:
		return fmt.Sprintf("transfer to %s at %s", r.Member, r.Node)
	}
	if r.Continued {
		return fmt.Sprintf("%s %s in the same request", r.Op, r.Member)
	}
	return fmt.Sprintf("%s %s at %s", r.Op, r.Member, r.Node)
}

// Outcome returns the result with the listing or the error.
func (r Request) Outcome() string {
	switch {
	case r.Listed != nil && r.Consistency == Stale:
		return r.Listed.String() + " (possibly stale)"
	case r.Listed != nil:
		return r.Listed.String()
	case r.Deferred && r.Result == OK:
		return "ok (deferred)"
	case r.Error != "" && r.Error != string(r.Result):
		return fmt.Sprintf("%s: %s", r.Result, strings.TrimPrefix(r.Error, string(r.Result)+": "))
	}
	return string(r.Result)
}

// A Failure is a node failure that was injected while requests were sent, and verified. Most hit the leader.
type Failure struct {
	Kind string `json:"kind"` // "killed", "paused", "partitioned" or "slowed"
	Node string `json:"node"`
	// With lists the nodes that failed with Node, separated by spaces. In a partition, it could still reach them.
	With string `json:"with,omitempty"`
	// Random is true if the system does not report its leader, so that Node was chosen at random.
	Random bool `json:"random,omitempty"`
	// Follower is true if the failure was aimed at a node other than the leader.
	Follower bool `json:"follower,omitempty"`
	// The failure took effect at some time between Start and End.
	Start time.Duration `json:"start"`
	End   time.Duration `json:"end"`
	// It ended between Healing and Healed. Both are 0 if that was not recorded.
	Healing time.Duration `json:"healing,omitempty"`
	Healed  time.Duration `json:"healed,omitempty"`
	Cut     Cut           `json:"cut,omitzero"` // only in the records of earlier releases
}

// A Cut is a partition that kept changes from committing until a leader failed. Its links were not probed.
type Cut struct {
	Side  string        `json:"side"` // the leader and the nodes that it could reach, separated by spaces
	Start time.Duration `json:"start"`
	End   time.Duration `json:"end"`
	// Favored, unless empty, is the only node that the others could reach from End until the failure was healed.
	Favored string `json:"favored,omitempty"`
}

// Title returns text such as "leader n1 killed".
func (f Failure) Title() string {
	title := "leader " + f.Node + " " + f.Kind
	if f.Random {
		title = "random node " + f.Node + " " + f.Kind
	}
	if f.Follower {
		title = f.Node + " " + f.Kind
	}
	if f.With != "" {
		title += " with " + f.With
	}
	return title
}

// A History records the membership requests and leader failures during one fault.
type History struct {
	Version  int       `json:"version"`
	Initial  Config    `json:"initial"`
	Requests []Request `json:"requests"`
	Failures []Failure `json:"failures,omitempty"`
	// Disagreements holds those that lasted for at least MaxDisagreement.
	Disagreements []Disagreement `json:"disagreements,omitempty"`
}

// Append returns h followed by a later part of the same history. Either may be nil. It modifies neither.
func (h *History) Append(later *History) *History {
	if h == nil {
		return later
	}
	if later == nil {
		return h
	}
	return &History{Version: max(h.Version, later.Version), Initial: h.Initial,
		Requests: slices.Concat(h.Requests, later.Requests), Failures: slices.Concat(h.Failures, later.Failures),
		Disagreements: slices.Concat(h.Disagreements, later.Disagreements)}
}

// Stats summarizes the contents of a history.
type Stats struct {
	OK, Refused, Unknown int // changes, by outcome
	Overlapping          int // changes that were in flight together with another change
	Interrupted          int // leader failures that began while a change was in flight
	Listings             int // listings that are checked
}

// Stats counts the requests and failures of h.
func (h *History) Stats() (s Stats) {
	var changes []Request
	for _, r := range h.Requests {
		if r.Op.Changes() && !r.Continued {
			changes = append(changes, r)
		} else if r.checked() {
			s.Listings++
		}
	}
	slices.SortFunc(changes, func(a, b Request) int { return cmp.Compare(a.Invoke, b.Invoke) })
	// returned[i] is the latest return among the first i changes, and abandoned[i] the same for unknown outcomes.
	returned, abandoned := []time.Duration{math.MinInt64}, []time.Duration{math.MinInt64}
	for i, r := range changes {
		returned, abandoned = append(returned, max(returned[i], r.Return)), append(abandoned, abandoned[i])
		switch r.Result {
		case OK:
			s.OK++
		case Refused:
			s.Refused++
		default:
			s.Unknown++
			abandoned[i+1] = max(abandoned[i], r.Return)
		}
		if returned[i] >= r.Invoke || i+1 < len(changes) && changes[i+1].Invoke <= r.Return {
			s.Overlapping++
		}
	}
	for _, f := range h.Failures {
		// A change that received a definite response while the failure was being injected may have completed just before
		// it took effect, and does not count.
		sent := sort.Search(len(changes), func(i int) bool { return changes[i].Invoke > f.Start })
		if !f.Follower && (returned[sent] > f.End || abandoned[sent] >= f.Start) {
			s.Interrupted++
		}
	}
	return s
}

func (r Request) checked() bool {
	return r.Op == List && r.Result == OK && r.Listed != nil && r.Consistency != Stale
}

// An Entry is a request or a failure, formatted for display.
type Entry struct {
	At      time.Duration
	Took    time.Duration
	Client  string // "admin 1", or "coup"
	Event   string
	Outcome string // empty for a failure
	Listing bool   // Outcome is a list of members
}

// Entries returns the requests and failures in the order in which they began.
func (h *History) Entries() (all []Entry) {
	for _, r := range h.Requests {
		client := "coup"
		if r.Client > 0 {
			client = fmt.Sprint("admin ", r.Client)
		}
		all = append(all, Entry{r.Invoke, r.Return - r.Invoke, client, r.Title(), r.Outcome(), r.Listed != nil})
	}
	for _, f := range h.Failures {
		all = append(all, Entry{At: f.Start, Took: f.End - f.Start, Client: "coup", Event: f.Title()})
	}
	slices.SortStableFunc(all, func(a, b Entry) int { return cmp.Compare(a.At, b.At) })
	return all
}
