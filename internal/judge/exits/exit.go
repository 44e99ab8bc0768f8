package exits

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"coup/checker/doubt"
	"coup/checker/excuses"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/nodelog"
	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/systems"
)

// MaxStarts is the number of consecutive exits before serving after which a node is considered unable to start.
const MaxStarts = 3

// quorumLossLines is the number of last log lines among which a node must report the loss of its quorum.
const quorumLossLines = 10

// cleanExit is the status of a successful exit.
const cleanExit = "exit status 0"

// An exit is an exit of a node, with its circumstances and its judgment.
type exit struct {
	excuses.Symptom
	diagnosis
	ruling
	served   bool         // this or an earlier process of the node had served
	under    string       // the fault that was active or had targeted this process; empty if none
	skew     record.Fault // the clock fault that may explain it
	reported bool         // the reason for a failed first start describes it
	// starts counts the node's consecutive exits before it responded, and failingSince is the time of the first. Exits
	// under a fault are not counted, because the fault may have kept the node from reaching its peers.
	starts       int
	failingSince time.Duration
}

// exits judges the selected exits, in the order of the record.
func (j judge) exits(selected func(record.Incident) bool) (all []*exit) {
	counted := map[string][]*exit{} // by node
	for _, i := range j.run.Incidents {
		if i.Kind != record.IncidentExit || i.Exit == nil || !selected(i) {
			continue
		}
		e := j.examine(i, counted[i.Node])
		j.rule(e)
		if all = append(all, e); !e.excused() || e.excuse.Rule == excuses.ParentRestart {
			counted[i.Node] = append(counted[i.Node], e)
		}
	}
	return all
}

// examine derives the circumstances of an exit from the record. earlier holds previous exits of the node.
func (j judge) examine(i record.Incident, earlier []*exit) *exit {
	e := &exit{Symptom: excuses.Symptom{Incident: i}, failingSince: i.At}
	began, inherited := cmp.Or(i.Since, -1), slices.Contains(j.Past.Served, i.Node)
	if len(earlier) > 0 {
		began = cmp.Or(i.Since, earlier[len(earlier)-1].At)
	}
	e.Answered = i.Exit.Responded > max(began, 0) || inherited && began < 0 && len(earlier) == 0
	e.served = inherited || i.Exit.Responded != 0 || i.Exit.Starts > 0
	e.Back = j.run.RespondedAt(i.Node, i.At) != record.Never

	patterns := j.Patterns.once(e.served)
	if i.Exit.Status == cleanExit && i.Exit.RestartedBy == cluster.RestartedByParent { // a traceback is then the parent's
		patterns.Crashed = nemesis.Without(patterns.Crashed, systems.Traceback)
	}
	e.diagnosis = diagnose(*i.Exit, i.Log, patterns)
	e.Crashed, e.Killed, e.Announced = e.crashed, killed(*i.Exit), announced(*i.Exit, i.Log, patterns)
	e.Requested = cluster.IsRequestedExit(i.Exit.Status) && !e.Killed
	e.Fatal = e.crashed && (e.defective || e.runtimeError() || isUnmistakable(e.cited))
	e.BlamesClock, e.Unsound = e.blamesClock(), e.unsound()
	e.Crashed = e.Crashed || e.Unsound // a segmentation fault is no orderly exit, even after a denied resource
	e.GuardsClock = !j.NoClockGuard && !e.Killed && !i.Exit.StopRequested && !i.Exit.Planned && e.deliberate()
	e.BlamesQuorum = j.QuorumLossExit != "" &&
		find(i.Log[max(0, len(i.Log)-quorumLossLines):], []string{j.QuorumLossExit}) != ""
	e.under = j.faultDuring(e, began)

	disturbed := j.run.Timeline.Load
	for _, f := range j.run.Faults {
		if excuses.FollowsSkew(e.Symptom, f) {
			e.skew = f
		}
		for _, at := range []time.Duration{f.From, f.Cleared} {
			if at <= i.At && f.Attempt != record.Skipped {
				disturbed = max(disturbed, at)
			}
		}
	}
	for _, other := range earlier {
		if other.At > disturbed && !j.beforeLoad(other.At) {
			e.Earlier++
		}
	}
	if n := len(earlier) - 1; n >= 0 && !earlier[n].Answered {
		// A fault that hits a node which already fails to start in this way is not the cause.
		unchanged := !e.Answered && i.Exit.Responded < earlier[n].At &&
			number.ReplaceAllString(e.summary(), "") == number.ReplaceAllString(earlier[n].summary(), "")
		if e.starts = earlier[n].starts; e.Earlier > 0 || unchanged {
			e.failingSince = earlier[n].failingSince
		}
	}
	if !e.Answered && e.under == "" {
		e.starts++
	}
	return e
}

