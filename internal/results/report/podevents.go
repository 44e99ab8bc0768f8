package report

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"coup/cluster"
	"coup/internal/format"
	"coup/internal/results/rundir"
)

// mostPodEvents is the maximum number of rows in the table of pod events.
const mostPodEvents = 2000

// podEvents returns the table of what Kubernetes and coup did to the pods during a run, or nil if it had no pods.
func podEvents(dir string, info rundir.Info) [][]string {
	root, err := os.OpenRoot(rundir.LogsDir(dir))
	if err != nil {
		return nil
	}
	defer root.Close()
	from := info.Started.Sub(info.LogClock())
	var lines []rundir.Line
	paths, _ := fs.Glob(root.FS(), "nodes/*/"+cluster.PodEventsLog)
	for _, name := range paths {
		if file, err := root.Open(name); err == nil { // the report works without them
			some, _, _ := rundir.ReadLog(file, info.LogClock(), path.Base(path.Dir(name)), from, info.Timeline.End)
			lines = append(lines, some...)
			_ = file.Close()
		}
	}
	if len(lines) == 0 {
		return nil
	}
	slices.SortStableFunc(lines, func(a, b rundir.Line) int { return int(a.At - b.At) })
	rows := [][]string{{"at", "node", "event"}}
	for _, l := range lines[:min(len(lines), mostPodEvents)] {
		_, text, _ := strings.Cut(l.Text, " ")
		rows = append(rows, []string{format.Seconds(max(l.At, 0)), l.Node, format.Readable(text)})
	}
	if more := len(lines) - mostPodEvents; more > 0 {
		rows = append(rows, []string{"", "", format.Count(more) + " more are in nodes/*/" + cluster.PodEventsLog})
	}
	return rows
}
