package report

import (
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"coup/checker"
	"coup/internal/failure"
	"coup/nemesis"
)

// distinctFailures groups the reasons of the run in dir, and labels the failures that the run lists as known.
func distinctFailures(dir string, info Info, evidence checker.Evidence, report checker.Report) []checker.Failure {
	if report.Verdict == checker.Pass || report.Verdict == checker.Inconclusive {
		return nil
	}
	events, _, _ := ReadLines[nemesis.Event](filepath.Join(dir, fileFaults)) // the verdict reports any damage
	run := failure.Run{Members: info.Check.Members, Ops: evidence.Ops, Events: events}
	if root, err := os.OpenRoot(logsDir(dir)); err == nil {
		defer root.Close()
		clock := info.logClock()
		run.Logs = failure.Logs{Dir: root.FS(), Sizes: info.LogSizes, Time: func(line string) (time.Duration, bool) {
			at, ok := stampOf(line, clock)
			return at.Sub(clock), ok
		}}
	}
	failures := failure.Group(report.Reasons, run)
	failure.Label(failures, info.Known)
	return failures
}

// mostLogMarks is the number of faults for which a run records the sizes of the logs.
const mostLogMarks = 2000

// markLogs records the sizes of the nodes' logs after the injection of a fault, so that the lines that follow the fault
// can be found even if they have no timestamps.
func (r *Run) markLogs(e nemesis.Event) {
	if e.Phase != nemesis.Install || e.Result == nemesis.ResultSkipped || len(r.logSizes) == mostLogMarks {
		return
	}
	logs := os.DirFS(logsDir(r.dir))
	paths, _ := fs.Glob(logs, "nodes/*/*.log")
	for _, path := range paths {
		if stat, err := fs.Stat(logs, path); err == nil {
			if r.logSizes[e.ID] == nil {
				r.logSizes[e.ID] = map[string]int64{}
			}
			r.logSizes[e.ID][path] = stat.Size()
		}
	}
}
