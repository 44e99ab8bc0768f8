package runner

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"

	"coup/checker"
	"coup/cluster"
	"coup/systems"
)

// A nodeLog is one log file of a node.
type nodeLog struct{ node, path string }

// nodeLogs returns the logs in a run directory.
func nodeLogs(dir string) (logs []nodeLog) {
	paths, _ := filepath.Glob(filepath.Join(dir, "nodes", "*", "*.log"))
	for _, path := range paths {
		logs = append(logs, nodeLog{filepath.Base(filepath.Dir(path)), path})
	}
	return logs
}

// diskFault returns a fault that has damaged a node's disk or refused its writes, or "" if there is none.
func (l lives) diskFault(node string) string { return cmp.Or(l.damaged[node], l.refused[node]) }

// markLogs records the current length of the logs of all nodes that have had no diskFault. It must be called only while
// no fault is being injected, because a fault is recorded after it has taken effect.
func (l lives) markLogs(dir string) {
	for _, log := range nodeLogs(dir) {
		if info, err := os.Stat(log.path); err == nil && l.diskFault(log.node) == "" {
			l.undamagedLog[log.path] = info.Size()
		}
	}
}

// markReported excludes the current content of all logs from judgeLogs.
func (l lives) markReported(dir string) {
	for _, log := range nodeLogs(dir) {
		if info, err := os.Stat(log.path); err == nil {
			l.reportedLog[log.path] = info.Size()
		}
	}
}

// unreportedCrash is like hiddenCrash for the part of a log that lies between markReported and the offset end.
func (l lives) unreportedCrash(log nodeLog, end int64, signs systems.ExitPatterns) (told string, account []string) {
	file, err := os.Open(log.path)
	if err != nil {
		return "", nil
	}
	defer file.Close()
	start := l.reportedLog[log.path]
	return hiddenCrash(io.NewSectionReader(file, start, max(0, end-start)), signs)
}

// judgeLogs searches the logs of nodes that were not seen to exit for crashes and for reports of corrupt state. It
// skips systems with failpoints, whose nodes crash on request (raftnode also exits on every crash).
func judgeLogs(dir string, system systems.System, died []ending, l lives) (found []checker.Reason) {
	if system == nil || system.Traits().Failpoints { // simulated nodes have no logs
		return nil
	}
	for _, log := range nodeLogs(dir) {
		if slices.ContainsFunc(died, func(e ending) bool { return e.Node == log.node }) {
			continue
		}
		if reason, ok := log.judge(systems.ExitPatternsOf(system), l); ok {
			found = append(found, reason)
		}
	}
	return found
}

// judge returns the finding for a log, if it has one. A node may crash after a diskFault, so only an earlier crash
// counts against it.
func (log nodeLog) judge(signs systems.ExitPatterns, l lives) (reason checker.Reason, ok bool) {
	file, err := os.Open(log.path)
	if err != nil {
		return reason, false
	}
	defer file.Close()
	reason = checker.Reason{Verdict: checker.Pass, Checker: NameProcesses}
	if begins, _ := bufio.NewReader(file).Peek(len(cluster.UnreadableLog)); string(begins) == cluster.UnreadableLog {
		reason.Text = fmt.Sprintf(
			"The log of %s cannot be read, so a crash from which it recovered by itself may have been missed.", log.node)
		return reason, true
	}
	told, account := l.unreportedCrash(log, math.MaxInt64, signs)
	if told == "" {
		return reason, false
	}
	reason.Details = account
	if fault := l.diskFault(log.node); fault != "" {
		if early, _ := l.unreportedCrash(log, l.undamagedLog[log.path], signs); early != told {
			reason.Text = fmt.Sprintf("The log of %s reports a failure that was not counted, because %s may explain it: %s",
				log.node, fault, brief(told))
			return reason, true
		}
	}
	// The run ends at the first node that fails to start, often before the exits of the others are noticed.
	if exit := (ending{Death: cluster.Death{Log: account}}); len(l.answered[log.node]) == 0 && !exit.defective(signs) {
		reason.Verdict = checker.Harness
		reason.Text = fmt.Sprintf("%s failed before it served a request: %s", log.node, brief(told))
		return reason, true
	}
	did := "crashed, and started again by itself"
	if mentions(told, signs.Broken) {
		did = "detected that its state was corrupt and kept running"
	}
	reason.Verdict, reason.Text = checker.Violation, fmt.Sprintf("%s %s: %s", log.node, did, brief(told))
	return reason, true
}
