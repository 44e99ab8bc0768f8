package script

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A Selector is a list of terms, written as leader+follower, each of which adds nodes to a selection. A term is one of
// the constants below, a node such as n2, or a name that an earlier step has given.
type Selector []string

// The terms that select nodes by role. None selects a node that its step has selected already.
const (
	Leader    = "leader"    // the current leader
	Follower  = "follower"  // one other node, if possible a voter without a name
	Followers = "followers" // all nodes but the leader
	Any       = "any"       // one node at random
	Minority  = "minority"  // followers that vote, until the selection is the largest minority
	Half      = "half"      // followers, until the selection is half of the nodes, rounded down
	Majority  = "majority"  // followers, until the selection is the smallest majority
	Others    = "others"    // all remaining nodes
	All       = "all"       // like Others, but reads better in the first place
)

var roles = []string{Leader, Follower, Followers, Any, Minority, Half, Majority, Others, All}

var (
	nodePattern = regexp.MustCompile(`^n[1-9][0-9]*$`)
	namePattern = regexp.MustCompile(`^[a-z][a-z0-9-]{0,31}$`)
)

func (s Selector) String() string { return strings.Join(s, "+") }

func (s Step) terms() []string { return slices.Concat(s.Nodes, s.Others, s.Except) }

// NodeIDs returns the nodes that the script selects by their IDs, sorted.
func (s Script) NodeIDs() (ids []string) {
	for _, step := range s.Steps {
		for _, term := range step.terms() {
			if nodePattern.MatchString(term) {
				ids = append(ids, term)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// A Cluster is what a [Resolver] needs to know in order to select nodes.
type Cluster interface {
	Nodes() []string
	// Leader returns the current leader, or an error if there is none.
	Leader() (string, error)
	// LatestLeader returns the node that was last known to lead. It does not wait for an election.
	LatestLeader() string
	// Dispensable returns the nodes that have been voters throughout the script, and how many more of them may fail
	// while some nodes are down.
	Dispensable(down []string) (voters []string, count int)
	Shuffle(n int, swap func(i, j int))
}

// A Resolver turns the selectors of one playing of a script into nodes.
type Resolver struct {
	cluster Cluster
	names   map[string][]string
}

// NewResolver returns a resolver that knows no names yet.
func NewResolver(c Cluster) *Resolver { return &Resolver{c, map[string][]string{}} }

// Name gives a name to some nodes. An empty name is ignored.
func (r *Resolver) Name(name string, nodes []string) {
	if name != "" {
		r.names[name] = nodes
	}
}

// Named returns the nodes that have a name, or nil.
func (r *Resolver) Named(name string) []string { return r.names[name] }

// Resolve returns the nodes of a selector, sorted, except those in taken. It fails if a role has no node left.
func (r *Resolver) Resolve(s Selector, taken []string) ([]string, error) {
	var selected []string
	for _, term := range s {
		free := except(r.cluster.Nodes(), slices.Concat(taken, selected))
		nodes, err := r.term(term, free, selected)
		if err != nil {
			return nil, err
		}
		selected = append(selected, except(nodes, slices.Concat(taken, selected))...)
	}
	if len(s) > 0 && len(selected) == 0 {
		return nil, fmt.Errorf("%s selects no node", s)
	}
	slices.Sort(selected)
	return selected, nil
}

// term returns the nodes that a term adds to a selection.
func (r *Resolver) term(term string, free, selected []string) ([]string, error) {
	total, size := len(r.cluster.Nodes()), len(selected)
	switch term {
	case Leader:
		leader, err := r.cluster.Leader()
		return []string{leader}, err
	case Follower:
		voters, _ := r.cluster.Dispensable(nil)
		if steady := except(free, except(free, voters)); len(except(steady, []string{r.cluster.LatestLeader()})) > 0 {
			free = steady
		}
		return r.followers(free, 1)
	case Followers:
		return except(free, []string{r.cluster.LatestLeader()}), nil
	case Minority:
		voters, count := r.cluster.Dispensable(selected)
		return r.followers(except(free, except(free, voters)), count)
	case Half:
		return r.followers(free, total/2-size)
	case Majority:
		return r.followers(free, total/2+1-size)
	case Any:
		return r.shuffled(free)[:min(1, len(free))], nil
	case Others, All:
		return free, nil
	}
	if nodes, named := r.names[term]; named {
		return nodes, nil
	}
	return []string{term}, nil
}

// followers returns count of the free nodes other than the leader. Those without a name come first, so that a script
// has distinct nodes for distinct names.
func (r *Resolver) followers(free []string, count int) ([]string, error) {
	if count <= 0 {
		return nil, nil
	}
	candidates := r.shuffled(except(free, []string{r.cluster.LatestLeader()}))
	unnamed := candidates
	for _, named := range r.names {
		unnamed = except(unnamed, named)
	}
	candidates = slices.Concat(unnamed, except(candidates, unnamed))
	if len(candidates) < count {
		return nil, fmt.Errorf("a cluster of %d has too few followers", len(r.cluster.Nodes()))
	}
	return candidates[:count], nil
}

func (r *Resolver) shuffled(nodes []string) []string {
	r.cluster.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes
}

func except(nodes, unwanted []string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return slices.Contains(unwanted, node) })
}
