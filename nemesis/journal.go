package nemesis

import (
	"context"
	"slices"
	"sync"
	"time"

	"coup/cluster"
)

// A Journal records each kill, stop, pause and partition of one fault, with its own times and proof. It travels in the
// context, and the primitives write to it, so no fault can omit one. It is safe for concurrent use.
//
// It sends no request of its own. The end of a kill or a pause follows from the states that the fault looks at anyway.
type Journal struct {
	now func() time.Duration // the run's clock

	mu      sync.Mutex
	entries []*JournalEntry
}

// A JournalEntry is one action in a Journal. All methods accept nil, which a context without a journal yields.
type JournalEntry struct {
	journal *Journal
	action  ScriptAction
	state   string        // in which it leaves its node; empty for a partition
	held    time.Duration // when that node was last seen in that state
}

// An ActionKind says which single fault has the evidence of an action.
type ActionKind struct{ fault, name, state string }

// The kinds of actions in a journal.
var (
	KillAction  = ActionKind{fault: "kill-node", state: "dead"}
	StopAction  = ActionKind{fault: "rolling-restart", name: Terminate, state: "dead"}
	PauseAction = ActionKind{fault: "pause", state: "paused"}
	// DismissAction ends a node that is no longer a member, so it has no healing.
	DismissAction = ActionKind{fault: "rolling-restart", name: Dismiss}
	cutAction     = ActionKind{fault: "split"}
)

// NewJournal returns an empty journal whose times come from the run's clock.
func NewJournal(now func() time.Duration) *Journal { return &Journal{now: now} }

type journalKey struct{}

// Attach returns a context whose actions go to j, which may be nil.
func (j *Journal) Attach(ctx context.Context) context.Context {
	return context.WithValue(ctx, journalKey{}, j)
}

func journalOf(ctx context.Context) *Journal {
	j, _ := ctx.Value(journalKey{}).(*Journal)
	return j
}

// BeginAction records that an action is about to hit some nodes. It counts only once [JournalEntry.Prove] is called.
func BeginAction(ctx context.Context, kind ActionKind, targets ...string) *JournalEntry {
	j := journalOf(ctx)
	if j == nil {
		return nil
	}
	e := &JournalEntry{journal: j, state: kind.state, action: ScriptAction{Name: kind.name,
		Install: Event{Fault: kind.fault, Phase: Install, Start: j.now(), Outcome: Outcome{Targets: targets}},
		Heal:    Event{Fault: kind.fault, Phase: Heal}}}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.entries = append(j.entries, e)
	return e
}

// Prove records the evidence that the action has taken effect, or the error that it met.
func (e *JournalEntry) Prove(evidence Outcome, err error) {
	if e == nil {
		return
	}
	e.journal.mu.Lock()
	defer e.journal.mu.Unlock()
	install := &e.action.Install
	evidence.Result = ResultInstalled
	evidence.Targets = install.Targets
	install.Outcome = evidence.Unless(err)
	install.End = e.journal.now()
	e.held = install.End
	if e.action.Name == Dismiss {
		e.end(install.End, Outcome{})
	}
}

// ProveState is like Prove for an action on one node, given the states of several.
func (e *JournalEntry) ProveState(states map[string]cluster.ProcessState, err error) {
	if e == nil {
		return
	}
	var evidence Outcome
	node := e.action.Install.Targets[0]
	if state, seen := states[node]; seen {
		evidence.Processes = map[string]cluster.ProcessState{node: state}
	}
	e.Prove(evidence, err)
}

// Undone records that an action is over. begun is the result of [JournalEntry.Now] before it was undone.
func (e *JournalEntry) Undone(begun time.Duration, evidence Outcome) {
	if e == nil {
		return
	}
	e.journal.mu.Lock()
	defer e.journal.mu.Unlock()
	e.end(begun, evidence)
}

// Now returns the time on the journal's clock.
func (e *JournalEntry) Now() time.Duration {
	if e == nil {
		return 0
	}
	return e.journal.now()
}

func (e *JournalEntry) end(begun time.Duration, evidence Outcome) {
	evidence.Result = ResultHealed
	heal := &e.action.Heal
	heal.Start, heal.End, heal.Outcome = begun, e.journal.now(), evidence
}

func (e *JournalEntry) isOver() bool { return e.action.Heal.Result == ResultHealed }

// observing returns a function that takes in the state of a node's process, which the caller is about to request.
func (j *Journal) observing(node string) func(cluster.ProcessState) {
	if j == nil {
		return func(cluster.ProcessState) {}
	}
	asked := j.now()
	return func(seen cluster.ProcessState) {
		j.mu.Lock()
		defer j.mu.Unlock()
		for _, e := range j.entries {
			install := e.action.Install
			switch {
			case e.state == "" || install.Result == "" || e.isOver() || install.Targets[0] != node || asked < install.End:
			case seen.State == e.state:
				e.held = max(e.held, asked)
			case seen.State == "running":
				e.end(e.held, Outcome{Processes: map[string]cluster.ProcessState{node: seen}})
			}
		}
	}
}

// Rest returns the actions that the events of their fault do not describe. heal is zero if the fault was skipped. j may
// be nil.
func (j *Journal) Rest(install, heal Event) (rest []ScriptAction) {
	if j == nil {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	steps := heal.AllActions()
	for i, e := range j.entries {
		a := e.action
		isStep := slices.ContainsFunc(steps, func(step ScriptAction) bool { return e.isPartOf(step.Install) })
		testsQuorum := install.Isolation.has(a.Install) || heal.Isolation.has(a.Install)
		if a.Install.Result != "" && !isStep && !testsQuorum && !j.isWhole(i, install, heal) {
			rest = append(rest, a)
		}
	}
	return rest
}

// isPartOf reports whether a step of a script has made the action, and so has recorded it.
func (e *JournalEntry) isPartOf(step Event) bool {
	own := e.action.Install
	return e.state != "" && slices.Contains(step.Targets, own.Targets[0]) && step.Start <= own.Start && own.End <= step.End
}

// has reports whether the action that an event injects is a partition that began within the period.
func (p Period) has(e Event) bool { return len(e.Links) > 0 && p.From <= e.Start && e.Start < p.To }

// isWhole reports whether an entry is what its fault consists of: it was the last of the injection to hit a target, and
// lasted until the healing.
func (j *Journal) isWhole(index int, install, heal Event) bool {
	e := j.entries[index]
	own := e.action.Install
	if heal.Phase != Heal || own.Start > install.End || e.isOver() && e.action.Heal.End < heal.Start {
		return false
	}
	if e.state == "" {
		return len(own.Links) > 0 && slices.Equal(own.Links, install.Links)
	}
	repeated := slices.ContainsFunc(j.entries[index+1:], func(later *JournalEntry) bool {
		other := later.action.Install
		return later.state != "" && other.Result != "" && other.Targets[0] == own.Targets[0] && other.End < install.End
	})
	return !repeated && slices.Contains(install.Targets, own.Targets[0])
}
