package exits

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/doubt"
	"coup/checker/excuses"
	"coup/checker/record"
)

// logLines judges the matching log lines that are not part of an exit.
func (j judge) logLines(exits []*exit) (rulings []ruling) {
	lines := slices.DeleteFunc(slices.Clone(j.run.Incidents), func(i record.Incident) bool {
		return i.Kind != record.IncidentLogged || len(i.Log) == 0
	})
	lines = withoutParentSignals(lines)
	for _, e := range exits {
		lines = e.withoutOwn(lines, j.Patterns)
	}
	var each []ruling
	for _, i := range lines {
		each = append(each, j.logLine(i))
	}
	for n, i := range lines {
		repeated := false
		for other := 0; other < len(lines) && !repeated; other++ {
			repeated = each[other].reason.Verdict == each[n].reason.Verdict && repeatsCrash(i, lines[other], j.Patterns)
		}
		if !repeated {
			rulings = append(rulings, each[n])
		}
	}
	for _, e := range exits {
		rulings = append(rulings, j.laterCrash(e, lines)...)
	}
	return rulings
}

// reportTime is how long a process takes to write the several messages about one crash.
const reportTime = 2 * time.Second

// withoutOwn removes the lines that the judgment of an exit accounts for. An exit never hides a line that is more
// severe than itself, or one that the process wrote at another time.
func (e *exit) withoutOwn(lines []record.Incident, patterns Patterns) []record.Incident {
	near := func(i record.Incident, at time.Duration) bool {
		return i.Since-reportTime <= at && at <= i.At+reportTime
	}
	lines = slices.DeleteFunc(lines, func(i record.Incident) bool {
		// A signal handler may need long to print a stack trace.
		own := near(i, e.At) || e.reason.Verdict == record.Violation && slices.Contains(e.Log, i.Log[0])
		return i.Node == e.Node && own && e.diedOf(i.Log[0]) && !mentions(i.Log[0], patterns.Broken)
	})
	if e.excused() && e.excuse.Rule != excuses.ClockGuard && !e.Announced {
		return lines
	}
	reported := e.At // a process may linger after its report
	for _, i := range lines {
		if !e.excused() && i.Node == e.Node && sameLine(i.Log[0], e.cited) && i.At >= e.Since && i.Since <= e.At {
			reported = min(i.At, e.At)
		}
	}
	return slices.DeleteFunc(lines, func(i record.Incident) bool {
		switch line := i.Log[0]; {
		case i.Node != e.Node:
			return false
		case (shellNotice.MatchString(line) || isAbortReport(line) && near(i, e.At)) && (e.crashed || e.denied):
			return near(i, e.At)
		case !near(i, reported):
			return false
		case e.Announced:
			return strings.Contains(line, e.Exit.Permit)
		case e.reason.Verdict == record.Violation && (e.broken || !mentions(line, patterns.Broken)):
			return slices.ContainsFunc(e.Log, func(own string) bool { return sameLine(line, own) })
		default:
			return sameLine(line, e.cited)
		}
	})
}

func sameLine(a, b string) bool { return strings.TrimSpace(a) == strings.TrimSpace(b) }

