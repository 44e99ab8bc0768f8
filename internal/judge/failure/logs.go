package failure

import (
	"bufio"
	"bytes"
	"hash/maphash"
	"io"
	"math"
	"slices"
	"strings"

	"coup/checker"
	"coup/cluster"
	"coup/internal/nodelog"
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
}

// unusual returns the most telling lines that the nodes of a symptom logged between a suspect and the symptom, and
// whose like no node logged while it was healthy. A node counts as healthy before the suspect, and throughout if it is
// not involved.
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
	for _, name := range nodelog.Written(l.Dir) {
		node, _ := nodelog.Owner(name)
		l.scan(name, suspect, next, func(line []byte, afterSuspect bool) {
			switch shape := shapeOf(seed, line); {
			case !afterSuspect || !slices.Contains(involved, node):
				healthy[shape] = true
			case !seen[shape] && len(candidates) < mostCandidates:
				seen[shape], candidates = true, append(candidates, logLine{node, string(line), shape})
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
		quotes = append(quotes, c.node+": "+strings.ToValidUTF8(c.text[:min(len(c.text), 400)], "�"))
	}
	return quotes
}

// eachLine calls visit for each line of a node's logs, with the last fault that had been injected, or nil.
func (l Logs) eachLine(node string, faults []*fault, visit func(line []byte, last *fault)) {
	if l.Dir == nil || len(l.Sizes) == 0 {
		return
	}
	for _, name := range nodelog.Written(l.Dir) {
		owner, isFile := nodelog.Owner(name)
		if owner != node || isFile && !l.isMarked(name) {
			continue
		}
		var last *fault
		later := slices.DeleteFunc(slices.Clone(faults), func(f *fault) bool { return l.Sizes[f.ID] == nil })
		l.read(name, 0, func(line []byte, offset int64) bool {
			for len(later) > 0 && l.Sizes[later[0].ID][name] <= offset {
				last, later = later[0], later[1:]
			}
			visit(line, last)
			return true
		})
	}
}

// isMarked reports whether Sizes covers a log. Earlier releases did not record the sizes of log files.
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
	if !s.onlyLogged() || s.at != checker.Never || len(faults) == 0 || len(s.nodes) == 0 {
		return
	}
	quoted := []byte(strings.TrimRight(s.Anomaly.Crash.Line, "."))
	l.eachLine(s.nodes[0], faults, func(line []byte, last *fault) {
		if s.at != checker.Never || len(quoted) == 0 || !bytes.Contains(line, quoted) {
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
	if s.Anomaly.Crash == nil || s.at != checker.Never || l.Time == nil || len(faults) == 0 {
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
	return lost != nil && slices.ContainsFunc(lost.Files.All(), func(file cluster.LostFile) bool {
		return mentionsFile(line.text, file.Path)
	})
}

// scan calls visit for each line of a log until the fault next, which may be nil. If it cannot tell where the suspect
// was injected, no line counts as after it.
func (l Logs) scan(name string, suspect, next *fault, visit func(line []byte, afterSuspect bool)) {
	from, marked := l.Sizes[suspect.ID][name]
	to, until := int64(math.MaxInt64), checker.Never
	if next != nil {
		until = next.begun
		if size, ok := l.Sizes[next.ID][name]; ok {
			to = size
		}
	}
	after := false
	// In a long log, compare with its recent past.
	l.read(name, from-mostLogBytes/2, func(line []byte, offset int64) bool {
		if marked {
			after = offset >= from
		} else if l.Time != nil {
			if at, ok := l.Time(string(line[:min(len(line), 256)])); ok && at >= until {
				return false
			} else if ok {
				after = after || at >= suspect.begun
			}
		}
		if offset < to {
			visit(line, after)
		}
		return offset < to
	})
}

// read calls visit for the start of each line of a log from an offset on, until it returns false.
func (l Logs) read(name string, from int64, visit func(line []byte, offset int64) bool) {
	file, err := l.Dir.Open(name)
	if err != nil {
		return
	}
	defer file.Close()
	var offset int64
	if seeker, ok := file.(io.Seeker); ok && from > 0 {
		if offset, err = seeker.Seek(from, io.SeekStart); err != nil {
			return
		}
	}
	reader := bufio.NewReaderSize(io.LimitReader(file, mostLogBytes), longestLine)
	for continued := false; ; {
		line, err := reader.ReadSlice('\n')
		if len(line) == 0 || !continued && !visit(bytes.TrimRight(line, "\r\n"), offset) {
			return
		}
		offset, continued = offset+int64(len(line)), err == bufio.ErrBufferFull
	}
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
