package failure

import (
	"bytes"
	"hash/maphash"
	"iter"
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/nodelog"
	"coup/internal/format"
)

const (
	mostQuoted     = 4        // lines quoted for a suspect
	mostCandidates = 1000     // distinct lines considered after a suspect
	mostLogBytes   = 64 << 20 // read of each log
	longestLine    = 4096     // bytes considered of each line
)

// A logLine is the first line of its shape that an involved node logged after a suspect.
type logLine struct {
	node, text string
	shape      uint64
	late       time.Duration // how long after the symptom it arrived; 0 if it came before or with it, or has no time
}

// unusual returns the most telling lines that the nodes of a symptom logged between a suspect and the first fault after
// the symptom, and whose like no node logged while it was healthy. A node counts as healthy before the suspect, and
// throughout if it is not involved. A line that followed the symptom says so, lest it be taken for its cause.
func (l Logs) unusual(suspect *fault, s *symptom, faults []*fault) []string {
	if l.Dir == nil {
		return nil
	}
	involved := s.nodes
	if len(involved) == 0 {
		involved = suspect.Targets
	}
	var next *fault // the first fault after the symptom
	if i := slices.IndexFunc(faults, func(f *fault) bool {
		return f.begun > suspect.begun && (s.firstStart || f.begun > s.at)
	}); i >= 0 {
		next = faults[i]
	}
	var candidates []logLine
	seed, healthy, seen := maphash.MakeSeed(), map[uint64]bool{}, map[uint64]bool{}
	for _, line := range s.Details { // the proof already quotes these
		healthy[shapeOf(seed, []byte(line))] = true
	}
	for _, name := range nodelog.Logs(l.Dir) {
		node, _ := nodelog.Owner(name)
		l.scan(name, suspect, next, func(line nodelog.Entry, afterSuspect bool) {
			switch shape := shapeOf(seed, []byte(line.Text)); {
			case !afterSuspect || !slices.Contains(involved, node):
				healthy[shape] = true
			case !seen[shape] && len(candidates) < mostCandidates:
				seen[shape] = true
				candidates = append(candidates, logLine{node, line.Text, shape, l.delay(line, s)})
			}
		})
	}
	candidates = slices.DeleteFunc(candidates, func(c logLine) bool {
		indented := strings.TrimLeft(c.text, " \t") != c.text || c.text == ""
		inProof := s.role == crash && strings.Contains(s.headline, shorten(message(c.text)))
		return healthy[c.shape] || indented || inProof ||
			!errorWords.MatchString(c.text) && !suspect.namesLostFile(c) && s.role != crash
	})
	slices.SortStableFunc(candidates, func(a, b logLine) int { return suspect.weight(b) - suspect.weight(a) })
	if d := s.damage; d.origin != nil && s.role != crash { // a discarded cluster may have logged it too
		candidates = slices.DeleteFunc(candidates, func(c logLine) bool { return message(c.text) == d.warning })
		candidates = slices.Insert(candidates, 0, logLine{node: d.node, text: d.warning})
	}
	var quotes []string
	for _, c := range candidates[:min(len(candidates), mostQuoted)] {
		source := c.node
		if c.late > 0 {
			source += ", " + format.Time(c.late) + " after the symptom"
		}
		quotes = append(quotes, source+": "+strings.ToValidUTF8(c.text[:min(len(c.text), 400)], "�"))
	}
	return quotes
}

// delay returns how long after a symptom a line arrived, or 0 if it cannot be told apart from it.
func (l Logs) delay(line nodelog.Entry, s *symptom) time.Duration {
	const margin = 500 * time.Millisecond // a log file is read a little later than it is written
	if line.At.IsZero() || l.Clock.IsZero() || s.at == record.Never || s.firstStart || s.role >= outage {
		return 0
	}
	if late := line.At.Sub(l.Clock) - s.at; late > margin {
		return late
	}
	return 0
}

// eachLine calls visit for each line of a node's logs, with the last fault that had been injected, or nil.
func (l Logs) eachLine(node string, faults []*fault, visit func(line []byte, last *fault)) {
	if l.Dir == nil {
		return
	}
	for _, name := range nodelog.Logs(l.Dir) {
		owner, isFile := nodelog.Owner(name)
		if owner != node || !nodelog.IsStream(name) && (len(l.Sizes) == 0 || isFile && !l.isMarked(name)) {
			continue
		}
		var last *fault
		later := slices.DeleteFunc(slices.Clone(faults), func(f *fault) bool {
			return l.Sizes[f.ID] == nil && !nodelog.IsStream(name)
		})
		l.read(name, 0, func(e nodelog.Entry) bool {
			for len(later) > 0 && l.follows(name, e, later[0]) {
				last, later = later[0], later[1:]
			}
			visit([]byte(e.Text), last)
			return true
		})
	}
}

