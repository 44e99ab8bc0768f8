package exits

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/excuses"
	"coup/checker/record"
	"coup/checker/requests"
	"coup/internal/judge/crashlog"
)

var (
	// javaThread, rustThread, rubyThread and pythonThread match the first line of the report with which a runtime ends a
	// thread or a task. A submatch holds the error, if that is on the same line.
	javaThread   = regexp.MustCompile(`^Exception in thread "[^"]*" (.+)`)
	rustThread   = regexp.MustCompile(`^thread '[^']*' (?:\(\d+\) )?panicked at (?:.*:$|(.+))`)
	rubyThread   = regexp.MustCompile(`^#<Thread:.*> terminated with exception`)
	pythonThread = regexp.MustCompile(`^Exception in thread [^"].*:$|Task exception was never retrieved$`)
	// pythonError matches the line that follows the frames of a traceback.
	pythonError = regexp.MustCompile(`^[A-Za-z_][\w.]*(:|$)`)
	// endedByPeer matches the errors with which many servers let a thread end when its peer or its process goes away.
	endedByPeer = regexp.MustCompile(`(?i)Connect(ion)?\w*(Error|Exception)|(not ?|dis)connected|broken ?pipe|` +
		`connection ?(was |is )?(reset|refused|abort|closed|lost|timed)|(closed?|lost) (the )?connection|` +
		`Socket\w*(Error|Exception)|socket\.\w+:|(host|network) ?(is )?unreachable|no route|ECONN|EPIPE|URLError|` +
		`IncompleteRead|Interrupted(Error|Exception|IO)|Cancell?(ed|ation)(Error|Exception)|after (interpreter )?shutdown`)
	// refusedConnection matches those of them that no client can cause by closing its connection: nothing listens at the
	// address that the thread has called.
	refusedConnection = regexp.MustCompile(`(?i)connection ?(was |is )?refused|ECONNREFUSED`)
	// cutShort matches the errors that a lost connection causes, but a damaged file or a stuck lock does too.
	cutShort = regexp.MustCompile(`(?i)connect|socket|timed? ?out|unreachable$|EOF(Error|Exception)|UnexpectedEof|` +
		`JSONDecodeError|Interrupted|Cancell?ed|ClosedChannel|closed file|bad file descriptor|shut ?down`)
	// usesNetwork and usesFile match the names and the code in a trace that show what a thread was doing.
	usesNetwork = regexp.MustCompile(`(?i)sock|recv|conn(ect|\b|_)|accept\b|http|urlopen|request|response|rpc|peer|` +
		`client|tcp|netty|\bnet(work)?\b|\brfile|\bhandler?\b`)
	usesFile = regexp.MustCompile(`\bopen\(|read_text|read_bytes|FileInputStream|RandomAccessFile|FileChannel|nio\.file`)
	// directories matches the part of a source file's path that says nothing about the thread.
	directories = regexp.MustCompile(`File "[^"]*/|/\S*/`)
)

// threadError returns the error of which a thread has died, and its index in a log that begins with the report. The
// error is empty if the log begins with something else, or ends before it.
func threadError(log []string) (message string, at int) {
	first := strings.TrimRight(log[0], "\r")
	for _, pattern := range []*regexp.Regexp{javaThread, rustThread} {
		if found := pattern.FindStringSubmatch(first); found != nil && found[1] != "" {
			return found[1], 0
		}
	}
	switch {
	case len(log) == 1:
	case rustThread.MatchString(first), rubyThread.MatchString(first):
		return strings.TrimSpace(log[1]), 1
	case pythonThread.MatchString(first):
		for i := 1; i < len(log); i++ {
			chained := i+2 < len(log) && strings.Contains(log[i+2], " the above exception") ||
				i+2 < len(log) && strings.HasPrefix(log[i+2], "The above exception")
			if line := strings.TrimSpace(log[i]); isIndented(log[i-1]) && !isIndented(log[i]) &&
				pythonError.MatchString(line) && !chained {
				return line, i
			}
		}
	}
	return "", 0
}

func beginsThreadReport(line string) bool {
	if !strings.Contains(line, "hread") && !strings.Contains(line, "Task exception") { // this test is faster
		return false
	}
	line = strings.TrimRight(line, "\r")
	return javaThread.MatchString(line) || rustThread.MatchString(line) || rubyThread.MatchString(line) ||
		pythonThread.MatchString(line)
}

// threadReportEnd returns the number of lines of a report, given the index of its error.
func threadReportEnd(log []string, at int) int {
	end := at + 1
	for end < len(log) && (isIndented(log[end]) || strings.HasPrefix(log[end], "Caused by:")) {
		end++
	}
	return end
}