func (j judge) beforeLoad(at time.Duration) bool {
	return j.run.Timeline.Load == 0 || at < j.run.Timeline.Load
}

// faultDuring returns a fault that may have provoked an exit, or "". A node must start after a fault has killed it, and
// all nodes must start once modified files are being restored.
func (j judge) faultDuring(e *exit, began time.Duration) string {
	// Its parent may have stopped it, and a later fault may have prevented the restart.
	awaited := e.Requested && e.Exit.RestartedBy == ""
	for _, pending := range e.Injecting {
		if pending.Class != nemesis.ClassProcess || awaited {
			return pending.Fault
		}
	}
	for _, f := range slices.Backward(j.run.Faults) {
		target := slices.Contains(f.Targets, e.Node)
		switch {
		case f.Attempt == record.Skipped:
		case f.Begun > e.At:
			if awaited && f.Begun < e.At+j.ParentRestartTime {
				return f.Name
			}
		case target && f.Begun > began && f.From <= e.At:
			return f.Name
		case f.Class == nemesis.ClassProcess && (target || e.At < f.From):
		case f.Effect.Files == faultspec.FilesModified && e.At >= f.To:
		case blocksHealing(e, f):
		case e.At <= f.Cleared:
			return f.Name
		}
	}
	return ""
}

// blocksHealing reports whether a member failed to start after coup had begun to undo a membership change, and never
// succeeded. The exit then explains that failure, and not the other way around.
func blocksHealing(e *exit, f record.Fault) bool {
	if f.Healing != record.NotHealed || f.Abandoned || f.Membership == nil || e.Answered || e.At < f.To {
		return false
	}
	for _, r := range slices.Backward(f.Membership.Requests) {
		if r.Listed != nil {
			return r.Listed.Contains(e.Node) // a removed node may refuse to start
		}
	}
	return false
}

// rule sets the ruling of an exit.
func (j judge) rule(e *exit) {
	e.ruling = ruling{node: e.Node, key: e.identity(), count: 1}
	e.ruling.gist = e.key
	if excuse, ok := j.run.Excuse(e.Symptom); ok {
		e.excuse, e.reason = excuse, j.excusedExit(e, excuse)
		return
	}
	anomaly := record.Anomaly{Kind: record.AnomalyExit, Nodes: []string{e.Node}, Since: e.failingSince,
		At: e.failingSince, Crash: &e.said}
	if e.Exit.Planned && !e.crashed {
		anomaly.Kind, anomaly.Crash = record.AnomalyEarlyExit, nil
		e.reason = accuse(violation(""), anomaly,
			e.Node+" exited as if it had reached its leadership limit, but it had not.", e.excerpt)
		return
	}
	found := j.assess(e)
	if found.verdict == record.Violation && !e.crashed && !e.Answered {
		anomaly.Kind = record.AnomalyCannotRestart
	}
	if e.skew.Name != "" {
		found = j.underSkew(e, found)
	}
	if d := j.damage(e.Node, e.Span()); found.verdict != record.Violation && d.undeclared() {
		found.why += d.advice()
	}
	if found.verdict == record.Violation && e.signature == "" { // this is too slow for the many exits that are excused
		e.diagnosis = e.identifiedBy(e.Log)
		e.key = e.identity()
	}
	e.reason = accuse(found, anomaly, e.describe(), e.excerpt)
	if e.served && !j.restartedBefore(e) {
		hintAtStart(&e.reason, e)
	}
	hintAtRename(&e.reason, e)
}

