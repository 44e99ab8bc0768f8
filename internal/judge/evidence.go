package judge

import (
	"context"
	"fmt"
	"slices"
	"time"

	"coup/checker/record"
	"coup/checker/startup"
	"coup/internal/results/rundir"
	"coup/nemesis"
)

// An ActionLogCheck checks the action logs of a run's nodes, whose format is specific to the system under test. It
// returns nil if there are no logs. members lists the nodes that must have written one. clock is the wall-clock time at
// which the run's clock was zero, and may be unknown. A further call for the same run reads only the new actions.
type ActionLogCheck func(dir string, clock time.Time, events []nemesis.Event, members []string,
	observations []record.Observation) (*record.Finding, error)

// ActionLogs returns the check for one run, or nil. The implementing package, if there is one, replaces it in its init
// function.
var ActionLogs = func() ActionLogCheck { return nil }

func skipActionLogs(string, time.Time, []nemesis.Event, []string, []record.Observation) (*record.Finding, error) {
	return nil, nil
}

// Load reads the run in dir, and returns the input of its checkers. Its errors are those of rundir.Read.
func Load(dir string) (rundir.Info, record.Evidence, error) {
	r, err := rundir.Read(dir)
	if err != nil {
		return rundir.Info{}, record.Evidence{}, err
	}
	judgeImages(context.Background(), &r)
	return r.Info, evidenceOf(r, nil), nil
}

// LoadEvents is like [Load], but reads only as much as rundir.ReadEvents. The evidence says what happened, and must not
// be checked.
func LoadEvents(dir string, period *record.Span) (rundir.Info, record.Evidence, error) {
	r, err := rundir.ReadEvents(dir, period)
	if err != nil {
		return rundir.Info{}, record.Evidence{}, err
	}
	return r.Info, evidenceOf(r, skipActionLogs), nil
}

// evidenceOf judges the setup, the proofs of the faults and the incidents of a record. actions may be nil.
func evidenceOf(r rundir.Record, actions ActionLogCheck) record.Evidence {
	info := r.Info
	e := record.Evidence{
		Plan: info.Plan, Timeline: info.Timeline, Stalls: info.Stalls, Jumps: info.Jumps, Endpoints: info.Endpoints,
		Ops: r.Ops, Observations: r.Observations, Looks: r.Looks, Incidents: slices.Clone(r.Incidents),
		Problems: slices.Clone(info.Problems), Findings: slices.Clone(info.Findings), Damage: slices.Clone(r.Damage),
		Changed: r.Changed, UnderWay: r.UnderWay, Scope: recordedScope(info, r.Faults), Starved: info.Starved,
	}
	if info.SetupError != nil {
		e.Findings = append(e.Findings,
			startup.Judge(*info.SetupError, func(node string) []string { return rundir.LastLogLines(r.Dir, node) }))
	}
	if info.Ended == nil {
		e.Timeline.End = 0 // killed before it recorded its own findings
	}
	if e.Timeline.Load == 0 && len(e.Ops) > 0 {
		e.Timeline.Load = e.Ops[0].Invoke // killed before it recorded the phase
	}
	addCorruption(&e, r.Corruption...)
	first := slices.DeleteFunc(slices.Clone(r.Faults), func(e nemesis.Event) bool { return !e.FirstStart })
	events := slices.DeleteFunc(slices.Clone(r.Faults), func(e nemesis.Event) bool { return e.FirstStart })
	var firstErr, err error
	e.FirstStart, firstErr = JoinFaults(first)
	e.Faults, err = JoinFaults(events)
	addCorruption(&e, firstErr, err)
	aim(e.Faults, events, e.Observations)
	e.Problems = append(e.Problems, derive(e.Faults, events, info)...)
	e.Findings = append(e.Findings, refusedFaults(e, events, info.Check)...)
	e.Findings = append(e.Findings, hungShutdowns(e, events, info.Check)...)
	e.Findings = append(e.Findings, membershipDoubts(e, events)...)
	checkActionLogs(&e, r, events, actions)
	info.Check.Processes.Apply(&e)
	doubtStarvedStarts(&e)
	return e
}

// addCorruption reports each error that is not nil as a harness error.
func addCorruption(e *record.Evidence, errs ...error) {
	for _, err := range errs {
		if err != nil {
			e.Problems = append(e.Problems, fmt.Sprintf("The record is damaged: %v.", err))
		}
	}
}

func checkActionLogs(e *record.Evidence, r rundir.Record, events []nemesis.Event, check ActionLogCheck) {
	var logging []string
	if r.Info.Check.ActionLogs {
		logging = r.Info.Check.Members
	}
	if check == nil {
		check = ActionLogs()
	}
	if check != nil {
		var err error
		e.Actions, err = check(r.Dir, r.Info.Clock, events, logging, e.Observations)
		addCorruption(e, err)
	}
	if e.Actions == nil && r.Info.Check.ActionLogs {
		e.Damage = append(e.Damage,
			"The action logs were not checked: every node was configured to write one, but none exists.")
	}
}
