// Package exits decides what it means when a node exits or logs a crash: a bug in the system, an effect of a fault, or
// a problem of the machine or the setup.
//
// [Rules.Incident] and [Logs] turn exits and log lines into incidents, which carry no verdict. [Rules.Judge] is a pure
// function of those incidents, the faults and the timeline. It takes its excuses from package excuses.
package exits

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/excuses"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
	"coup/systems"
)

// Rules hold what the judge needs to know about a system. A run stores them.
type Rules struct {
	Patterns Patterns `json:"patterns"`
	// Leadership is the time after which leaders are configured to exit; 0 if they are not.
	Leadership time.Duration `json:"leadership_ns,omitempty"`
	// MaxClockOffset is the error of its clock beyond which a node may stop on purpose; 0 if none is declared.
	MaxClockOffset time.Duration `json:"max_clock_offset_ns,omitempty"`
	// NoClockGuard means that the nodes are known never to stop because of their clock.
	NoClockGuard bool          `json:"no_clock_guard,omitempty"`
	Start        time.Duration `json:"start_ns,omitempty"` // how long a node may take to start; 0 if undeclared
	Past         Past          `json:"past,omitzero"`
	// ExpectedErrors holds parts of the errors of which a thread may die.
	ExpectedErrors []string `json:"expected_errors,omitempty"`
	// QuorumLossExit is cluster.Traits.QuorumLossExit. Members are the nodes that make up a quorum.
	QuorumLossExit string   `json:"quorum_loss_exit,omitempty"`
	Members        []string `json:"members,omitempty"`
	// ParentRestartTime is how long the run waited for a parent to restart its server.
	ParentRestartTime time.Duration `json:"parent_restart_ns,omitempty"`
	// UnseenSenders means that coup cannot see which process has sent a signal, as in containers.
	UnseenSenders bool `json:"unseen_senders,omitempty"`
}

// Patterns is the stored form of systems.ExitPatterns.
type Patterns struct {
	Broken    []string `json:"broken"`
	Crashed   []string `json:"crashed"`
	Refused   []string `json:"refused"`
	Begins    string   `json:"begins,omitempty"`
	ReignOver string   `json:"planned_status,omitempty"`
}

// A Judgment is what the incidents of a run mean.
type Judgment struct {
	Reasons []record.Reason // one with the verdict Pass is only a remark
	Excuses []record.Excuse // those that were applied
}

// Judge judges the exits, log lines and failed first starts in a record, which may be that of a run in progress.
func (r Rules) Judge(e record.Evidence) Judgment {
	j := r.newJudge(e)
	exits := j.exits(func(record.Incident) bool { return true })
	var result Judgment
	lossy := map[string]bool{}
	for _, i := range e.Incidents {
		switch i.Kind {
		case record.IncidentNotFormed:
			result.Reasons = append(result.Reasons, j.notFormed(i, exits))
		case record.IncidentUnreadableLog:
			if !lossy[i.Node] {
				lossy[i.Node] = true
				result.Reasons = append(result.Reasons, r.lostLog(i))
			}
		}
	}
	var rulings []ruling
	for _, x := range exits {
		if !x.reported {
			rulings = append(rulings, x.ruling)
		}
	}
	rulings = append(rulings, j.logLines(exits)...)
	threads, excused := j.deadThreads()
	result.Excuses = append(result.Excuses, excused...)
	for _, found := range rulings {
		if found.excused() {
			result.Excuses = append(result.Excuses, found.excuse)
		}
	}
	result.Reasons = slices.Concat(result.Reasons, distinct(rulings), threads)
	return result
}

// lostLog judges a missing part of a log. Only the log can show a `broken` message, so that prevents a pass.
func (r Rules) lostLog(i record.Incident) record.Reason {
	why := strings.TrimPrefix(cmp.Or(i.Log...), cluster.UnreadableLog)
	text := sentence(fmt.Sprintf("A part of the log of %s may be missing: %s", i.Node, why))
	if len(nemesis.Without(r.Patterns.Broken, systems.CommonExitPatterns().Broken...)) == 0 {
		return record.Reason{Verdict: record.Pass, Checker: checker.NameProcesses,
			Text: text + " A crash from which the node recovered by itself may have been missed."}
	}
	return record.Reason{Verdict: record.Inconclusive, Checker: checker.NameProcesses, Doubt: doubt.LostLog,
		Text: text + " A `broken` message may have been missed."}
}

// Apply adds the judgment of a record to its findings and its scope, from which the verdict takes them.
func (r Rules) Apply(e *record.Evidence) {
	judgment := r.Judge(*e)
	e.Findings = slices.Concat(e.Findings, judgment.Reasons)
	record.AddExcuses(&e.Scope, judgment.Excuses...)
}

type judge struct {
	Rules
	run *excuses.Timeline
}

func (r Rules) newJudge(e record.Evidence) judge {
	if !e.Complete() {
		e.Faults = slices.Concat(e.Faults, unrecordedFaults(e))
	}
	return judge{r, excuses.Build(e, excuses.Limits{Start: r.Start, Leadership: r.Leadership,
		ClockOffset: r.MaxClockOffset, Continued: len(r.Past.Served) > 0, Members: r.Members})}
}