// during returns the lines that a node logged within a span, with their times. It skips those without a time.
func (l Logs) during(node string, span record.Span) iter.Seq2[time.Duration, string] {
	return func(yield func(time.Duration, string) bool) {
		if l.Dir == nil || l.Clock.IsZero() {
			return
		}
		more := true
		for _, name := range nodelog.Logs(l.Dir) {
			if owner, _ := nodelog.Owner(name); owner != node || !more {
				continue
			}
			l.read(name, 0, func(line nodelog.Entry) bool {
				at, dated := l.timeOf(line)
				if dated && span.From <= at && at <= span.To {
					more = yield(at, line.Text)
				}
				return more && (line.At.IsZero() || at <= span.To) // a stream is in order
			})
		}
	}
}

// timeOf returns when a line arrived or, if it is in no stream, its timestamp.
func (l Logs) timeOf(line nodelog.Entry) (at time.Duration, dated bool) {
	switch {
	case !line.At.IsZero():
		return line.At.Sub(l.Clock), true
	case l.Time == nil:
		return 0, false
	}
	return l.Time(line.Text[:min(len(line.Text), 256)])
}

// isMarked reports whether Sizes covers a log.
func (l Logs) isMarked(name string) bool {
	for _, sizes := range l.Sizes {
		if _, marked := sizes[name]; marked {
			return true
		}
	}
	return false
}

// dateByPosition dates a logged crash that has no time by the sizes that the log had at each fault.
func (l Logs) dateByPosition(s *symptom, faults []*fault) {
	if !s.onlyLogged() || s.at != record.Never || len(faults) == 0 || len(s.nodes) == 0 {
		return
	}
	quoted := []byte(strings.TrimRight(s.Anomaly.Crash.Line, "."))
	l.eachLine(s.nodes[0], faults, func(line []byte, last *fault) {
		if s.at != record.Never || len(quoted) == 0 || !bytes.Contains(line, quoted) {
			return
		}
		if s.at = faults[0].begun - 1; last != nil {
			s.at = last.injected
		}
		s.since = s.at
	})
}

// dateByStamp dates a crash that was only found in a log by the timestamp of its line. Faults that came later are then
// no suspects.
func (l Logs) dateByStamp(s *symptom, faults []*fault) {
	if s.Anomaly.Crash == nil || s.at != record.Never || l.Time == nil || len(faults) == 0 {
		return
	}
	// A node's clock or time zone may differ, so a time that no fault is near proves nothing.
	if at, ok := l.Time(s.Anomaly.Crash.Line); ok && at > faults[0].begun && at < faults[len(faults)-1].injected {
		s.since, s.at, s.At = at, at, at
	}
}

// weight ranks a line by how likely it is to explain a failure.
func (f *fault) weight(line logLine) (weight int) {
	if f.namesLostFile(line) {
		weight += 2
	}
	if errorWords.MatchString(line.text) {
		weight++
	}
	return weight
}

func (f *fault) namesLostFile(line logLine) bool {
	lost := f.lost[line.node]
	return lost != nil && slices.ContainsFunc(lost.Files, func(file cluster.LostFile) bool {
		return mentionsFile(line.text, file.Path)
	})
}

// follows reports whether a line came after an injection. Its position is preferred to its time, which may be that of
// another machine. But only whole faults have a position.
func (l Logs) follows(name string, line nodelog.Entry, f *fault) bool {
	size, marked := l.Sizes[f.ID][name]
	if nodelog.IsStream(name) && (!marked || f.source.Within != "") {
		return line.Offset >= size && line.At.Sub(l.Clock) >= f.begun
	}
	return line.Offset >= size
}

// scan calls visit for each line of a log until the fault next, which may be nil. If it cannot tell where the suspect
// was injected, no line counts as after it.
func (l Logs) scan(name string, suspect, next *fault, visit func(line nodelog.Entry, afterSuspect bool)) {
	reached := func(line nodelog.Entry, f *fault) bool {
		if _, marked := l.Sizes[f.ID][name]; marked || nodelog.IsStream(name) {
			return l.follows(name, line, f)
		}
		if l.Time == nil {
			return false
		}
		at, stamped := l.Time(line.Text[:min(len(line.Text), 256)])
		return stamped && at >= f.begun
	}
	after := false
	// In a long log, compare with its recent past.
	l.read(name, max(0, l.Sizes[suspect.ID][name]-mostLogBytes/2), func(line nodelog.Entry) bool {
		if next != nil && reached(line, next) {
			return false
		}
		after = after || reached(line, suspect)
		visit(line, after)
		return true
	})
}

// read calls visit for the start of each line that a node wrote from an offset on, until it returns false.
func (l Logs) read(name string, from int64, visit func(nodelog.Entry) bool) {
	_ = nodelog.Read(l.Dir, name, from, func(e nodelog.Entry) bool { // an unreadable log has no quotes
		e.Text = e.Text[:min(len(e.Text), longestLine)]
		return e.Offset-from < mostLogBytes && (!e.Written() || visit(e))
	})
}

// shapeOf hashes the words of a line that have no digits. It is much faster than mask, which matters for long logs.
func shapeOf(seed maphash.Seed, line []byte) uint64 {
	var h maphash.Hash
	h.SetSeed(seed)
	for word := range bytes.FieldsFuncSeq(line, notWordChars) {
		if !bytes.ContainsAny(word, "0123456789") {
			_, _ = h.Write(word)
		}
	}
	return h.Sum64()
}
