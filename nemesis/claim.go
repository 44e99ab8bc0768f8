package nemesis

import (
	"errors"
	"slices"

	"coup/cluster"
)

// A Resource is something that only one active fault may use at a time.
type Resource struct {
	Kind ResourceKind
	Node string // empty if the resource is not specific to a node
}

// A ResourceKind is a category of resources that faults claim.
type ResourceKind string

// The kinds of resources.
const (
	// TheProcess is a node's process, together with its disk and clock. The fault that holds it may kill, pause or
	// start the process, and no other fault will.
	TheProcess ResourceKind = "process"
	// TheMembership is a node's membership. Holding it keeps other faults from removing the node, so that the node
	// keeps receiving writes. Without a node, it is the list of members.
	TheMembership ResourceKind = "membership"
	// TheLinks covers all network links between nodes.
	TheLinks ResourceKind = "links"
	// Newcomers covers the processes and memberships of all nodes added during the run.
	Newcomers  ResourceKind = "newcomers"
	Everything ResourceKind = "everything"
)

func (t Resource) String() string {
	if t.Node == "" {
		return "the " + string(t.Kind)
	}
	return "the " + string(t.Kind) + " of " + t.Node
}

// Claims is the View that faults get when they may overlap. A fault claims a resource before it acts on it, and holds
// it until the fault is healed.
type Claims interface {
	View
	// Claim acquires either all of the resources or none. The error names the fault that holds one of them.
	Claim(objects ...Resource) error
	// Serving returns healthy members that form a connected majority despite the active faults. It returns none if no
	// such majority is known to exist.
	Serving() []string
}

// Claim acquires resources if view implements Claims. Otherwise faults do not overlap, and it does nothing.
func Claim(view View, objects ...Resource) error {
	if c, ok := view.(Claims); ok && len(objects) > 0 {
		return c.Claim(objects...)
	}
	return nil
}

// Serving returns the nodes of a healthy majority, or all nodes if faults do not overlap.
func Serving(view View, c cluster.Cluster) []string {
	if v, ok := view.(Claims); ok {
		return v.Serving()
	}
	return IDs(c)
}

var (
	ClaimLinks      = Resource{Kind: TheLinks}
	ClaimEverything = []Resource{{Kind: Everything}}
)

// ResourcesOf returns one resource for each node.
func ResourcesOf(kind ResourceKind, nodes []string) (all []Resource) {
	for _, id := range nodes {
		all = append(all, Resource{kind, id})
	}
	return all
}

// claimOne claims the given kinds of resources for the first candidate that is in eligible and is free, and returns it.
func claimOne(view View, candidates, eligible []string, kinds ...ResourceKind) (node string, err error) {
	err = errors.New("no node can be targeted: no majority is left")
	for _, id := range candidates {
		if !slices.Contains(eligible, id) {
			continue
		}
		var objects []Resource
		for _, kind := range kinds {
			objects = append(objects, Resource{kind, id})
		}
		if err = Claim(view, objects...); err == nil {
			return id, nil
		}
	}
	return "", err
}

// Skipped returns the outcome of a fault that was not injected because of err.
func Skipped(err error) Outcome { return Outcome{Result: ResultSkipped, Reason: err.Error()} }