// describe describes an exit without judging it.
func (e *exit) describe() string {
	text := fmt.Sprintf("%s exited unexpectedly (%s): %s", e.Node, e.Exit.Status, e.summary())
	if e.Killed && !e.crashed {
		text = fmt.Sprintf("%s was killed from outside coup (%s): %s", e.Node, e.Exit.Status,
			cmp.Or(e.Exit.KilledBy, e.summary()))
	}
	if by := e.Exit.RestartedBy; by != "" && by != cluster.RestartedByCoup {
		return fmt.Sprintf("%s It was restarted by %s.", sentence(text), by)
	}
	return sentence(text)
}

// excusedExit returns the remark about an excused exit that a user may not expect. An excuse for an orderly exit does
// not cover a runtime error shortly before it, which may be its real cause.
func (j judge) excusedExit(e *exit, excuse record.Excuse) record.Reason {
	if slices.Contains([]string{excuses.UncleanStop, excuses.ParentRestart, excuses.DeclaredExit, excuses.QuorumLossExit},
		excuse.Rule) {
		log := e.Log[max(0, len(e.Log)-maxExcerptLines):]
		if line := brief(lastRuntimeError(log, j.Patterns)); line != "" {
			anomaly := record.Anomaly{Kind: record.AnomalyExit, Nodes: []string{e.Node}, Since: e.At, At: e.At,
				Crash: &record.Crash{Status: e.Exit.Status, Line: line}}
			return accuse(doubted(doubt.ErrorBeforeExit, ""), anomaly, fmt.Sprintf(
				"%s exited (%s) after a runtime error that may be the cause: %s", e.Node, e.Exit.Status, line), log)
		}
	}
	switch excuse.Rule {
	case excuses.UncleanStop:
		return remark("%s was asked to stop, but did not exit cleanly: %s.", e.Node, e.Exit.Status)
	case excuses.ParentRestart:
		return remark("The server on %s exited (%s) and was restarted by its own parent process, which may have "+
			"requested the exit.", e.Node, e.Exit.Status)
	case excuses.ClockGuard:
		return remark("%s stopped, as the system may: %s had changed its clock by more than %v.", e.Node, excuse.Fault,
			j.MaxClockOffset)
	}
	return record.Reason{}
}

