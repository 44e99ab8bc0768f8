package reconfig

import (
	"slices"

	"coup/history/membership"
)

// disagreements follows the listings of all nodes from one poll to the next, and collects the periods in which two
// voters kept listing different members.
type disagreements struct {
	current *membership.Disagreement
	lasting []membership.Disagreement // those that have ended, and that no event holds yet
}

// see takes the listings of one poll. Those that failed have no members.
func (d *disagreements) see(listings []membership.Request) {
	a, b, found := differingVoters(listings)
	if !found {
		d.end()
		return
	}
	if c := d.current; c != nil && c.Nodes == [2]string{a.Node, b.Node} && c.Listed[0].Equal(*a.Listed) &&
		c.Listed[1].Equal(*b.Listed) {
		c.To = min(a.Invoke, b.Invoke)
		return
	}
	d.end()
	arrived := max(a.Return, b.Return)
	d.current = &membership.Disagreement{Nodes: [2]string{a.Node, b.Node},
		Listed: [2]membership.Config{*a.Listed, *b.Listed}, From: arrived, To: arrived}
}

// end ends the current disagreement. Call it whenever the polling stops.
func (d *disagreements) end() {
	if c := d.current; c != nil && c.To-c.From >= membership.MaxDisagreement {
		d.lasting = append(d.lasting, *c)
	}
	d.current = nil
}

// take returns the disagreements since the last call.
func (d *disagreements) take() []membership.Disagreement {
	lasting := d.lasting
	d.lasting = nil
	return lasting
}

// differingVoters returns two listings that differ, of nodes that are certainly voters. A node that is joining or has
// been removed may list anything, so each must be a voter in every listing, and no such voter may have failed to
// respond: that one might know of a removal.
func differingVoters(listings []membership.Request) (a, b membership.Request, found bool) {
	var certain []membership.Request
	for _, listing := range listings {
		named, omitted := false, false
		for _, other := range listings {
			if other.Listed != nil {
				votes := slices.Contains(other.Listed.Voters, listing.Node)
				named, omitted = named || votes, omitted || !votes
			}
		}
		if named && !omitted && listing.Listed == nil {
			return a, b, false
		}
		if named && !omitted {
			certain = append(certain, listing)
		}
	}
	for _, other := range certain {
		if !other.Listed.Equal(*certain[0].Listed) {
			return certain[0], other, true
		}
	}
	return a, b, false
}
