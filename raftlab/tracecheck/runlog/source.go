package runlog

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"time"

	"coup/history"
	"coup/internal/judge"
	"coup/internal/plaintext"
	"coup/internal/results/rundir"
	"coup/raftnode/actionlog"
)

// A Source reads actions one at a time, because a cluster logs thousands of them per second.
type Source struct {
	// Actions returns them in order. It sets Torn and Err.
	Actions iter.Seq[actionlog.Action]
	// Outside means that the nodes kept no logs, so the actions are what the harness observed: leaders, client operations
	// and active faults.
	Outside bool
	Torn    []string // the files whose last line is incomplete, and was skipped
	Err     error
}

// OpenRun returns the actions of the run in dir, with times on the run's clock.
func OpenRun(dir string) (*Source, error) {
	info, _, err := rundir.LoadFaults(dir)
	if err != nil {
		return nil, err
	}
	if own := openLogs(dir, info.Clock); own != nil {
		return own, nil
	}
	_, evidence, err := judge.Load(dir)
	return &Source{Actions: fromOutside(evidence), Outside: true}, err
}

// openLogs returns the actions that the nodes of a run logged, or nil if they kept no logs.
func openLogs(dir string, clock time.Time) *Source {
	// A simulated run has a single log. The patterns are valid, and dir itself must not be treated as one.
	paths, _ := fs.Glob(os.DirFS(dir), "actions.ndjson")
	if len(paths) == 0 {
		paths, _ = fs.Glob(os.DirFS(dir), "nodes/*/actions.ndjson")
	}
	if len(paths) == 0 {
		return nil
	}
	for i, path := range paths {
		paths[i] = filepath.Join(dir, path)
	}
	s := OpenFiles(paths)
	s.Actions = onClock(s.Actions, clock)
	return s
}

// OpenFiles returns the merged actions of logs. A single log of the simulator keeps its numbers.
func OpenFiles(paths []string) *Source {
	s := new(Source)
	var logs []iter.Seq[actionlog.Action]
	for _, path := range paths {
		logs = append(logs, func(yield func(actionlog.Action) bool) {
			if err := s.read(path, yield); s.Err == nil {
				s.Err = err
			}
		})
	}
	s.Actions = actionlog.Merge(logs...)
	if len(logs) == 1 {
		s.Actions = aligned(logs[0])
	}
	return s
}

// aligned returns a log unchanged if it is the simulator's. That of a real node may be written by several processes.
func aligned(log iter.Seq[actionlog.Action]) iter.Seq[actionlog.Action] {
	return func(yield func(actionlog.Action) bool) {
		next, stop := iter.Pull(log) // it is read only once, since it may be a pipe
		defer stop()
		first, found := next()
		all := func(yield func(actionlog.Action) bool) {
			for a := first; found && yield(a); {
				a, found = next()
			}
		}
		if first.Began != 0 {
			all = actionlog.Merge(all)
		}
		all(yield)
	}
}

// onClock moves the merged actions of real nodes to the clock of their run, unless that is the zero time.
func onClock(merged iter.Seq[actionlog.Action], clock time.Time) iter.Seq[actionlog.Action] {
	return func(yield func(actionlog.Action) bool) {
		var ahead time.Duration
		for a := range merged {
			if a.Began != 0 && !clock.IsZero() {
				ahead = time.Unix(0, a.Began).Sub(clock)
			}
			a.Time += ahead
			if !yield(a) {
				return
			}
		}
	}
}

// read passes the actions of a file to yield, until that returns false.
func (s *Source) read(path string, yield func(actionlog.Action) bool) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	lines := bufio.NewScanner(plaintext.NewReader(file))
	lines.Buffer(make([]byte, 1<<16), history.MaxEventSize)
	lines.Split(scanWithEnd)
	for number := 1; lines.Scan(); number++ {
		line := bytes.TrimSpace(lines.Bytes())
		if len(line) == 0 {
			continue
		}
		a, err := parse(line)
		if err != nil {
			return s.explain(path, number, lines.Bytes(), err)
		}
		if !yield(a) {
			return nil
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("reading %s: %w", path, err)
	}
	return nil
}

// scanWithEnd is like bufio.ScanLines, but keeps the line break, without which a line may be incomplete.
func scanWithEnd(data []byte, atEOF bool) (advance int, line []byte, err error) {
	advance, _, err = bufio.ScanLines(data, atEOF)
	if advance == 0 {
		return 0, nil, err
	}
	return advance, data[:advance], err
}

// explain returns the error for a line that parse has rejected, or nil if it is an incomplete last one. The slower
// decoder tells those apart, and has better messages.
func (s *Source) explain(path string, number int, line []byte, rejected error) error {
	_, torn, err := history.DecodeLines[actionlog.Action](bytes.NewReader(line), path)
	if torn {
		s.Torn = append(s.Torn, path)
		return nil
	}
	if damage, is := errors.AsType[*history.FormatError](err); is {
		damage.Line = number
		return damage
	}
	return fmt.Errorf("%s, line %d: %w", path, number, rejected)
}