// logLine judges a crash after which the node was not seen to exit, or a report that its state is corrupt.
func (j judge) logLine(i record.Incident) ruling {
	served := j.everServed(i.Node) || len(j.run.FirstStart) > 0
	d := diagnoseReport(i.Log, j.Patterns.once(served))
	found, symptom := ruling{node: i.Node, key: d.identity(), count: 1 + i.Repeats}, excuses.Symptom{Incident: i}
	if !d.crashed && (!served || j.beforeLoad(i.At) && refusal(i.Log[:reportEnd(i.Log, 0)], leakable) == "") {
		return found // the setup was not complete yet
	}
	if i.NoDeath && !j.exitedAround(i) {
		found.reason = remark("The log of %s mentions a crash signal, but the kernel saw no process fail: %s", i.Node,
			i.Log[0])
		return found
	}
	var probe string
	if served && !d.broken {
		probe = j.probeSignal(i)
	}
	if probe == "SIGILL" {
		found.reason = remark("A process of %s died of SIGILL before its server listened, as a probe of the CPU does.%s",
			i.Node, j.nameProcess(i))
		return found
	}
	symptom.Unsound = d.unsound()
	if excuse, ok := j.run.Excuse(symptom); ok {
		found.excuse, found.reason = excuse, remark("The log of %s reports a failure that was not counted, because %s "+
			"may explain it: %s", i.Node, excuse.Fault, d.summary())
		return found
	}
	anomaly := record.Anomaly{Kind: record.AnomalyLoggedCrash, Nodes: []string{i.Node}, Since: i.Since, At: i.At,
		Crash: &d.said}
	did := "crashed, and started again by itself"
	if d.broken {
		anomaly.Kind, did = record.AnomalyCorruptState, "detected that its state was corrupt and kept running"
	} else if d.said.Status != "" {
		did = fmt.Sprintf("had a process that crashed (%s)", d.said.Status)
	}
	assessed, text := violation(""), fmt.Sprintf("%s %s: %s", i.Node, did, d.summary())
	switch damage := j.damage(i.Node, symptom.Span()); {
	case j.afterRefusedWrites(symptom) != "":
		assessed = doubted(doubt.RefusedWrites, j.afterRefusedWrites(symptom))
	case probe != "":
		assessed = doubted(doubt.StartProbe, " The server was not listening yet. If the start script provokes this on "+
			"purpose, handle the signal there, or run that step before the test.")
	case d.denied:
		assessed = doubted(doubt.MachineResources, " It leaks that resource, or the machine lacks it.")
	case isAbort(d.said.Status) && !j.NoClockGuard && j.beyondClockLimit(i):
		assessed = doubted(doubt.WrongClock, " Its clock was beyond the declared limit, so it may have stopped on purpose.")
	case served && !d.broken && j.mayBeParentsAbort(i):
		assessed = doubted(doubt.UnseenSender, " It gave no reason, and its parent may have sent that signal. Run with "+
			"--env netns, where coup sees the sender, or make the parent stop its children with SIGKILL.")
	case damage.undeclared():
		assessed = doubted(doubt.DamagedFiles, damage.advice())
	case damage.exposed:
		assessed = doubted(doubt.DamagedFiles, fmt.Sprintf(" %s may have damaged its files earlier.", damage.Fault))
	case !served && (!d.defective || j.lacksArgument(i)):
		// The run ends at the first node that fails to start, before other exits are noticed.
		assessed.verdict, text = record.Harness, fmt.Sprintf("%s failed before it served a request: %s", i.Node, d.summary())
	}
	found.reason, found.gist = accuse(assessed, anomaly, text, i.Log), found.key
	if name := j.nameProcess(i); name != "" {
		found.reason.Text = sentence(found.reason.Text) + name
	}
	return found
}

// exitedAround reports whether the node's server exited at about the time of a line.
func (j judge) exitedAround(line record.Incident) bool {
	return slices.ContainsFunc(j.run.Incidents, func(i record.Incident) bool {
		return i.Kind == record.IncidentExit && coincide(line, record.Incident{Node: i.Node, Since: i.At, At: i.At})
	})
}

// beyondClockLimit reports whether a node was allowed to stop because of its clock when it logged a line.
func (j judge) beyondClockLimit(i record.Incident) bool {
	return slices.ContainsFunc(j.run.Excuses(excuses.StayUp, i.Node, record.Span{From: i.Since, To: i.At}),
		func(x record.Excuse) bool { return x.Rule == excuses.ClockGuard })
}

// laterCrash judges the crash that ended a process after it had reported corrupt state, since the exit's own ruling
// cites only that report. An exit or abort without a message belongs to the report, unless the node went on serving.
// lines have their own rulings.
func (j judge) laterCrash(e *exit, lines []record.Incident) []ruling {
	if !e.broken || e.reported || e.reason.Verdict != record.Violation {
		return nil
	}
	rest := e.Log
	for at, line := range e.Log {
		if mentions(line, j.Patterns.Broken) {
			rest = e.Log[reportEnd(e.Log, at):]
		}
	}
	crash := *e
	crash.diagnosis = diagnose(*e.Exit, rest, j.Patterns.once(e.served))
	silent := crash.cited == "" || shellNotice.MatchString(crash.cited)
	belongs := (!crash.crashed || silent && isAbort(e.Exit.Status)) && !j.outlivedReports(e)
	if belongs || slices.ContainsFunc(lines, func(i record.Incident) bool {
		return i.Node == e.Node && sameLine(i.Log[0], crash.cited)
	}) {
		return nil
	}
	anomaly := record.Anomaly{Kind: record.AnomalyExit, Nodes: []string{e.Node}, Since: e.At, At: e.At, Crash: &crash.said}
	return []ruling{{node: e.Node, key: crash.identity(), count: 1,
		reason: accuse(violation(""), anomaly, crash.describe(), crash.excerpt)}}
}

// outlivedReports reports whether a process still served well after its last report of corrupt state, and then exited
// by itself.
func (j judge) outlivedReports(e *exit) bool {
	var last time.Duration
	for _, i := range j.run.Incidents {
		if i.Kind == record.IncidentLogged && i.Node == e.Node && i.Since <= e.At && len(i.Log) > 0 &&
			mentions(i.Log[0], j.Patterns.Broken) {
			last = max(last, i.At)
		}
	}
	return last > 0 && !e.Exit.StopRequested && !killed(*e.Exit) && e.Exit.Responded > last+reportTime
}
