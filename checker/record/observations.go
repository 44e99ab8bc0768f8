package record

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// An Observation is a node's response to a status request, or the error if there was none.
type Observation struct {
	Asked time.Duration `json:"asked"` // when the request was sent, since the run began
	Time  time.Duration `json:"time"`  // when the response arrived
	Node  string        `json:"node"`
	Error string        `json:"error,omitempty"` // why there was no response; the status fields are then unset

	Role string `json:"role,omitempty"` // "leader", "follower", "candidate" or "pre-candidate"
	// Of lists the shards that the node leads, if each shard has its own leader. It is empty if there is a single
	// leader.
	Of     []string `json:"of,omitempty"`
	Term   uint64   `json:"term,omitempty"`
	Leader string   `json:"leader,omitempty"` // empty if the node knows no leader
	Vote   string   `json:"vote,omitempty"`   // the node that it voted for in Term; empty if none
	// Unsaved is true if Term and Vote may not be durable yet, and so may be lost in a crash. If Term is also 0, the
	// node reported neither.
	Unsaved bool         `json:"unsaved,omitempty"`
	Commit  uint64       `json:"commit,omitempty"`
	Applied uint64       `json:"applied,omitempty"`
	State   StateHash    `json:"state,omitempty"` // of the state machine after entry Applied
	Reigns  []Leadership `json:"reigns,omitempty"`
	// FirstIndex and LastIndex are the bounds of the node's log, and LastTerm is the term of its last entry. Each is 0 if
	// the node does not report it. They explain failures and show snapshots, but no verdict depends on them.
	FirstIndex uint64 `json:"first_index,omitempty"`
	LastIndex  uint64 `json:"last_index,omitempty"`
	LastTerm   uint64 `json:"last_term,omitempty"`
	// Restored means that those bounds show that the node has caught up from a snapshot since its last response.
	Restored bool `json:"restored,omitempty"`
	// StateAt is the position that State belongs to, if that is not Applied: an earlier index, or a revision.
	StateAt uint64 `json:"state_at,omitempty"`
	// Wiped counts how often the node's disk has been emptied or rolled back, each time after the node was verified not
	// to be a member. A wiped node legitimately forgets its term, vote and log before it rejoins.
	Wiped int `json:"wiped,omitempty"`
	// Address is what an endpoint resolved to, and Server identifies the server that responded there, if it can tell.
	Address string `json:"address,omitempty"`
	Server  string `json:"server,omitempty"`
	// Rival identifies another primary that new connections to the endpoint reach, while open ones still reach Server.
	Rival string `json:"rival,omitempty"`
}

// Incarnation returns a name for the node's current incarnation, within which it must not forget durable state.
func (o Observation) Incarnation() string {
	if o.Wiped == 0 {
		return o.Node
	}
	return fmt.Sprintf("%s, wiped %d times", o.Node, o.Wiped)
}

// HashPosition returns the position in the replicated history at which the node hashed its state, or 0 if it reported
// no hash. Hashes at the same position must be equal.
func (o Observation) HashPosition() uint64 {
	if o.Error != "" || o.State == "" {
		return 0
	}
	return cmp.Or(o.StateAt, o.Applied)
}

// HasTerm reports whether the observation includes the node's term.
func (o Observation) HasTerm() bool { return o.Error == "" && (o.Term > 0 || !o.Unsaved) }

// NoTermsSummary is the summary of the term checkers for a system that does not report terms.
const NoTermsSummary = "no node reported its term."

// LacksTerms reports whether no observation includes a term.
func LacksTerms(observations []Observation) bool {
	return !slices.ContainsFunc(observations, func(o Observation) bool { return o.Term > 0 })
}

// A Leadership is a term in which the node's current process was or is the leader.
type Leadership struct {
	Term uint64 `json:"term"`
	Over bool   `json:"over"`
}

// A LeaderSpan is a period in which a node stayed in one state: leader of one term, not the leader, or unresponsive.
type LeaderSpan struct {
	Node   string
	Leads  uint64 // the term that it leads, or 0
	Silent bool   // it does not respond
	Span
}

// LeaderSpans returns the spans of all nodes, in order of start time. A node's last span never ends, because
// observations are recorded only when they change.
func LeaderSpans(observations []Observation) (all []LeaderSpan) {
	latest := make(map[string]int)
	for _, o := range observations {
		s := LeaderSpan{Node: o.Node, Silent: o.Error != "", Span: Span{o.Time, Never}}
		if o.Role == "leader" {
			s.Leads = o.Term
		}
		if i, seen := latest[o.Node]; seen {
			if all[i].Leads == s.Leads && all[i].Silent == s.Silent {
				continue
			}
			all[i].To = o.Time
		}
		latest[o.Node] = len(all)
		all = append(all, s)
	}
	return all
}