// assess judges an exit that has no excuse. That is never a pass.
func (j judge) assess(e *exit) assessment {
	if why := j.afterRefusedWrites(e.Symptom); why != "" {
		return doubted(doubt.RefusedWrites, why)
	}
	requested := e.Requested && e.Exit.RestartedBy == cluster.RestartedByParent
	switch damage := j.damage(e.Node, e.Span()); {
	case e.crashed && !e.broken && e.Exit.Permit == cluster.AnyExit && e.under != "",
		e.Exit.Permit == cluster.AnyExit && damage.undeclared():
		return doubted(doubt.PermittedExit, fmt.Sprintf(" %s allowed it to exit with an error, for example to refuse a "+
			"downgrade, but it crashed.", cmp.Or(e.under, damage.Fault)))
	case e.crashed && (e.defective && !j.lacksArgument(e.Incident) || e.Back || e.served || !j.beforeLoad(e.At)):
		// An exception at the first start is a setup error, such as a missing module, and says nothing about the system.
		return violation("")
	case excuses.FailedProbe(e.Incident):
		return doubted(doubt.FailedProbe, " It had failed a probe, and no fault explains that.")
	case e.Back && requested:
		return doubted(doubt.ParentRestarts, " No fault explains so many restarts.")
	case !e.Back && !e.served && j.isSpare(e.Node):
		return doubted(doubt.SpareExit, " It was to join the cluster, and never served: check membership.join, and its "+
			"log in nodes/"+e.Node+" of the run directory.")
	case !e.Back && !e.served:
		return assessment{verdict: record.Harness,
			why: " It never served a request: see its log in nodes/" + e.Node + " of the run directory." + hintAtJoin(e)}
	case (e.Killed || e.denied) && e.Back:
		return doubted(doubt.MachineResources, " It served again later.")
	case e.Killed || e.denied && e.Answered: // at a start, its own files may be in the way
		return assessment{verdict: record.Harness}
	case e.Answered && e.under == "" && !requested: // the parent's new server may still be starting
		return violation(" It had been serving, and no fault was active.")
	case e.Back && e.Answered && e.under != "" && j.run.MayLackQuorum(e.Incident):
		return doubted(doubt.ServedAgain, fmt.Sprintf(" This happened during %s, and it served requests again later.%s",
			e.under, hintAtQuorumLoss(e.Log)))
	case e.Back && e.under != "":
		return doubted(doubt.ServedAgain, fmt.Sprintf(" This happened during %s, and it served requests again later.", e.under))
	case e.Back:
		return doubted(doubt.ServedAgain, " It was restarted once more and then served requests.")
	case damage.Fault != "":
		return doubted(doubt.DamagedFiles, fmt.Sprintf(" %s may have damaged its files earlier.", damage.Fault))
	case e.starts >= MaxStarts:
		return violation(fmt.Sprintf(" It cannot restart with its own data: %d consecutive starts failed.", e.starts))
	}
	return doubted(doubt.EndedEarly, " The run ended before it served again.")
}

// isSpare reports whether a node is none of the initial ones.
func (r Rules) isSpare(node string) bool {
	number, err := strconv.Atoi(strings.TrimPrefix(node, "n")) // a service has another name
	return err == nil && len(r.Members) > 0 && number > len(r.Members)
}

// underSkew revises the assessment of an exit during a clock fault.
func (j judge) underSkew(e *exit, found assessment) assessment {
	changed := fmt.Sprintf(" %s had changed its clock.", e.skew.Name)
	switch {
	case !e.GuardsClock || j.run.ClockOffset(e.skew, e.Node) <= j.MaxClockOffset:
		found.why += changed
		return found
	case j.MaxClockOffset > 0:
		return doubted(doubt.WrongClock, changed+" It may stop then, but its last message does not mention the clock.")
	}
	return doubted(doubt.WrongClock, changed+" If nodes stop on purpose when their clock is wrong, declare the limit: set "+
		"max_clock_offset in the system file, or Server.MaxClockOffset.")
}

// lacksArgument reports whether a node failed as programs in Go and Rust do if their command line is too short: before
// any request or fault, the main thread indexed past the end of a list.
func (j judge) lacksArgument(i record.Incident) bool {
	return j.beforeLoad(i.At) && len(j.run.Faults)+len(j.run.FirstStart) == 0 &&
		find(i.Log, []string{"index out of range", "index out of bounds"}) != "" &&
		find(i.Log, []string{"goroutine 1 [running]", "thread 'main'"}) != ""
}

// varying matches the parts of a log line that differ between exits or nodes, and those that TOML would need escaped.
var varying = regexp.MustCompile(`\w*\d\w*|["\\]|[^ -~]`)

// hintAtQuorumLoss returns the sentence that declares an exit, from the longest constant part of the last log line.
func hintAtQuorumLoss(log []string) string {
	const hint = " If nodes exit on purpose when they lose the quorum, "
	message := ""
	for _, part := range varying.Split(nodelog.WithoutColors(complaint(log)), -1) {
		if part = strings.Trim(part, " .,:;=[](){}"); len(part) > len(message) {
			message = part
		}
	}
	if message == "" {
		return hint + "make them log the reason, and declare it as quorum_loss_exit in the system file."
	}
	return hint + fmt.Sprintf("add this line to the system file: quorum_loss_exit = %q", message)
}
