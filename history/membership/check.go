package membership

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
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
	Remove:     {absent, absent},
}

// nodeState is the model's state for one node.
type nodeState struct {
	role role
	// pending counts the changes with an unknown outcome that have not taken effect, by the role that they assign. A
	// listing uses one up only if it needs it. Leaving them open in Porcupine instead would make the search exponential in
	// their number.
	pending [3]int
}

// model returns the sequential specification for a history that mentions the given nodes.
func model(initial Config, nodes []string) porcupine.Model {
	m := porcupine.NondeterministicModel{
		Init: func() []any {
			state := make([]nodeState, len(nodes))
			for i, node := range nodes {
				state[i].role = initial.roleOf(node)
			}
			return []any{state}
		},
		Step: func(state, input, _ any) []any {
			before, r := state.([]nodeState), input.(Request)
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
				return []any{after}
			}
			i, effect := slices.Index(nodes, r.Member), effects[r.Op]
			if r.Result == Unknown {
				after[i].pending[effect.assigns]++
				if r.Op == Add || r.Op == Join {
					after[i].pending[learner]++ // many systems add a learner first, and may have stopped there
				}
				return []any{after}
			}
			after[i].role = effect.assigns
			if before[i].role == effect.ignored {
				return []any{after, before}
			}
			return []any{after}
		},
		Equal: func(a, b any) bool { return slices.Equal(a.([]nodeState), b.([]nodeState)) },
	}
	return m.ToModel()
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

// ErrUndecided means that the search for a linearization ran out of time.
var ErrUndecided = errors.New("the check of the membership history ran out of time")

// searchLimit bounds one search. With three admin clients a search takes milliseconds.
const searchLimit = 30 * time.Second

// Check returns nil if the history is linearizable, and a *[Violation] for the first listing that shows otherwise. Any
// other error means that the history is malformed or could not be checked.
func (h *History) Check() error {
	if err := h.validate(); err != nil {
		return err
	}
	var linearizable []Request
	for _, r := range h.Requests {
		switch {
		case !r.checked():
		case r.Consistency == Linearizable:
			linearizable = append(linearizable, r)
		default:
			if err := h.CheckListing(r); err != nil {
				return err
			}
		}
	}
	slices.SortStableFunc(linearizable, func(a, b Request) int { return cmp.Compare(a.Return, b.Return) })
	switch h.search(linearizable, "") {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return ErrUndecided
	}
	first := sort.Search(len(linearizable)-1, func(i int) bool {
		return h.search(linearizable[:i+1], "") == porcupine.Illegal
	})
	return h.explain(linearizable[:first+1])
}

// CheckListing checks one successful listing against the changes in h, and ignores all other listings.
func (h *History) CheckListing(listing Request) error {
	switch h.search([]Request{listing}, "") {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return ErrUndecided
	}
	return h.explain([]Request{listing})
}

func (h *History) validate() error {
	if h.Version != Version {
		return fmt.Errorf("the membership history has version %d, but this program reads version %d", h.Version, Version)
	}
	for i, r := range h.Requests {
		_, change := effects[r.Op]
		known := slices.Contains([]Consistency{Linearizable, Converged, Stale}, r.Consistency)
		switch {
		case r.Return < r.Invoke, !slices.Contains([]Result{OK, Refused, Unknown}, r.Result), change && r.Member == "",
			!change && r.Op != List, r.Op == List && r.Result == OK && (r.Listed == nil || !known):
			return fmt.Errorf("membership request %d (%s) is malformed", i+1, r.Title())
		}
	}
	return nil
}

// search checks the changes of h together with the given listings. If only is not empty, it considers only that node.
func (h *History) search(listings []Request, only string) porcupine.CheckResult {
	if len(listings) == 0 {
		return porcupine.Ok
	}
	nodes := slices.Concat(h.Initial.Voters, h.Initial.Learners)
	var operations []porcupine.Operation
	for _, r := range listings {
		nodes = slices.Concat(nodes, r.Listed.Voters, r.Listed.Learners)
		operations = append(operations, porcupine.Operation{Input: r, Call: int64(r.Invoke), Return: int64(r.Return)})
	}
	for _, r := range h.Requests {
		if r.Op == List || r.Result == Refused || only != "" && r.Member != only {
			continue
		}
		nodes = append(nodes, r.Member)
		if r.Result == Unknown {
			r.Return = r.Invoke // the model keeps it pending from then on
		}
		operations = append(operations, porcupine.Operation{Input: r, Call: int64(r.Invoke), Return: int64(r.Return)})
	}
	if slices.Sort(nodes); only != "" {
		nodes = []string{only}
	}
	return porcupine.CheckOperationsTimeout(model(h.Initial, slices.Compact(nodes)), operations, searchLimit)
}

// explain describes why the last of the listings is impossible.
func (h *History) explain(listings []Request) *Violation {
	const mostRelated = 4
	last := listings[len(listings)-1]
	v := &Violation{Listing: last, Cause: "which no order of the requests explains"}
	nodes := slices.Concat(h.Initial.Voters, h.Initial.Learners, last.Listed.Voters, last.Listed.Learners)
	for _, r := range h.Requests {
		if r.Op != List && r.Invoke <= last.Return {
			nodes = append(nodes, r.Member)
			v.Related = append(v.Related, r)
		}
	}
	slices.Sort(nodes)
	for _, node := range slices.Compact(nodes) {
		if h.search(listings, node) == porcupine.Illegal {
			v.Cause = fmt.Sprintf("but the requests do not explain why %s is %s", node, last.Listed.roleOf(node))
			v.Related = slices.DeleteFunc(v.Related, func(r Request) bool { return r.Member != node })
			break
		}
	}
	slices.SortStableFunc(v.Related, func(a, b Request) int { return cmp.Compare(a.Invoke, b.Invoke) })
	v.Related = v.Related[max(0, len(v.Related)-mostRelated):]
	return v
}