// isOrdinaryEnd reports whether a log begins with the report of a death that a thread of a correct server may die.
func isOrdinaryEnd(log []string) bool {
	message, at := threadError(log)
	if message == "" || runtimeErrors.MatchString(message) || requests.ReportsRuntimeError(message) {
		return false
	}
	trace := strings.Join(log[:threadReportEnd(log, at)], "\n")
	trace = directories.ReplaceAllString(strings.ReplaceAll(trace, message, ""), "")
	return endedByPeer.MatchString(message) ||
		cutShort.MatchString(message) && usesNetwork.MatchString(trace) && !usesFile.MatchString(trace)
}

// threadIncident returns the kind of incident for a log that begins with the report of a dead thread, or "" if a
// correct server may log that at any time.
func threadIncident(log []string) record.IncidentKind {
	if !isOrdinaryEnd(log) {
		return record.IncidentDeadThread
	}
	if message, _ := threadError(log); refusedConnection.MatchString(message) {
		return record.IncidentRefusedThread
	}
	return ""
}

func isThreadIncident(kind record.IncidentKind) bool {
	return kind == record.IncidentDeadThread || kind == record.IncidentRefusedThread
}

// examineDeadThread holds m if a line reports that a thread has died. One search of a log yields one incident for each
// error, up to maxMatches.
func (l *Logs) examineDeadThread(m match, line string, file *os.File) {
	if !beginsThreadReport(line) {
		return
	}
	m.Log = []string{clip(line, l.patterns)}
	l.addReport(&m, file)
	message, _ := threadError(m.Log)
	m.Kind = threadIncident(m.Log)
	if m.Kind == "" {
		return
	}
	distinct := 0
	for i, held := range l.held {
		if held.Kind != m.Kind || held.plainLog() != m.plainLog() || held.At != m.At {
			continue
		}
		other, _ := threadError(held.Log)
		if other != "" {
			distinct++
		}
		if other == message && other != "" || distinct == maxMatches {
			l.held[i].absorb(m)
			return
		}
	}
	l.held = append(l.held, m)
}

// threadReport returns the lines to record for a dead thread whose report is complete, or nil if it is no incident.
func (l *Logs) threadReport(m match) []string {
	message, at := threadError(m.Log)
	if message == "" || threadIncident(m.Log) == "" {
		return nil
	}
	end := threadReportEnd(m.Log, at)
	counter := string(m.Kind) + " in " + m.plainLog()
	if l.reports[counter]++; l.reports[counter] <= maxReports {
		return slices.Clone(m.Log[:end])
	}
	return slices.Concat(m.Log[:min(1, max(0, at-1))], m.Log[max(0, at-1):at+1])
}

// deadThreads returns a doubt for each distinct error of which a thread has died, and the excuses that covered others.
func (j judge) deadThreads() (reasons []record.Reason, excused []record.Excuse) {
	seen := map[string]bool{}
	for _, i := range j.run.Incidents {
		if !isThreadIncident(i.Kind) || len(i.Log) == 0 {
			continue
		}
		message, _ := threadError(i.Log)
		if requests.IsExpected(message, j.ExpectedErrors) || mentions(message, j.Patterns.Broken) || j.exitedAround(i) {
			continue // the last two have rulings of their own
		}
		if i.Kind == record.IncidentRefusedThread && j.explainsRefusal(i) {
			continue
		}
		if excuse, ok := j.run.Excuse(excuses.Symptom{Incident: i}); ok {
			excused = append(excused, excuse)
			continue
		}
		signature := crashlog.Identify(crashlog.Crash{Message: message}).Signature
		if seen[signature] {
			continue
		}
		seen[signature] = true
		reasons = append(reasons, record.Reason{Verdict: record.Inconclusive, Checker: checker.NameProcesses,
			Doubt: doubt.DeadThread, Details: i.Log,
			Text:   sentence(fmt.Sprintf("A thread of %s died of an uncaught error: %s", i.Node, brief(message))),
			Waiver: fmt.Sprintf("add `expected_errors = [%q]` to the system file", constantPart(message))})
	}
	return record.Limit(reasons), excused
}

// explainsRefusal reports whether a peer may have been down when a thread died of a refused connection.
func (j judge) explainsRefusal(i record.Incident) bool {
	span := excuses.Symptom{Incident: i}.Span()
	if len(i.Injecting) > 0 || !j.run.WhileServing(span) {
		return true
	}
	if strings.Contains(i.Log[0], "Task exception") { // asyncio reports a task only when it is garbage collected
		span.From = 0
	}
	return j.run.PeerMayBeDown(span)
}

// constantPart returns the longest part of an error that has no number, and so is likely to match its repetitions.
func constantPart(message string) string {
	longest := ""
	for _, part := range strings.FieldsFunc(message, func(r rune) bool {
		return r < ' ' || r > '~' || r == '`' || '0' <= r && r <= '9'
	}) {
		if part = strings.TrimSpace(part); len(part) > len(longest) {
			longest = part
		}
	}
	return longest[:min(len(longest), maxExpectedError)]
}

// maxExpectedError is the length of the text that a waiver suggests for expected_errors, at most.
const maxExpectedError = 80
