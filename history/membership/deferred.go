package membership

import "slices"

// A stretch collects the changes between two listings that found no change in flight. Since a listing fails while a
// deferred change is unfinished, each acknowledged change of a stretch has finished or been canceled by its end.
type stretch struct {
	added    map[string]bool       // the nodes whose addition may have been unfinished
	changes  map[string][]*Request // by the node that they concern
	retiring int                   // how many removals may have been waiting for an addition
}

func newStretch() *stretch {
	return &stretch{added: map[string]bool{}, changes: map[string][]*Request{}}
}

func (s *stretch) include(r *Request) {
	s.changes[r.Member] = append(s.changes[r.Member], r)
	if r.Op == Add {
		s.added[r.Member] = true
	}
	if r.Op == Remove && r.Deferred {
		s.retiring++
	}
}

// interrupts reports whether one of the changes of a node may have ended the wait of a removal for that node. member
// says that the node was listed afterward.
func interrupts(changes []*Request, removal *Request, member bool) bool {
	additions := 0
	for _, r := range changes {
		if r.Op == Add || r.Op == AddLearner {
			additions++
		}
	}
	return slices.ContainsFunc(changes, func(r *Request) bool {
		switch {
		case r.Op == Add || r.Op == AddLearner:
			return false
		case r.Result == OK && !r.Deferred && r.Return < removal.Invoke:
			return false
		case r.Op == Remove: // a node that was removed is back only after a second addition
			return !member || additions > 1
		}
		return true
	})
}

// cancelable returns the acknowledged, deferred removals that another request may have canceled, by removing or
// promoting a node that the removal was waiting for. All other acknowledged removals must take effect.
func (h *History) cancelable() map[*Request]bool {
	replacements := h.replacements()
	if len(replacements) == 0 {
		return nil
	}
	found := map[*Request]bool{}
	unknown, current := newStretch(), newStretch() // a change with an unknown outcome may belong to any later stretch
	var removals []*Request
	closeStretch := func(listed *Config) {
		for _, r := range removals {
			awaited := replacements[r]
			if current.retiring+unknown.retiring > 1 { // a promotion may complete another removal instead of this one
				awaited = nodesIn(current.added, unknown.added)
			}
			for _, node := range awaited {
				changes := slices.Concat(current.changes[node], unknown.changes[node])
				member := listed != nil && listed.Contains(node)
				if node != r.Member && interrupts(changes, r, member) {
					found[r] = true
				}
			}
		}
		current, removals = newStretch(), nil
	}
	inFlight := 0
	quiet := map[*Request]bool{} // the listings in flight that have overlapped no change so far
	for _, e := range eventsOf(h.effective()) {
		switch r := e.request; {
		case r.Op == List && !e.response:
			quiet[r] = inFlight == 0
		case r.Op == List:
			if quiet[r] {
				closeStretch(r.Listed)
			}
			delete(quiet, r)
		case r.Result == Unknown:
			unknown.include(r)
		case e.response:
			inFlight--
		default:
			inFlight++
			clear(quiet)
			current.include(r)
			if replacements[r] != nil {
				removals = append(removals, r)
			}
		}
	}
	closeStretch(nil)
	return found
}

// replacements maps each acknowledged, deferred removal to the nodes that the same request adds.
func (h *History) replacements() map[*Request][]string {
	all := map[*Request][]string{}
	for begin, end := 0, 0; begin < len(h.Requests); begin = end {
		end++
		for end < len(h.Requests) && h.Requests[end].Continued {
			end++
		}
		var added []string
		for _, r := range h.Requests[begin:end] {
			if r.Op == Add && r.Deferred {
				added = append(added, r.Member)
			}
		}
		for i := begin; i < end; i++ {
			if r := &h.Requests[i]; r.Op == Remove && r.Deferred && r.Result == OK && added != nil {
				all[r] = added
			}
		}
	}
	return all
}

// effective returns the changes that were not refused, and the linearizable listings.
func (h *History) effective() (requests []*Request) {
	for i, r := range h.Requests {
		if r.Op.Changes() && r.Result != Refused || r.checked() && r.Consistency == Linearizable {
			requests = append(requests, &h.Requests[i])
		}
	}
	return requests
}

func nodesIn(sets ...map[string]bool) (nodes []string) {
	for _, set := range sets {
		for node := range set {
			nodes = append(nodes, node)
		}
	}
	return nodes
}
