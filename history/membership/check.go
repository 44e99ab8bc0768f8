package membership

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

type role uint8

const (
	absent role = iota
	learner
	voter
)

func (r role) String() string { return [...]string{"not a member", "a learner", "a voter"}[r] }

func (c Config) roleOf(node string) role {
	switch {
	case slices.Contains(c.Voters, node):
		return voter
	case slices.Contains(c.Learners, node):
		return learner
	}
	return absent
}

// effects gives the role that each change assigns. Systems disagree about a change that does not fit the node's current
// role: some apply it, and some acknowledge it and do nothing. The model allows both if the current role is "ignored".
var effects = map[Op]struct{ assigns, ignored role }{
	Add:        {voter, learner},
	Join:       {voter, learner},
	AddLearner: {learner, voter},
	Promote:    {voter, absent},
	Demote:     {learner, absent},
	Remove:     {absent, absent},
}

// nodeState is the model's state for one node.
type nodeState struct {
	role role
	// pending counts the changes with an unknown outcome that have not taken effect, by the role that they assign. A
	// listing uses one up only if it needs it. Leaving them in flight instead would make the search exponential in their
	// number.
	pending [3]int
}

// step is the sequential specification. It returns the states that a request can produce, and none if the request is
// impossible. A state has one entry for each of the nodes.
func (s *sweep) step(before []nodeState, r *Request) [][]nodeState {
	nodes := s.nodes
	after := slices.Clone(before)
	if r.Op == List {
		for i, node := range nodes {
			if listed := r.Listed.roleOf(node); listed != after[i].role {
				if after[i].pending[listed] == 0 {
					return nil
				}
				after[i].pending[listed]--
				after[i].role = listed
			}
		}
		return [][]nodeState{after}
	}
	i, effect := slices.Index(nodes, r.Member), effects[r.Op]
	if r.Result == Unknown {
		after[i].pending[effect.assigns]++
		if r.Op == Add || r.Op == Join {
			after[i].pending[learner]++ // many systems add a learner first, and may have stopped there
		}
		return [][]nodeState{after}
	}
	after[i].role = effect.assigns
	ignorable := before[i].role == effect.ignored && effect.ignored != effect.assigns
	if ignorable || before[i].role == voter && s.cancelable[r] {
		return [][]nodeState{after, before}
	}
	return [][]nodeState{after}
}

// matches reports whether a listing shows the roles of a state.
func matches(nodes []string, state []nodeState, listed *Config) bool {
	for i, node := range nodes {
		if listed.roleOf(node) != state[i].role {
			return false
		}
	}
	return true
}

// A Violation is a listing that no order of the requests explains.
type Violation struct {
	Listing Request
	Cause   string    // which node has an impossible role, if a single one does
	Related []Request // the latest changes to that node, or to any node
}

func (v *Violation) Error() string {
	text := fmt.Sprintf("membership is not linearizable: at %.3f s, %s listed %s, %s", v.Listing.Return.Seconds(),
		v.Listing.Node, v.Listing.Listed, v.Cause)
	var related []string
	for _, r := range v.Related {
		related = append(related, fmt.Sprintf("%s (%.3f s, %s)", r.Title(), r.Invoke.Seconds(), r.Result))
	}
	if len(related) > 0 {
		text += "; the latest requests were " + strings.Join(related, ", ")
	}
	return text
}

// errUndecided means that the search for a linearization exceeded its budget, which is proportional to the length of
// the history.
var errUndecided = errors.New("the membership history has too many concurrent requests to be checked")

// Check returns nil if the history is linearizable, and a *[Violation] for the first listing that shows otherwise. Any
// other error means that the history is malformed or could not be checked. It takes time in proportion to the number
// of requests.
func (h *History) Check() error {
	if err := h.validate(); err != nil {
		return err
	}
	var linearizable, converged []*Request
	for i, r := range h.Requests {
		switch {
		case !r.checked():
		case r.Consistency == Linearizable:
			linearizable = append(linearizable, &h.Requests[i])
		default:
			converged = append(converged, &h.Requests[i])
		}
	}
	if err := h.checkEach(converged); err != nil {
		return err
	}
	impossible, err := h.firstImpossible(linearizable, "")
	if impossible == nil {
		return err
	}
	return h.explain(impossible, linearizable)
}

