package runlog

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/internal/results/report"
	"coup/raftnode/actionlog"
)

// mostSaid is the maximum number of actions in a diagram.
const mostSaid = 150

// draw returns an SVG diagram of the nodes' actions and messages around the time at. It narrows the time window until
// at most mostSaid actions remain. It returns "" if there is nothing to draw.
func draw(dir string, clock time.Time, at time.Duration) string {
	actions := actionsNear(dir, clock, at)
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

// stateChanges are the actions that determine the band along a node's lane, however long ago they were.
var stateChanges = []actionlog.Kind{actionlog.Start, actionlog.Stop, actionlog.Term, actionlog.Role}

// actionsNear returns the actions that a diagram of the time at can need. The check of the logs reports read errors.
func actionsNear(dir string, clock time.Time, at time.Duration) (near []actionlog.Action) {
	paths, _ := fs.Glob(os.DirFS(dir), "nodes/*/actions.ndjson")
	if len(paths) == 0 || clock.IsZero() {
		near, _ = ownActions(dir, clock)
		return near
	}
	const inTransit = 200 * time.Millisecond
	since, until := report.Around(at)
	for _, path := range paths {
		log := cursor{path: filepath.Join(dir, path), clock: clock}
		_ = log.advance(func(a actionlog.Action) {
			if a.Time <= until+inTransit && (a.Time >= since-inTransit || slices.Contains(stateChanges, a.Kind)) {
				a.Began = 0 // its time is already on the run's clock
				near = append(near, a)
			}
		})
	}
	return actionlog.Merge(near)
}
