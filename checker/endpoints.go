package checker

import (
	"fmt"

	"coup/checker/record"
)

// endpointNotes returns the limits of a verdict on endpoints, for its scope.
func endpointNotes(e record.Evidence) (notes []string) {
	if e.Watched() {
		notes = append(notes, "coup only watched. The verdict covers no fault beyond the outages and changes of the "+
			"primary that the table of failovers lists, if any.")
	}
	if len(e.Endpoints) > 0 {
		notes = append(notes, "There was no log to search for crashes, because coup reaches endpoints only as a client.")
	}
	silent := map[string]bool{}
	for _, o := range e.Observations {
		silent[o.Node] = o.Error != ""
	}
	for _, p := range e.Endpoints {
		if silent[p.Node] && e.Replaceable(p.Node) {
			notes = append(notes, fmt.Sprintf("%s, %s, did not respond at the end. Only one writer must serve.", p.Node, p.URL))
		}
	}
	return notes
}
