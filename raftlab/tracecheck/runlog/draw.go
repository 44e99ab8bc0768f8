package runlog

import (
	"bytes"
	"time"

	"coup/internal/report"
	"coup/raftnode/actionlog"
)

// mostSaid is how many actions are drawn.
const mostSaid = 150

// Draw draws what the nodes did and said to each other around a time: the less of it, the more there was. Empty where
// nothing is known.
func (logs) Draw(dir string, clock time.Time, at time.Duration) string {
	actions, _ := ownActions(dir, clock) // what cannot be read is told elsewhere
	view := actionlog.View{Without: []string{"heartbeat"}}
	view.Since, view.Until = report.Around(at)
	for len(view.Of(actions)) > mostSaid {
		view.Since, view.Until = at-(at-view.Since)/2, at+(view.Until-at)/2
		if view.Until-view.Since < 100*time.Microsecond {
			return ""
		}
	}
	var drawn bytes.Buffer
	if len(actions) == 0 || actionlog.SVG(&drawn, actions, view) != nil {
		return ""
	}
	return drawn.String()
}
