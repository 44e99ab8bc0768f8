package rundir

import (
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"coup/cluster/nodelog"
	"coup/internal/secret"
	"coup/nemesis"
)

// A Line is one line of a node's log.
type Line struct {
	At    time.Duration // on the run's clock
	Node  string
	Text  string
	Start int    // as in nodelog.Entry
	File  string // the name of the log file; empty for the output
}

// Logs returns the lines that a run's nodes logged between two times, in time order. untimed is as in [EachLine].
func Logs(dir string, info Info, from, to time.Duration) (lines []Line, untimed []string, err error) {
	logs, err := OpenLogs(dir, info)
	if err != nil {
		return nil, nil, err
	}
	defer logs.Close()
	lines = slices.Collect(logs.Lines(from, to, nil))
	return lines, logs.Untimed, logs.Err
}

// EachLine calls visit for each line in the streams of a run's nodes. A log that is in no stream is dated by its own
// timestamps. untimed lists the nodes with such a log that has none.
func EachLine(dir string, info Info, visit func(Line)) (untimed []string, err error) {
	logs, err := OpenLogs(dir, info)
	if err != nil {
		return nil, err
	}
	defer logs.Close()
	for _, name := range logs.names {
		for l := range logs.linesOf(name, math.MinInt64, math.MaxInt64) {
			visit(l)
		}
	}
	return logs.Untimed, logs.Err
}

// readLog passes the lines of a log to visit with their raw text, until that returns false. timed is as in [ReadLog].
func readLog(root *os.Root, name string, clock time.Time, visit func(Line) bool) (timed bool, err error) {
	node, _ := nodelog.Owner(name)
	if nodelog.IsStream(name) {
		return true, nodelog.Read(root.FS(), name, 0, func(e nodelog.Entry) bool {
			return e.Text == nodelog.Watched || visit(Line{e.At.Sub(clock), node, e.Text, e.Start, logFile(e.Source)})
		})
	}
	timed, more := true, true
	err = readRegular(root, name, func(log io.Reader) (err error) {
		first := Line{Node: node, File: logFile(nodelog.Source(name))}
		timed, err = readStamped(log, clock, first, func(l Line) { more = more && visit(l) })
		return err
	})
	return timed, err
}

// shown returns the text of a line as people read and search it.
func shown(text string) string {
	return strings.ToValidUTF8(secret.Redact(nodelog.WithoutColors(text)), "�")
}

// logFile returns Line.File for a source.
func logFile(source string) string {
	if name, is := strings.CutPrefix(source, nodelog.Dir+"/file-"); is {
		return name
	}
	return ""
}

// readRegular passes a file to read, unless it is of a type that may block.
func readRegular(root *os.Root, name string, read func(io.Reader) error) error {
	if info, err := root.Stat(name); err != nil || !info.Mode().IsRegular() {
		return err
	}
	file, err := root.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	return read(file)
}

// LogsDir returns the directory that holds the logs of the run in dir. A soak's logs span all its windows.
func LogsDir(dir string) string {
	if soak := filepath.Dir(filepath.Dir(dir)); isFile(filepath.Join(soak, FileWindows)) {
		return soak
	}
	return dir
}

