package exits

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"math"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/checker/requests"
	"coup/cluster"
	"coup/cluster/nodelog"
	"coup/internal/atomicfile"
	"coup/internal/judge/crashlog"
	"coup/internal/plaintext"
)

// Logs searches the logs of a cluster's nodes as they grow, and returns each match once. It is not safe for concurrent
// use.
type Logs struct {
	dir      string // holds the directory "nodes"
	patterns Patterns
	cursors  map[string]cursor // by path below dir
	held     []match           // whose stack trace may still be incomplete
	reports  map[string]int    // by path, the matches since Restart
	dated    map[string]string // the log in which each matching line with a time of day appeared first
	searched time.Duration     // when the last search began

}

// A cursor is the position up to which a log has been searched.
type cursor struct {
	Offset int64  `json:"offset"`
	Before []byte `json:"before"` // the bytes that precede it, to find it again in a log that was shortened
	// Open holds the lines before Offset that are unfinished, and may yet match.
	Open []nodelog.Entry `json:"open,omitempty"`
	// Further is the cursor of a stream for the sources in nodelog.Dir, which are searched at other times.
	Further *cursor `json:"further,omitempty"`
	// Streamed means that this plain log is searched in its node's stream.
	Streamed bool `json:"streamed,omitempty"`
}

type match struct {
	record.Incident
	file   string
	source string
	offset int64
}

// plainLog returns the path of the plain log that has the line.
func (m match) plainLog() string { return path.Join("nodes", m.Node, m.source) }

// absorb makes m stand for another match too.
func (m *match) absorb(other match) {
	m.Repeats, m.NoDeath = m.Repeats+1, m.NoDeath && other.NoDeath
}

const (
	// FileCursors stores the cursors, so that the search can be completed after coup was killed.
	FileCursors = "nodes/searched.json"
	anchorBytes = 1 << 10
	// reportBytes is how far the rest of a crash report is looked for.
	reportBytes = 8 << 20
	// traceTime is how long a process may take to write the rest of a crash report.
	traceTime = 200 * time.Millisecond
	// A node may report the same problem with every request. One search of a log yields maxMatches incidents, and then
	// one for each signature, up to maxSignatures in all. Only the first maxReports of a run exceed shortReport lines.
	maxMatches, maxSignatures, maxReports, shortReport = 20, 100, 200, 3
)

// OpenLogs prepares a search of the logs below dir, from where an earlier one was saved.
func OpenLogs(dir string, patterns Patterns) *Logs {
	l := &Logs{dir: dir, patterns: patterns, reports: map[string]int{}, dated: map[string]string{}}
	if text, err := plaintext.ReadBytes(filepath.Join(dir, FileCursors)); err != nil ||
		json.Unmarshal(text, &l.cursors) != nil || l.cursors == nil {
		l.cursors = map[string]cursor{} // searching everything again misses nothing
	}
	return l
}

// Restart begins a new run on the same logs. Its clock is zero now.
func (l *Logs) Restart() {
	for i := range l.held {
		l.held[i].Since, l.held[i].At = 0, 0
	}
	l.searched = 0
	clear(l.reports)
}

// Save stores how far the logs have been searched. Call it after the incidents have been recorded.
func (l *Logs) Save() error {
	if len(l.held) > 0 || len(l.cursors) == 0 {
		return nil
	}
	maps.DeleteFunc(l.cursors, func(name string, _ cursor) bool { // a soak deletes the logs of former members
		_, err := os.Stat(filepath.Join(l.dir, name))
		return errors.Is(err, os.ErrNotExist)
	})
	text, err := json.Marshal(l.cursors)
	if err != nil {
		return err
	}
	return atomicfile.Copy(filepath.Join(l.dir, FileCursors), 0o644, bytes.NewReader(text))
}

// Search searches what the nodes have logged since the last search, except for sidecars. The files must hold
// everything that was logged before now.From, and nothing from after now.To. injecting annotates the matches.
func (l *Logs) Search(now record.Span, injecting []record.Injection) error {
	template := record.Incident{Since: min(l.searched, now.To), At: now.To, Injecting: injecting}
	l.searched = now.From
	return errors.Join(l.searchAll(false, template), l.searchAll(true, template))
}