// CheckListing checks one successful listing against the changes in h, and ignores all other listings.
func (h *History) CheckListing(listing Request) error { return h.checkEach([]*Request{&listing}) }

// checkEach checks each listing by itself against the changes in h. One sweep follows the changes, and is forked for
// the duration of each listing.
func (h *History) checkEach(listings []*Request) error {
	if len(listings) == 0 {
		return nil
	}
	changes, events := h.begin(listings, "")
	forks := map[*Request]*sweep{}
	for _, e := range events {
		sweeps := []*sweep{forks[e.request]}
		switch {
		case e.request.Op != List:
			sweeps = slices.AppendSeq([]*sweep{changes}, maps.Values(forks))
		case e.response:
			delete(forks, e.request)
		default:
			sweeps[0] = changes.fork()
			forks[e.request] = sweeps[0]
		}
		for _, s := range sweeps {
			if possible, err := s.take(e); err != nil {
				return err
			} else if !possible {
				return h.explain(e.request, []*Request{e.request})
			}
		}
	}
	return nil
}

func (h *History) validate() error {
	if h.Version != Version {
		return fmt.Errorf("the membership history has version %d, but this program reads version %d", h.Version, Version)
	}
	for i, r := range h.Requests {
		_, hasMember := effects[r.Op]
		hasMember = hasMember || r.Op == Transfer || r.Op == Move
		known := slices.Contains([]Consistency{Linearizable, Converged, Stale}, r.Consistency)
		switch {
		case r.Return < r.Invoke, !slices.Contains([]Result{OK, Refused, Unknown}, r.Result),
			hasMember && r.Member == "", !hasMember && r.Op != List,
			r.Op == List && r.Result == OK && (r.Listed == nil || !known):
			return fmt.Errorf("membership request %d (%s) is malformed", i+1, r.Title())
		}
	}
	return nil
}

// begin returns a sweep and its events, for the changes of h together with the given listings. If only is not empty,
// it considers only that node.
func (h *History) begin(listings []*Request, only string) (*sweep, []event) {
	nodes, requests := slices.Concat(h.Initial.Voters, h.Initial.Learners), slices.Clone(listings)
	for _, r := range listings {
		nodes = append(append(nodes, r.Listed.Voters...), r.Listed.Learners...)
	}
	for i, r := range h.Requests {
		if r.Op.Changes() && r.Result != Refused && (only == "" || r.Member == only) {
			nodes, requests = append(nodes, r.Member), append(requests, &h.Requests[i])
		}
	}
	if slices.Sort(nodes); only != "" {
		nodes = []string{only}
	}
	s := newSweep(h.Initial, slices.Compact(nodes), len(requests))
	s.cancelable = h.cancelable()
	return s, eventsOf(requests)
}

// firstImpossible returns the first listing that contradicts the changes and the listings before it, or nil.
func (h *History) firstImpossible(listings []*Request, only string) (*Request, error) {
	if len(listings) == 0 {
		return nil, nil
	}
	s, events := h.begin(listings, only)
	for _, e := range events {
		if possible, err := s.take(e); err != nil {
			return nil, err
		} else if !possible {
			return e.request, nil
		}
	}
	return nil, nil
}

// explain describes why one of the listings is impossible.
func (h *History) explain(last *Request, listings []*Request) *Violation {
	const mostRelated = 4
	v := &Violation{Listing: *last, Cause: "which no order of the requests explains"}
	nodes := slices.Concat(h.Initial.Voters, h.Initial.Learners, last.Listed.Voters, last.Listed.Learners)
	for _, r := range h.Requests {
		if r.Op.Changes() && r.Invoke <= last.Return {
			nodes = append(nodes, r.Member)
			v.Related = append(v.Related, r)
		}
	}
	slices.Sort(nodes)
	for _, node := range slices.Compact(nodes) {
		if impossible, _ := h.firstImpossible(listings, node); impossible == last {
			v.Cause = fmt.Sprintf("but the requests do not explain why %s is %s", node, last.Listed.roleOf(node))
			v.Related = slices.DeleteFunc(v.Related, func(r Request) bool { return r.Member != node })
			break
		}
	}
	slices.SortStableFunc(v.Related, func(a, b Request) int { return cmp.Compare(a.Invoke, b.Invoke) })
	v.Related = v.Related[max(0, len(v.Related)-mostRelated):]
	return v
}