// LogClock returns the time at which the run's clock was zero, in the time zone of the run.
func (i Info) LogClock() time.Time {
	clock := i.Clock
	if clock.IsZero() {
		clock = i.Started
	}
	if i.UTCOffset != nil {
		return clock.In(time.FixedZone("", *i.UTCOffset))
	}
	return clock.Local()
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// longestLine is the maximum number of bytes kept of a line.
const longestLine = nodelog.MaxLine

// ReadLog reads one log. timed is false if the log has lines but none with a timestamp.
func ReadLog(log io.Reader, clock time.Time, node string, from, to time.Duration) (lines []Line, timed bool,
	err error) {
	timed, err = readStamped(log, clock, Line{Node: node}, func(l Line) {
		if l.At >= from && l.At <= to {
			l.Text = shown(l.Text)
			lines = append(lines, l)
		}
	})
	return lines, timed, err
}

// readStamped dates the lines of a log by their timestamps. A line without one gets the time of the previous line.
func readStamped(log io.Reader, clock time.Time, line Line, visit func(Line)) (timed bool, err error) {
	empty := true
	err = nodelog.ReadLines(log, longestLine, func(text string) {
		empty = false
		if stamp, ok := LogTime(text[:min(len(text), 256)], clock); ok {
			line.At = stamp.Sub(clock)
			timed = true
		}
		if timed {
			line.Text = text
			visit(line)
		}
	})
	return timed || empty, err
}

// stamps lists common timestamp formats, with the layouts that parse each once LogTime has normalized it.
var stamps = []struct {
	form    *regexp.Regexp
	layouts []string
}{
	{regexp.MustCompile(`\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:[.,]\d+)?(?: ?(?:Z|UTC|[+-]\d\d:?\d\d))?`), []string{
		"2006-01-02T15:04:05Z07:00", "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05", "2006-01-02T15:04:05 MST",
		"2006-01-02T15:04:05 Z0700",
	}},
	{regexp.MustCompile(`\d{4}/\d\d/\d\d \d\d:\d\d:\d\d(?:\.\d+)?`), []string{"2006/01/02T15:04:05"}},
	{regexp.MustCompile(`\b\d\d [A-Z][a-z]{2} \d{4} \d\d:\d\d:\d\d(?:\.\d+)?`), []string{"02 Jan 2006T15:04:05"}},
	{regexp.MustCompile(`^[IWEF]\d{4} \d\d:\d\d:\d\d\.\d+`), []string{"0102T15:04:05"}},
}

var (
	seconds     = regexp.MustCompile(`"(?:ts|time)":(\d{10}(?:\.\d+)?)`)
	betweenDate = regexp.MustCompile(`(\d) (\d\d:)`)
)

// LogTime returns the timestamp at the start of a line. One without a zone is read as UTC or in the zone of clock,
// whichever is closer to clock.
func LogTime(line string, clock time.Time) (time.Time, bool) {
	for i, s := range stamps {
		text := s.form.FindString(line)
		if text == "" {
			continue
		}
		text = betweenDate.ReplaceAllString(strings.ReplaceAll(text, ",", "."), "${1}T${2}")
		if i == len(stamps)-1 {
			text = text[1:]
		}
		for _, layout := range s.layouts {
			at, err := time.Parse(layout, text)
			if err != nil {
				continue
			}
			if at.Year() == 0 {
				at = at.AddDate(clock.UTC().Year(), 0, 0)
			}
			if !strings.ContainsAny(layout, "ZM") {
				here := time.Date(at.Year(), at.Month(), at.Day(), at.Hour(), at.Minute(), at.Second(), at.Nanosecond(),
					clock.Location())
				if here.Sub(clock).Abs() < at.Sub(clock).Abs() {
					at = here
				}
			}
			return at, true
		}
	}
	if found := seconds.FindStringSubmatch(line); found != nil {
		if s, err := strconv.ParseFloat(found[1], 64); err == nil {
			return time.UnixMicro(int64(s * 1e6)), true
		}
	}
	return time.Time{}, false
}

// mostLogMarks is the number of faults for which a run records the sizes of the logs.
const mostLogMarks = 2000

// markLogs records the sizes of the nodes' logs after the injection of a fault, so that the lines that follow the fault
// can be found even if they have no timestamps.
func (r *Run) markLogs(e nemesis.Event) {
	if e.Phase != nemesis.Install || e.Result == nemesis.ResultSkipped || len(r.logSizes) == mostLogMarks {
		return
	}
	logs := os.DirFS(LogsDir(r.dir))
	for _, name := range slices.Concat(nodelog.Streams(logs), nodelog.Written(logs)) {
		if stat, err := fs.Stat(logs, name); err == nil {
			if r.logSizes[e.ID] == nil {
				r.logSizes[e.ID] = map[string]int64{}
			}
			r.logSizes[e.ID][name] = stat.Size()
		}
	}
}