// SearchFurther searches only the sources in nodelog.Dir, which may grow while the others wait to be collected. Their
// new lines must have been written within recent.
func (l *Logs) SearchFurther(recent record.Span, injecting []record.Injection) error {
	since := min(max(l.searched, recent.From), recent.To)
	return l.searchAll(true, record.Incident{Since: since, At: recent.To, Injecting: injecting})
}

// searchAll searches either the further sources or the others: in the streams, and then those that are in none.
func (l *Logs) searchAll(further bool, template record.Incident) (err error) {
	run := os.DirFS(l.dir)
	plain := nodelog.NotEmpty(run, nodelog.All(run))
	template.Kind = record.IncidentLogged
	for _, name := range slices.Concat(nodelog.Streams(run), plain) {
		node, inDir := nodelog.Owner(name)
		template.Node = node
		c := l.cursors[name]
		switch {
		case nodelog.IsStream(name) && further:
			c.Further = cmp.Or(c.Further, new(cursor))
			err = errors.Join(err, l.search(name, c.Further, further, template))
		case inDir == further && !c.Streamed:
			err = errors.Join(err, l.search(name, &c, further, template))
		}
		l.cursors[name] = c
	}
	return err
}

// Take returns the matches whose report is complete at the given time. record.Never returns all.
func (l *Logs) Take(now time.Duration) (found []record.Incident) {
	for ; len(l.held) > 0 && l.held[0].At <= now-traceTime; l.held = l.held[1:] {
		m := l.held[0]
		if m.Kind == record.IncidentRuntimeError {
			found = append(found, m.Incident)
			continue
		}
		if file, err := os.Open(filepath.Join(l.dir, m.file)); err == nil {
			l.addReport(&m, file)
			_ = file.Close()
		}
		if isThreadIncident(m.Kind) {
			m.Kind = threadIncident(m.Log) // the error may have been written since the search
			if m.Log = l.threadReport(m); m.Log != nil {
				found = append(found, m.Incident)
			}
			continue
		}
		if l.reports[m.plainLog()]++; l.reports[m.plainLog()] > maxReports {
			m.Log = slices.Clone(m.Log[:min(len(m.Log), shortReport)])
		}
		m.NoDeath = m.NoDeath && nodelog.NoChildFailed(os.DirFS(l.dir), m.Node)
		found = append(found, m.Incident)
	}
	return found
}

// Rest returns all matches that are left in logs that no longer grow, as if they had been written at the given time.
func (l *Logs) Rest(at time.Duration) ([]record.Incident, error) {
	l.searched = at
	err := l.Search(record.Span{From: at, To: at}, nil)
	return l.Take(record.Never), err
}

// search searches one log from a cursor on, and holds a copy of the template for each distinct match.
func (l *Logs) search(name string, c *cursor, further bool, template record.Incident) error {
	info, err := os.Stat(filepath.Join(l.dir, name))
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}
	file, err := os.Open(filepath.Join(l.dir, name))
	if err != nil {
		return err
	}
	defer file.Close()
	offset := c.locate(file)
	if offset == c.Offset && offset == info.Size() {
		return nil
	}
	lines := linesAt(file, name, offset, math.MaxInt64)
	for _, open := range c.Open {
		if offset > 0 { // otherwise the log was replaced
			lines.Continue(open)
		}
	}
	c.Open = nil
	seen := map[string]map[string]int{} // by source
	for line := range lines.WholeLines() {
		m := match{template, name, line.Source, line.Offset}
		if seen[line.Source] == nil {
			seen[line.Source] = map[string]int{}
			if nodelog.IsStream(name) {
				l.cursors[m.plainLog()] = cursor{Streamed: true}
			}
		}
		if line.Further() != further || strings.HasSuffix(line.Source, cluster.SidecarLogSuffix) {
			continue
		}
		if l.examine(m, line.Text, file, seen[line.Source]) {
			continue
		}
		if !line.Unfinished {
			l.examineRuntimeError(m, line.Text)
			l.examineDeadThread(m, line.Text, file)
		} else {
			line.Text = strings.Clone(line.Text[max(0, len(line.Text)-nodelog.MaxLine):])
			c.Open = append(c.Open, line)
		}
	}
	c.Offset = lines.Offset
	c.Before = bytesBefore(file, c.Offset, anchorBytes)
	return lines.Err
}

