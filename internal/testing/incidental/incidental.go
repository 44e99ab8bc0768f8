// Package incidental recognizes the real bugs that a run of an otherwise correct product can meet by chance, so that
// coup's own tests do not take them for false alarms.
//
// Other bugs have the same signatures, and no single log line tells these from them, so a known-failure entry would be
// too broad. A failure therefore counts only if the nodes' logs show the bug's mechanism at that time.
package incidental

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster/nodelog"
	"coup/internal/results/rundir"
)

// margin allows for an outage that is dated by the last success before it.
const margin = 5 * time.Second

// A line is a line of a node's log, with its time since the start of the run.
type line struct {
	at         time.Duration
	node, text string
}

// Explain returns the links of the bugs behind all failures of the runs below dir that have ended since a time. It
// returns an error if one of those failures is new, or if there is none.
func Explain(dir string, since time.Time) (links []string, err error) {
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Name() != rundir.FileVerdict {
			return err
		}
		if file, err := entry.Info(); err != nil || file.ModTime().Before(since) {
			return err
		}
		more, err := explainRun(filepath.Dir(path))
		links = append(links, more...)
		return err
	})
	if err != nil {
		return nil, err
	}
	if len(links) == 0 {
		return nil, errors.New("no run has recorded a failure")
	}
	slices.Sort(links)
	return slices.Compact(links), nil
}

func explainRun(dir string) (links []string, err error) {
	report, err := rundir.LoadVerdict(dir)
	if err != nil {
		return nil, err
	}
	for _, f := range report.DistinctFailures {
		if f.Known != "" {
			links = append(links, f.Known)
			continue
		}
		logs, err := readLogs(filepath.Join(dir, f.In))
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(bugs, func(b bug) bool { return b.explains(f, logs) })
		if i < 0 {
			return nil, fmt.Errorf("no known bug explains %q in %s", f.Signature, dir)
		}
		links = append(links, bugs[i].link)
	}
	return links, nil
}

func (b bug) explains(f checker.Failure, logs []line) bool {
	for _, v := range append([]checker.Variant{{Signature: f.Signature}}, f.Variants...) {
		if !slices.Contains(b.signatures, v.Signature) {
			return false
		}
	}
	return slices.ContainsFunc(b.active(logs), func(active record.Span) bool {
		return f.At == 0 || active.From-margin <= f.At && f.At-margin <= active.To
	})
}

// readLogs returns the lines of all nodes of a run, in the order of their arrival.
func readLogs(dir string) (logs []line, err error) {
	info, err := rundir.LoadInfo(dir)
	if err != nil {
		return nil, err
	}
	streams, err := fs.Glob(os.DirFS(dir), "nodes/*/"+nodelog.StreamFile)
	if err != nil {
		return nil, err
	}
	for _, name := range streams {
		node := filepath.Base(filepath.Dir(name))
		err := nodelog.Read(os.DirFS(dir), name, 0, func(e nodelog.Entry) bool {
			logs = append(logs, line{e.At.Sub(info.LogClock()), node, e.Text})
			return true
		})
		if err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(logs, func(a, b line) int { return cmp.Compare(a.at, b.at) })
	return logs, nil
}
