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

// diskFault returns a fault that has damaged a node's disk or refused its writes, or "" if there is none.
func (l Lives) diskFault(node string) string { return cmp.Or(l.damaged[node], l.refused[node]) }

// MarkLogs records the current length of the logs of all nodes that have had no diskFault. It must be called only while
// no fault is being injected, because a fault is recorded after it has taken effect.
func (l Lives) MarkLogs(dir string) {
	for _, log := range nodeLogs(dir) {
		if info, err := os.Stat(log.path); err == nil && l.diskFault(log.node) == "" {
			l.undamagedLog[log.path] = info.Size()
		}
	}
}

// MarkReported excludes the current content of all logs from LogFindings.
func (l Lives) MarkReported(dir string) {
	for _, log := range nodeLogs(dir) {
		if info, err := os.Stat(log.path); err == nil {
			l.reportedLog[log.path] = info.Size()
		}
	}
}

// unreportedCrash is like findCrash for the part of a log that lies between MarkReported and the offset end.
func (l Lives) unreportedCrash(log nodeLog, end int64, patterns systems.ExitPatterns) (message string,
	report []string) {
	file, err := os.Open(log.path)
	if err != nil {
		return "", nil
	}
	defer file.Close()
	start := l.reportedLog[log.path]
	return findCrash(io.NewSectionReader(file, start, max(0, end-start)), patterns)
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

// classify returns the finding for a log, if it has one. A node may crash after a diskFault, so only an earlier crash
// counts against it.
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
	message, report := l.unreportedCrash(log, math.MaxInt64, patterns)
	if message == "" {
		return reason, false
	}
	reason.Details = report
	if fault := l.diskFault(log.node); fault != "" {
		if early, _ := l.unreportedCrash(log, l.undamagedLog[log.path], patterns); early != message {
			reason.Text = fmt.Sprintf("The log of %s reports a failure that was not counted, because %s may explain it: %s",
				log.node, fault, Brief(message))
			return reason, true
		}
	}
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
		if message, report := l.unreportedCrash(whole, math.MaxInt64, r.Patterns); whole.node == d.Node && message != "" {
			return d.Exit + "; " + Brief(message), report
		}
	}
	return d.Exit + "; " + line, nil
}
