package rundir

import (
	"cmp"
	"errors"
	"iter"
	"os"
	"slices"
	"time"

	"coup/cluster/nodelog"
)

// MergedLogs reads the logs of a run's nodes in time order, in memory that does not depend on their length.
type MergedLogs struct {
	// Untimed is as in [EachLine]. It and Err are complete once Lines has ended.
	Untimed []string
	Err     error

	root  *os.Root
	names []string
	clock time.Time
}

// OpenLogs opens the logs of the run in dir. The caller must close them.
func OpenLogs(dir string, info Info) (*MergedLogs, error) {
	root, err := os.OpenRoot(LogsDir(dir))
	if err != nil {
		return nil, err
	}
	return &MergedLogs{root: root, names: nodelog.Logs(root.FS()), clock: info.LogClock()}, nil
}

// Close releases the run's directory.
func (m *MergedLogs) Close() error { return m.root.Close() }

// Nodes returns the node of each log.
func (m *MergedLogs) Nodes() (nodes []string) {
	for _, name := range m.names {
		node, _ := nodelog.Owner(name)
		nodes = append(nodes, node)
	}
	return nodes
}

// Lines yields the lines between two times, merged with events. Of lines with the same time, the events come last.
func (m *MergedLogs) Lines(from, to time.Duration, events []Line) iter.Seq[Line] {
	var sources []iter.Seq[Line]
	for _, name := range m.names {
		sources = append(sources, inTimeOrder(m.linesOf(name, from, to)))
	}
	return mergeByTime(append(sources, slices.Values(slices.SortedStableFunc(slices.Values(events), byTime))))
}

// linesOf yields the lines of one log between two times, in the order of the file.
func (m *MergedLogs) linesOf(name string, from, to time.Duration) iter.Seq[Line] {
	return func(yield func(Line) bool) {
		node, _ := nodelog.Owner(name)
		timed, err := readLog(m.root, name, m.clock, func(l Line) bool {
			if l.At < from || l.At > to {
				return true
			}
			l.Text = shown(l.Text)
			return yield(l)
		})
		m.Err = errors.Join(m.Err, err)
		if !timed && !slices.Contains(m.Untimed, node) {
			m.Untimed = append(m.Untimed, node)
		}
	}
}

func byTime(a, b Line) int { return cmp.Compare(a.At, b.At) }

// reorderBytes is how much of a log may precede a line that has an earlier time, as when a log file is copied into the
// stream after the node's output. A line that is later still is yielded out of order.
const reorderBytes = 2 << 20

// inTimeOrder sorts lines that are nearly in order.
func inTimeOrder(lines iter.Seq[Line]) iter.Seq[Line] {
	size := func(l Line) int { return len(l.Text) + 64 } // with the other fields
	return func(yield func(Line) bool) {
		var held []Line
		bytes := 0
		release := func(keep int) bool {
			slices.SortStableFunc(held, byTime)
			n := 0
			for ; bytes > keep; n++ {
				bytes -= size(held[n])
				if !yield(held[n]) {
					return false
				}
			}
			held = slices.Delete(held, 0, n)
			return true
		}
		for l := range lines {
			held = append(held, l)
			bytes += size(l)
			if bytes > reorderBytes+reorderBytes/4 && !release(reorderBytes) {
				return
			}
		}
		release(0)
	}
}

// mergeByTime merges sources that are each in time order. Of lines with the same time, earlier sources come first.
func mergeByTime(sources []iter.Seq[Line]) iter.Seq[Line] {
	type head struct {
		line Line
		next func() (Line, bool)
	}
	return func(yield func(Line) bool) {
		var heads []*head
		for _, source := range sources {
			next, stop := iter.Pull(source)
			defer stop()
			if line, ok := next(); ok {
				heads = append(heads, &head{line, next})
			}
		}
		for len(heads) > 0 {
			first := slices.MinFunc(heads, func(a, b *head) int { return byTime(a.line, b.line) })
			if !yield(first.line) {
				return
			}
			var more bool
			if first.line, more = first.next(); !more {
				heads = slices.DeleteFunc(heads, func(h *head) bool { return h == first })
			}
		}
	}
}
