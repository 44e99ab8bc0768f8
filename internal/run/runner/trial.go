package runner

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/internal/judge"
	"coup/nemesis"
	"coup/workload"
)

// A Trial is a simulated run that writes no files. Its records are checked in memory, on the calling goroutine. Many
// trials may run concurrently, each in its own Simulation.
type Trial struct {
	Options Options // need not pass Validate: a short trial may omit fault types
	Faults  []nemesis.Fault
	World   Simulation
	// Check limits the checkers' search and sets the coverage requirements. Workers is always 1.
	Check checker.Options
	// Capabilities are those of the simulated clients.
	Capabilities workload.Capabilities
}

// Play executes the run. Canceling ctx stops the workload. The evidence is always complete.
func (t Trial) Play(ctx context.Context) record.Evidence {
	records := memoryRecorders.Get().(*memoryRecorder)
	defer records.reuse()
	l := newLoop(t.World, t.Options, subject{nodes: names(t.World.Cluster()), capabilities: t.Capabilities},
		t.Options.scriptsOn(t.World.Cluster(), t.Faults, nil), records, nil)
	l.stop = ctx
	evidence := record.Evidence{Plan: t.Options.Spec(t.Faults).Requirements()}
	for _, fault := range t.Faults {
		if err := fault.Check(t.World.Cluster()); err != nil {
			evidence.Problems = append(evidence.Problems, fmt.Sprintf("%s cannot be used on this cluster: %v.", fault.Name, err))
			return evidence
		}
	}
	l.run()
	evidence.Timeline, evidence.Observations, evidence.Incidents = l.timeline, records.observations, records.incidents
	evidence.Problems, evidence.Findings = l.problems, l.found()
	var err error
	if evidence.Ops, err = history.Ops(records.events); err != nil {
		evidence.Problems = append(evidence.Problems, fmt.Sprintf("The history is malformed: %v.", err))
	}
	if evidence.Faults, err = judge.JoinFaults(records.faults); err != nil {
		evidence.Problems = append(evidence.Problems, fmt.Sprintf("The fault log is malformed: %v.", err))
	}
	return evidence
}

// Judge runs all checkers on the evidence of Play. It does not test the checkers themselves: call
// checker.Canary once for any number of trials.
func (t Trial) Judge(ctx context.Context, evidence record.Evidence) checker.Report {
	options := t.Check
	options.Workers, options.AutoCompacts = 1, t.Capabilities.AutoCompacts
	options.AllowNoFaults = options.AllowNoFaults || len(t.Faults) == 0
	options.Troubled, options.Simulated = len(t.Options.Trouble) > 0, true
	options.Consistency = t.Options.Consistency
	options.Members, options.Model = members(t.Options), t.Options.Model()
	options.SelfContained = t.World == nil || len(cluster.TraitsOf(t.World.Cluster()).Services) == 0
	return checker.Judge(ctx, evidence, options)
}

// A memoryRecorder is a recorder that keeps its records in memory.
type memoryRecorder struct {
	events       []history.Event
	faults       []nemesis.Event
	observations []record.Observation
	looks        []record.Look
	incidents    []record.Incident
}

// memoryRecorders pools the tapes, because they are large and a sweep needs thousands.
var memoryRecorders = sync.Pool{New: func() any { return new(memoryRecorder) }}

// reuse returns the tape to the pool. Only the events slice is reused, since nothing else refers to it.
func (t *memoryRecorder) reuse() {
	clear(t.events)
	*t = memoryRecorder{events: t.events[:0]}
	memoryRecorders.Put(t)
}

// History implements recorder.
func (t *memoryRecorder) History(e *history.Event) error {
	e.Index = int64(len(t.events))
	if len(t.events) == cap(t.events) { // append grows a large slice by only a quarter, and so copies it too often
		t.events = slices.Grow(t.events, len(t.events))
	}
	t.events = append(t.events, *e)
	return nil
}

// Fault implements recorder.
func (t *memoryRecorder) Fault(e nemesis.Event) error {
	t.faults = append(t.faults, e)
	return nil
}

// Observation implements recorder.
func (t *memoryRecorder) Observation(o record.Observation) error {
	t.observations = append(t.observations, o)
	return nil
}

// Look implements recorder.
func (t *memoryRecorder) Look(look record.Look) error {
	t.looks = append(t.looks, look)
	return nil
}

// Incident implements recorder.
func (t *memoryRecorder) Incident(incident record.Incident) error {
	t.incidents = append(t.incidents, incident)
	return nil
}

// Timeline implements recorder.
func (t *memoryRecorder) Timeline(record.Timeline) error { return nil }
