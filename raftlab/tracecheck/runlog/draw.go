package runlog

import (
	"bytes"
	"time"

	"coup/internal/results/report"
	"coup/raftnode/actionlog"
)

// mostSaid is the maximum number of actions in a diagram.
const mostSaid = 150

// draw returns an SVG diagram of the nodes' actions and messages around the time at. It narrows the time window until
// at most mostSaid actions remain. It returns "" if there is nothing to draw.
func draw(dir string, clock time.Time, at time.Duration) string {
	logs := openLogs(dir, clock)
	if logs == nil {
		return ""
	}
	view := actionlog.View{Without: []string{"heartbeat"}}
	view.Since, view.Until = report.Around(at)
	actions, _ := view.Excerpt(logs.Actions, 0) // the check of the logs reports read errors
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
