package runner

import "slices"

// prepareSpares tells a cluster whose new nodes are slow to start that the run's faults may add some. It comes after
// the warm-up, in which a search measures what a cluster costs.
func (r *running) prepareSpares() {
	if c, ok := r.cluster.(interface{ PrepareSpares() }); ok && slices.ContainsFunc(r.Faults, changesMembers) {
		c.PrepareSpares()
	}
}
