package exits

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/internal/judge/crashlog"
	"coup/internal/nodelog"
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
}

type match struct {
	record.Incident
	file   string
	offset int64
}

// absorb makes m stand for another match too.
func (m *match) absorb(other match) {
	m.Repeats, m.NoDeath = m.Repeats+1, m.NoDeath && other.NoDeath
}

const (
	// fileCursors stores the cursors, so that the search can be completed after coup was killed.
	fileCursors = "nodes/searched.json"
	anchorBytes = 1 << 10
	// maxLogLine is the length in bytes at which a line is split.
	maxLogLine = 16 << 20
	// traceTime is how long a process may take to write the rest of a crash report.
	traceTime = 200 * time.Millisecond
	// A node may report the same problem with every request. One search of a log yields maxMatches incidents, and then
	// one for each signature, up to maxSignatures in all. Only the first maxReports of a run exceed shortReport lines.
	maxMatches, maxSignatures, maxReports, shortReport = 20, 100, 200, 3
)

// OpenLogs prepares a search of the logs below dir, from where an earlier one was saved.
func OpenLogs(dir string, patterns Patterns) *Logs {
	l := &Logs{dir: dir, patterns: patterns, reports: map[string]int{}, dated: map[string]string{}}
	if text, err := plaintext.ReadBytes(filepath.Join(dir, fileCursors)); err != nil ||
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
	file := filepath.Join(l.dir, fileCursors)
	if err = errors.Join(err, os.WriteFile(file+".new", text, 0o644)); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

// Search searches what the nodes have logged since the last search, except for sidecars. The files must hold
// everything that was logged before now.From, and nothing from after now.To. injecting annotates the matches.
func (l *Logs) Search(now record.Span, injecting []record.Injection) (err error) {
	for _, name := range nodelog.All(os.DirFS(l.dir)) {
		if node, _ := nodelog.Owner(name); !strings.HasSuffix(name, cluster.SidecarLogSuffix) {
			err = errors.Join(err, l.search(name, record.Incident{Kind: record.IncidentLogged,
				Node: node, Since: min(l.searched, now.To), At: now.To, Injecting: injecting}))
		}
	}
	l.searched = now.From
	return err
}

// SearchFurther searches only the logs of package nodelog, which may grow while the others wait to be collected. Their
// new lines must have been written within recent.
func (l *Logs) SearchFurther(recent record.Span, injecting []record.Injection) (err error) {
	for _, name := range nodelog.All(os.DirFS(l.dir)) {
		if node, further := nodelog.Owner(name); further {
			err = errors.Join(err, l.search(name, record.Incident{Kind: record.IncidentLogged, Node: node,
				Since: min(max(l.searched, recent.From), recent.To), At: recent.To, Injecting: injecting}))
		}
	}
	return err
}

// Take returns the matches whose report is complete at the given time. record.Never returns all.
func (l *Logs) Take(now time.Duration) (found []record.Incident) {
	for ; len(l.held) > 0 && l.held[0].At <= now-traceTime; l.held = l.held[1:] {
		m := l.held[0]
		if file, err := os.Open(filepath.Join(l.dir, m.file)); err == nil {
			if report := l.report(file, m.offset); len(report) >= len(m.Log) && strings.HasPrefix(report[0], m.Log[0]) {
				m.Log = report
			}
			_ = file.Close()
		}
		if l.reports[m.file]++; l.reports[m.file] > maxReports {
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

// search searches one log, and holds a copy of the template for each distinct match.
func (l *Logs) search(name string, template record.Incident) error {
	if info, err := os.Stat(filepath.Join(l.dir, name)); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	file, err := os.Open(filepath.Join(l.dir, name))
	if err != nil {
		return err
	}
	defer file.Close()
	offset, seen := l.cursors[name].locate(file), map[string]int{}
	lines := linesAt(file, offset)
	for ; lines.Scan(); offset += int64(len(lines.Bytes())) {
		line, m := strings.TrimRight(lines.Text(), "\r\n"), match{template, name, offset}
		broken := mentions(line, l.patterns.Broken) && !nodelog.IsStatus(line)
		if (offset == 0 || filepath.Base(name) == nodelog.LostFile) && strings.HasPrefix(line, cluster.UnreadableLog) {
			m.Kind = record.IncidentUnreadableLog
		} else if !broken && !isUnmistakable(line) && !isSignalNotice(line) &&
			!qualifiesDeath(line) || l.isCopy(name, line) {
			if len(line) == len(lines.Bytes()) && len(line) < maxLogLine {
				break // the rest of the line may still match
			}
			continue
		}
		if m.Log = []string{clip(line, l.patterns)}; !broken && len(seen) < maxMatches {
			if report := l.report(file, offset); len(report) > 0 {
				m.Log = report
			}
		}
		m.NoDeath = onlyClaimsDeath(line, l.patterns) // Take asks the kernel
		key := diagnoseReport(m.Log, l.patterns).identity()
		if _, repeated := seen[key]; !repeated && len(seen) >= maxMatches {
			key = crashlog.Identify(crashlog.Crash{Message: m.Log[0]}).Signature
		}
		if i, repeated := seen[key]; repeated {
			l.held[i].absorb(m)
		} else if len(seen) == maxSignatures {
			l.held[len(l.held)-1].absorb(m)
		} else {
			seen[key], l.held = len(l.held), append(l.held, m)
		}
	}
	l.cursors[name] = cursor{offset, bytesBefore(file, offset, anchorBytes)}
	return lines.Err()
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

// report returns the lines from an offset that may belong to one crash report.
func (l *Logs) report(file *os.File, offset int64) (report []string) {
	for lines := linesAt(file, offset); len(report) < maxExcerptLines && lines.Scan(); {
		report = append(report, clip(strings.TrimRight(lines.Text(), "\r\n"), l.patterns))
	}
	return report
}

// linesAt returns the lines of a file from an offset, with their line breaks.
func linesAt(file *os.File, offset int64) *bufio.Scanner {
	lines := bufio.NewScanner(io.NewSectionReader(file, offset, math.MaxInt64))
	lines.Buffer(nil, maxLogLine)
	lines.Split(func(data []byte, atEOF bool) (int, []byte, error) { // a longer line must not end the search
		n, _, err := bufio.ScanLines(data, atEOF || len(data) >= maxLogLine)
		if n == 0 {
			return 0, nil, err
		}
		return n, data[:n], err
	})
	return lines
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