// examine reports whether a line matches, and then holds m for it. seen has the indexes of the matches that this search
// has held for the same source.
func (l *Logs) examine(m match, line string, file *os.File, seen map[string]int) bool {
	broken := mentions(line, l.patterns.Broken) && !nodelog.IsStatus(line)
	if (m.offset == 0 || m.source == nodelog.LostFile) && strings.HasPrefix(line, cluster.UnreadableLog) {
		m.Kind = record.IncidentUnreadableLog
	} else if !broken && !isUnmistakable(line) && !isSignalNotice(line) && !qualifiesDeath(line) ||
		l.isCopy(m.plainLog(), line) {
		return false
	}
	m.Log = []string{clip(line, l.patterns)}
	if !broken && len(seen) < maxMatches {
		l.addReport(&m, file)
	}
	m.NoDeath = onlyClaimsDeath(line, l.patterns) // Take asks the kernel
	key := diagnoseReport(m.Log, l.patterns).identity()
	if _, repeated := seen[key]; !repeated && len(seen) >= maxMatches {
		key = crashlog.Identify(crashlog.Crash{Message: m.Log[0]}).Signature
	}
	if i, repeated := seen[key]; repeated {
		l.held[i].absorb(m)
	} else if len(seen) == maxSignatures {
		l.held[slices.Max(slices.Collect(maps.Values(seen)))].absorb(m)
	} else {
		seen[key] = len(l.held)
		l.held = append(l.held, m)
	}
	return true
}

// examineRuntimeError holds m if a line reports a runtime error. One search of a log yields one such incident.
func (l *Logs) examineRuntimeError(m match, line string) {
	if isIndented(line) || !requests.ReportsRuntimeError(line) { // an indented line may quote source code
		return
	}
	m.Kind = record.IncidentRuntimeError
	for i, held := range l.held {
		if held.Kind == m.Kind && held.plainLog() == m.plainLog() && held.At == m.At {
			l.held[i].absorb(m)
			return
		}
	}
	m.Log = []string{clip(line, l.patterns)}
	l.held = append(l.held, m)
}

var timeOfDay = regexp.MustCompile(`\d\d:\d\d:\d\d`)

// isCopy reports whether a matching line of a log file has appeared in another log. A replica that clones the data
// directory of a peer also gets its log files.
func (l *Logs) isCopy(name, line string) bool {
	const maxDated = 10_000
	first, seen := l.dated[line]
	if !seen && len(l.dated) < maxDated && len(line) < keptBytes && timeOfDay.MatchString(line) {
		l.dated[line] = name
	}
	_, further := nodelog.Owner(name)
	return seen && further && first != name
}

// addReport adds the following lines of its source to a match, unless the log has been shortened since.
func (l *Logs) addReport(m *match, file *os.File) {
	var report []string
	for line := range linesAt(file, m.file, m.offset, reportBytes).WholeLines() {
		if line.Source == m.source {
			report = append(report, clip(line.Text, l.patterns))
		}
		if len(report) == maxExcerptLines {
			break
		}
	}
	if len(report) >= len(m.Log) && strings.HasPrefix(report[0], m.Log[0]) {
		m.Log = report
	}
}

// linesAt returns a reader for up to most bytes of a log from an offset.
func linesAt(file *os.File, name string, offset, most int64) *nodelog.Reader {
	return nodelog.NewReader(io.NewSectionReader(file, offset, most), name, offset)
}

// locate returns the cursor's offset in a log that may have lost its beginning, or 0 if the log was replaced.
func (c cursor) locate(file *os.File) int64 {
	const chunk = 1 << 20
	info, err := file.Stat()
	if err != nil || len(c.Before) == 0 {
		return 0
	}
	if bytes.Equal(bytesBefore(file, c.Offset, anchorBytes), c.Before) {
		return c.Offset
	}
	for end := min(c.Offset, info.Size()); end > 0; end -= chunk {
		text := bytesBefore(file, end, chunk+anchorBytes)
		if i := bytes.LastIndex(text, c.Before); i >= 0 {
			return end - int64(len(text)-i-len(c.Before))
		}
	}
	return 0
}

// bytesBefore returns up to most bytes that end at an offset, or nil if they cannot be read.
func bytesBefore(file *os.File, offset, most int64) []byte {
	text := make([]byte, max(0, min(offset, most)))
	if _, err := file.ReadAt(text, offset-int64(len(text))); err != nil {
		return nil
	}
	return text
}