// unrecordedFaults returns stand-ins for the faults whose injection outlasted the record. Each is assumed to have hit
// the node of an incident.
func unrecordedFaults(e record.Evidence) (faults []record.Fault) {
	for _, i := range e.Incidents {
		for _, f := range record.ActiveDuring(e.Faults, record.Span{From: i.At, To: i.At}) {
			// A script records its actions when it ends, and gives this permit only for a failed call.
			if fault, _ := catalogue.Find(f.Name); player.RecordsActions(fault) && !f.Custom && f.Healing == record.Unhealed &&
				i.Exit != nil && i.Exit.Permit == cluster.AnyExit {
				f.Targets, f.Effect.Files, f.Begun, f.Cleared = []string{i.Node}, faultspec.FilesFailedCall, f.From+1, i.At+1
				faults = append(faults, f)
			}
		}
		for _, pending := range i.Injecting {
			if slices.ContainsFunc(e.Faults, func(f record.Fault) bool { return f.ID == pending.ID }) {
				continue
			}
			f := record.Fault{ID: pending.ID, Name: pending.Fault, Class: pending.Class, Custom: pending.Custom,
				Effect: pending.Effect, Targets: []string{i.Node}, Attempt: record.Indeterminate, Begun: i.At - 1,
				From: i.At + 1, To: i.At + 1, Cleared: i.At + 1}
			if f.Class == nemesis.ClassClock {
				f.Clocks = []record.Clock{{Node: i.Node, Jump: record.Never}}
			}
			faults = append(faults, f)
		}
	}
	return faults
}

// A ruling is the judgment of one incident.
type ruling struct {
	reason record.Reason // has no verdict if there is nothing to report
	excuse record.Excuse
	node   string
	key    string // is the same for repetitions of one crash or message
	gist   string // likewise, but it does not depend on the verdict
	count  int
}

func (r ruling) excused() bool { return r.excuse.Rule != "" }

// distinct returns a reason for each distinct violation of a node, and the most severe of its other reasons, because
// the violations may be known failures. A node with neither gets a remark for each rule that excused it.
func distinct(rulings []ruling) []record.Reason {
	violated, proven := map[string]bool{}, map[[2]string]bool{}
	for _, r := range rulings {
		if r.reason.Verdict == record.Violation {
			violated[r.node], proven[[2]string{r.node, r.gist}] = true, true
		}
	}
	rulings = slices.DeleteFunc(rulings, func(r ruling) bool {
		v := r.reason.Verdict
		return v == "" || v != record.Violation && proven[[2]string{r.node, r.gist}] ||
			violated[r.node] && (v == record.Pass || r.reason.Doubt == doubt.EndedEarly)
	})
	worst := map[string]record.Verdict{}
	for _, r := range rulings {
		v, known := worst[r.node]
		if r.reason.Verdict != record.Violation && (!known || record.Compare(r.reason.Verdict, v) < 0) {
			worst[r.node] = r.reason.Verdict
		}
	}
	var kept []ruling
	index := map[[2]string]int{}
	for _, r := range rulings {
		if r.reason.Verdict != record.Violation {
			r.key = r.excuse.Rule + r.reason.Doubt // an accepted doubt must not stand for another
		}
		switch i, repeated := index[[2]string{r.node, r.key}]; {
		case r.reason.Verdict != worst[r.node] && r.reason.Verdict != record.Violation:
		case repeated:
			kept[i].count += r.count
		default:
			index[[2]string{r.node, r.key}], kept = len(kept), append(kept, r)
		}
	}
	var violations, others []record.Reason
	for _, r := range kept {
		if r.count > 1 && r.reason.Anomaly != nil {
			r.reason.Text = fmt.Sprintf("%s It had %d such incidents.", sentence(r.reason.Text), r.count)
		}
		if r.reason.Verdict == record.Violation {
			violations = append(violations, r.reason)
		} else {
			others = append(others, r.reason)
		}
	}
	reasons := append(record.Limit(violations), others...)
	for i := range reasons {
		reasons[i].Checker = checker.NameProcesses
	}
	return reasons
}

// An assessment is a verdict with its grounds.
type assessment struct {
	verdict record.Verdict
	doubt   string // the rule that makes it inconclusive
	why     string // sentences, each after a space
}

func violation(why string) assessment   { return assessment{verdict: record.Violation, why: why} }
func doubted(id, why string) assessment { return assessment{record.Inconclusive, id, why} }

// accuse returns a reason about a node's process.
func accuse(found assessment, a record.Anomaly, text string, log []string) record.Reason {
	if a.Since, a.At = max(a.Since, 0), max(a.At, 0); found.why != "" {
		text = sentence(text) + found.why
	}
	reason := a.Reason(found.verdict, "%s", text)
	reason.Checker, reason.Details, reason.Doubt = checker.NameProcesses, log, found.doubt
	if found.verdict != record.Violation {
		reason.At = 0
	}
	return reason
}

func remark(format string, arguments ...any) record.Reason {
	return record.Reason{Verdict: record.Pass, Text: fmt.Sprintf(format, arguments...)}
}
