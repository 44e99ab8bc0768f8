package exits

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"coup/checker"
	"coup/cluster"
	"coup/systems"
)

// A nodeLog is one log file of a node.
type nodeLog struct{ node, path string }

// nodeLogs returns the logs in a run directory, except those of sidecars.
func nodeLogs(dir string) (logs []nodeLog) {
	paths, _ := filepath.Glob(filepath.Join(dir, "nodes", "*", "*.log"))
	for _, path := range paths {
		if !strings.HasSuffix(path, cluster.SidecarLogSuffix) {
			logs = append(logs, nodeLog{filepath.Base(filepath.Dir(path)), path})
		}
	}
	return logs
}

// diskFault returns a fault that has damaged a node's disk or refused its writes, or "" if there is none from which the
// node has yet to recover.
func (l Lives) diskFault(node string) string {
	return cmp.Or(l.suspectDisk(node), l.refused[node].fault)
}

// A logPart is a range of the bytes of a log.
type logPart struct {
	from, to int64
	ended    bool // a diskFault has followed it
}

// MarkLogs records which parts of the logs were written without a diskFault. It must be called before each injection,
// because a fault is recorded after it has taken effect.
func (l Lives) MarkLogs(dir string) {
	for _, log := range nodeLogs(dir) {
		if info, err := os.Stat(log.path); err == nil {
			l.faultlessLog[log.path] = l.faultlessParts(log, info.Size())
		}
	}
}

// faultlessParts returns the parts of a log of the given size that were written without a diskFault.
func (l Lives) faultlessParts(log nodeLog, size int64) []logPart {
	parts := slices.Clone(l.faultlessLog[log.path])
	if parts == nil {
		parts = []logPart{{}}
	}
	switch last := &parts[len(parts)-1]; {
	case l.diskFault(log.node) != "":
		last.ended = true
	case last.ended: // the node has recovered at some time since the last mark
		parts = append(parts, logPart{from: size, to: size})
	default:
		last.to = size
	}
	return parts
}

// faultlessCrash is like unreportedCrash for all parts of a log that were written without a diskFault.
func (l Lives) faultlessCrash(log nodeLog, patterns systems.ExitPatterns) (message string, report []string) {
	for _, part := range l.faultlessParts(log, math.MaxInt64) {
		if message, report = l.unreportedCrash(log, part, patterns); message != "" {
			break
		}
	}
	return message, report
}

// MarkReported excludes the current content of all logs from LogFindings.
func (l Lives) MarkReported(dir string) {
	for _, log := range nodeLogs(dir) {
		if info, err := os.Stat(log.path); err == nil {
			l.reportedLog[log.path] = info.Size()
		}
	}
}

var wholeLog = logPart{to: math.MaxInt64}

// unreportedCrash is like findCrash for a part of a log, without what MarkReported has excluded.
func (l Lives) unreportedCrash(log nodeLog, part logPart, patterns systems.ExitPatterns) (message string,
	report []string) {
	file, err := os.Open(log.path)
	if err != nil {
		return "", nil
	}
	defer file.Close()
	start := max(part.from, l.reportedLog[log.path])
	return findCrash(io.NewSectionReader(file, start, max(0, part.to-start)), patterns)
}

// LogFindings searches the logs of nodes that were not seen to exit for crashes and for reports of corrupt state.
// dir is the run directory.
func (r Rules) LogFindings(dir string, died []Exit, l Lives) (found []checker.Reason) {
	for _, log := range nodeLogs(dir) {
		if slices.ContainsFunc(died, func(e Exit) bool { return e.Node == log.node }) {
			continue
		}
		if reason, ok := log.classify(r.Patterns, l); ok {
			found = append(found, reason)
		}
	}
	return found
}

// classify returns the finding for a log, if it has one. A node may crash after a diskFault, so a crash counts
// against it only before that, or after it has recovered.
func (log nodeLog) classify(patterns systems.ExitPatterns, l Lives) (reason checker.Reason, ok bool) {
	file, err := os.Open(log.path)
	if err != nil {
		return reason, false
	}
	defer file.Close()
	reason = checker.Reason{Verdict: checker.Pass, Checker: checker.NameProcesses}
	if begins, _ := bufio.NewReader(file).Peek(len(cluster.UnreadableLog)); string(begins) == cluster.UnreadableLog {
		reason.Text = fmt.Sprintf(
			"The log of %s cannot be read, so a crash from which it recovered by itself may have been missed.", log.node)
		return reason, true
	}
	excused, report := l.unreportedCrash(log, wholeLog, patterns)
	if excused == "" {
		return reason, false
	}
	reason.Details = report
	message, report := l.faultlessCrash(log, patterns)
	if message == "" {
		reason.Text = fmt.Sprintf("The log of %s reports a failure that was not counted, because %s may explain it: %s",
			log.node, cmp.Or(l.diskFault(log.node), "a disk fault"), Brief(excused))
		return reason, true
	}
	reason.Details = report
	// The run ends at the first node that fails to start, often before the exits of the others are noticed.
	if exit := (Exit{Death: cluster.Death{Log: report}}); len(l.answered[log.node]) == 0 && !exit.defective(patterns) {
		reason.Verdict = checker.Harness
		reason.Text = fmt.Sprintf("%s failed before it served a request: %s", log.node, Brief(message))
		return reason, true
	}
	did := "crashed, and started again by itself"
	if mentions(message, patterns.Broken) {
		did = "detected that its state was corrupt and kept running"
	}
	reason.Verdict, reason.Text = checker.Violation, fmt.Sprintf("%s %s: %s", log.node, did, Brief(message))
	return reason, true
}

// Describe explains an exit in one line. If the node crashed, it also returns the log lines that show the crash. dir is
// the run directory.
func (r Rules) Describe(d cluster.Death, dir string, l Lives) (why string, crash []string) {
	log := sinceLastStart(d.Log, r.Patterns)
	line, verdict, _ := cause(d.Exit, log, r.Patterns)
	if verdict == checker.Violation {
		return d.Exit + "; " + line, excerpt(log, r.Patterns, false)
	}
	for _, whole := range nodeLogs(dir) { // d.Log may hold only the end of a long stack trace
		if message, report := l.unreportedCrash(whole, wholeLog, r.Patterns); whole.node == d.Node && message != "" {
			return d.Exit + "; " + Brief(message), report
		}
	}
	return d.Exit + "; " + line, nil
}
