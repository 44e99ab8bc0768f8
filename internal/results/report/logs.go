package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/results/rundir"
)

const (
	// maxLogBytes bounds the log text in a page, so that the page stays under 10 MB.
	maxLogBytes = 3 << 20
	// maxLineBytes is how much of a line a page holds, and lineOverhead what each line counts besides its text.
	maxLineBytes, lineOverhead = 2000, 32
)

// A logSample keeps the lines of one node that are closest to the moments of interest.
type logSample struct {
	lines  []rankedLine
	bytes  int
	beyond time.Duration // lines at this distance or more have been dropped
}

type rankedLine struct {
	rundir.Line
	distance time.Duration
	number   int
}

// trim drops the most distant lines until the rest fits. Of lines that arrived together, it keeps the last.
func (s *logSample) trim(budget int) {
	slices.SortFunc(s.lines, func(a, b rankedLine) int {
		return cmp.Or(cmp.Compare(a.distance, b.distance), b.number-a.number)
	})
	for s.bytes > budget {
		last := s.lines[len(s.lines)-1]
		s.lines = s.lines[:len(s.lines)-1]
		s.bytes -= len(last.Text) + lineOverhead
		s.beyond = last.distance
	}
}

// sampleLogs returns the log lines for a page, and sentences on what they lack. Each node gets the same share, so that
// a flood from one does not displace the others. moments must not be empty.
func sampleLogs(dir string, info rundir.Info, moments []time.Duration) (lines []rundir.Line, omissions []string) {
	within := record.Span{From: min(0, info.Started.Sub(info.LogClock())), To: record.Never}
	if rundir.LogsDir(dir) != dir && info.Timeline.End > 0 { // later lines belong to the next window of a soak
		within.To = info.Timeline.End + time.Second
	}
	samples := map[string]*logSample{}
	var total, shortened int
	untimed, err := rundir.EachLine(dir, info, func(l rundir.Line) {
		if l.At < within.From || l.At > within.To {
			return
		}
		total++
		if samples[l.Node] == nil {
			samples[l.Node] = &logSample{beyond: record.Never}
		}
		s := samples[l.Node]
		distance := record.Never
		for _, at := range moments {
			distance = min(distance, (l.At - at).Abs())
		}
		if distance > s.beyond {
			return
		}
		if len(l.Text) > maxLineBytes {
			shortened++
			l.Text = strings.ToValidUTF8(l.Text[:maxLineBytes], "") + "…"
		}
		s.lines = append(s.lines, rankedLine{l, distance, total})
		s.bytes += len(l.Text) + lineOverhead
		if share := maxLogBytes / len(samples); s.bytes > 2*share {
			s.trim(share)
		}
	})
	for _, node := range slices.Sorted(maps.Keys(samples)) {
		s := samples[node]
		s.trim(maxLogBytes / len(samples))
		slices.SortFunc(s.lines, func(a, b rankedLine) int { return a.number - b.number })
		for _, l := range s.lines {
			lines = append(lines, l.Line)
		}
		if s.beyond != record.Never {
			omissions = append(omissions, fmt.Sprintf("It has those of %s within %s of a failure, a suspect or the end.",
				node, precise(s.beyond)))
		}
	}
	if len(lines) < total {
		omissions = slices.Insert(omissions, 0, fmt.Sprintf("This page omits %s of %s log lines, which `coup logs` shows.",
			format.Count(total-len(lines)), format.Count(total)))
	}
	if shortened > 0 {
		omissions = append(omissions, fmt.Sprintf("Lines are cut off after %s bytes.", format.Count(maxLineBytes)))
	}
	if len(untimed) > 0 {
		omissions = append(omissions, "Logs of "+strings.Join(untimed, ", ")+" have no times, and are only in nodes/.")
	}
	if err != nil {
		omissions = append(omissions, fmt.Sprintf("A log could not be read: %v.", err))
	}
	return lines, omissions
}
