package report

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/cluster"
	"coup/history"
	"coup/internal/plaintext"
	"coup/internal/proof"
	"coup/nemesis"
)

// Load reads what a run recorded. A last line that a killed run left half written is told as damage;
// any other damage, and a file that is missing, as a problem: the other files are evidence all the
// same. An error means that dir is no run's folder, or not of a kind that this program can read.
func Load(dir string) (Info, checker.Evidence, error) {
	info, err := loadInfo(filepath.Join(dir, fileInfo))
	if err != nil {
		return Info{}, checker.Evidence{}, err
	}
	return info, loadEvidence(dir, info), nil
}

// LogReader reads what the nodes of a run logged of themselves, in a form that only their own system has.
type LogReader interface {
	// Judge judges it, given what was done to the nodes; nil where they kept no log. Members are those that must have kept
	// one. The run's clock stood at zero at clock, which may be unknown.
	Judge(dir string, clock time.Time, events []nemesis.Event, members []string,
		said []checker.Observation) (*checker.Finding, error)
	// Draw draws the time around a moment, as SVG; empty where nothing is known.
	Draw(dir string, clock time.Time, at time.Duration) string
}

// ActionLogs reads action logs. The package that can do so sets it, in its init function; nil if there is none.
var ActionLogs LogReader

// loadEvidence reads what was recorded of the run that info tells of.
func loadEvidence(dir string, info Info) checker.Evidence {
	evidence := checker.Evidence{
		Plan: info.Plan, Timeline: info.Timeline, Problems: info.Problems, Findings: info.Findings,
		Stalls: info.Stalls, Jumps: info.Jumps,
	}
	if info.Ended == nil {
		evidence.Timeline.End = 0 // killed before it had written down what it noticed
		evidence.UnderWay = UnderWay(dir)
	}
	note := func(name string, torn bool, lines int, err error) {
		switch missing := info.Lines[name] - lines; {
		case torn:
			evidence.Damage = append(evidence.Damage, fmt.Sprintf("The last line of %s is cut short.", name))
		case missing > 0 && err == nil:
			evidence.Damage = append(evidence.Damage, fmt.Sprintf("%s has lost %d of its %d lines.", name,
				missing, info.Lines[name]))
		}
		if err != nil {
			evidence.Problems = append(evidence.Problems, fmt.Sprintf("The record is damaged: %v.", err))
		}
	}
	lines, torn, err := LoadEvents(dir)
	ops, senseless := history.Ops(lines)
	note(fileHistory, torn, len(lines), errors.Join(err, inFile(senseless, filepath.Join(dir, fileHistory))))
	if len(lines) > 0 && lines[0].Untimed {
		evidence.Problems = append(evidence.Problems,
			fmt.Sprintf("The record is damaged: the events of %s have no times, and faults have.", fileHistory))
	}
	evidence.Ops = ops
	if evidence.Timeline.Load == 0 && len(ops) > 0 {
		evidence.Timeline.Load = ops[0].Invoke // killed before it was written down
	}
	events, torn, err := ReadLines[nemesis.Event](filepath.Join(dir, fileFaults))
	note(fileFaults, torn, len(events), err)
	// Faults with negative IDs hit first starts, before the cluster that the history is about.
	events = slices.DeleteFunc(events, func(e nemesis.Event) bool { return e.ID < 0 })
	if evidence.Faults, err = JoinFaults(events); err != nil {
		note(fileFaults, false, len(events), err)
	}
	evidence.Observations, torn, err = ReadLines[checker.Observation](filepath.Join(dir, fileObservations))
	note(fileObservations, torn, len(evidence.Observations), err)
	if info.Lines[fileLooks] > 0 || isThere(filepath.Join(dir, fileLooks)) {
		evidence.Looks, torn, err = ReadLines[checker.Look](filepath.Join(dir, fileLooks))
		note(fileLooks, torn, len(evidence.Looks), err)
	}
	evidence.Scope = recordedScope(info, events)
	aim(evidence.Faults, events, evidence.Observations)
	evidence.Problems = append(evidence.Problems, derive(evidence.Faults, events, info)...)
	var logging []string
	if info.Check.ActionLogs {
		logging = info.Check.Members
	}
	if ActionLogs != nil {
		evidence.Actions, err = ActionLogs.Judge(dir, info.Clock, events, logging, evidence.Observations)
		note("the nodes' action logs", false, 0, err)
	}
	if evidence.Actions == nil && info.Check.ActionLogs {
		evidence.Damage = append(evidence.Damage,
			"There is no action log, although each node was told to write one: they were not judged.")
	}
	evidence.Changed = changed(dir, info)
	return evidence
}

// LoadEvents reads the history of a run, event by event, without looking at what they say together. Whether its last
// line was cut off is told as torn.
func LoadEvents(dir string) (events []history.Event, torn bool, err error) {
	return history.ReadFile(filepath.Join(dir, fileHistory))
}

// LoadFaults reads what run.json says of a run, and what was done to its cluster. A last line that a killed run left
// half written is left out.
func LoadFaults(dir string) (Info, []nemesis.Event, error) {
	info, err := loadInfo(filepath.Join(dir, fileInfo))
	if err != nil {
		return Info{}, nil, err
	}
	events, _, err := ReadLines[nemesis.Event](filepath.Join(dir, fileFaults))
	return info, events, err
}

func loadInfo(path string) (Info, error) {
	var info Info
	text, err := plaintext.ReadFile(path)
	if _, judged := os.Stat(filepath.Join(filepath.Dir(path), fileVerdict)); err != nil && judged == nil {
		return info, fmt.Errorf("%s is a series of runs: name one of them, such as its report links to", filepath.Dir(path))
	}
	if err != nil {
		return info, fmt.Errorf("%s is not the folder of a run: %w", filepath.Dir(path), err)
	}
	if err := json.Unmarshal(text, &info); err != nil {
		return info, fmt.Errorf("%s: %w", path, err)
	}
	if info.Schema != schema {
		return info, fmt.Errorf("%s is of schema %d; this program reads schema %d", path, info.Schema, schema)
	}
	return info, nil
}

// inFile has an error of a history say in which file it is.
func inFile(err error, path string) error {
	if format, ok := errors.AsType[*history.FormatError](err); ok {
		format.Path = path
	}
	return err
}

// ReadLines reads a file of one JSON value a line. A last line without its end is left out, and told.
func ReadLines[T any](path string) (values []T, torn bool, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, false, err
	}
	defer file.Close()
	return history.DecodeLines[T](file, path)
}

// JoinFaults puts the installing and the healing of each fault together. An error means that the
// events make no sense; those that do are joined all the same. They are in the order of their beginning.
func JoinFaults(events []nemesis.Event) (faults []checker.Fault, err error) {
	at := make(map[int]int) // by ID
	for _, e := range events {
		i, known := at[e.ID]
		switch {
		case e.Phase == nemesis.Install && !known:
			at[e.ID] = len(faults)
			faults = append(faults, Installed(e))
		case e.Phase == nemesis.Heal && known && faults[i].Name == e.Fault && faults[i].Healing == checker.Unhealed:
			f := &faults[i]
			f.To, f.Joint = e.Start, (*checker.JointChanges)(e.Joint)
			f.Breach = cmp.Or(f.Breach, e.Breach)
			f.CrashHits = append(f.CrashHits, crashHits(e)...)
			f.Membership = f.Membership.Append(e.Membership)
			f.Severs = f.Severs && e.Changes == 0 && e.Reason == ""
			if e.Result == nemesis.ResultHealed {
				f.Healing, f.Cleared, f.StepError = checker.Healed, e.End, e.StepError()
			} else {
				f.Healing, f.Reason = checker.NotHealed, e.Reason
			}
		case err == nil:
			err = fmt.Errorf("the %s of fault %d, %s, fits nothing before it", e.Phase, e.ID, e.Fault)
		}
	}
	slices.SortStableFunc(faults, func(a, b checker.Fault) int { return cmp.Compare(a.Begun, b.Begun) })
	return faults, err
}

// Installed is the fault of which an event tells that it was installed, or perhaps, and that nothing more is known of
// yet.
func Installed(e nemesis.Event) checker.Fault {
	fault := nemesis.Recorded(e)
	f := checker.Fault{
		ID: e.ID, Name: e.Fault, Class: fault.Class, Targets: e.Targets, Attempt: checker.Attempt(e.Result),
		Healing: checker.Unhealed, Reason: e.Reason, Breach: e.Breach, Begun: e.Start, From: e.End, To: checker.Never,
		Cleared: checker.Never,
		Clocks:  clocks(e.Clocks), Brief: e.Brief,
	}
	for _, node := range e.Targets {
		if state := e.Processes[node].State; fault.Halts && (state == "dead" || state == "paused") {
			f.Halted = append(f.Halted, node)
			if state == "dead" {
				f.Killed = append(f.Killed, node)
			}
		}
	}
	f.Lost, f.CrashHits = lost(e.Processes), crashHits(e)
	for _, l := range e.Links {
		f.Cut = append(f.Cut, checker.Link(l))
	}
	// A fault that only one system has need not record when it changes its links.
	f.Severs = f.Class == nemesis.ClassNetwork && len(e.Links) > 0 && e.Degradation == nil && e.Kind == nil
	if f.Class != nemesis.ClassNetwork {
		f.Down = e.Targets // of the network's faults the links tell more
	}
	if e.Members != nil {
		f.Voters = []string{}
		for _, id := range e.Members.Voters {
			f.Voters = append(f.Voters, string(id))
		}
	}
	f.Membership = e.Membership
	nothing := len(f.Down)+len(f.Cut) == 0 && f.Class != nemesis.ClassMessages // which leaves all nodes and links there
	role := nemesis.RoleOf(e)
	if role.Is != "" && len(e.Led()) == 0 && e.Result != nemesis.ResultSkipped {
		f.Did = role.Did
	}
	if role.Is == nemesis.RoleLeader {
		f.Of = e.Of
	}
	f.Unclear = e.Result == nemesis.ResultIndeterminate || f.Class == nemesis.ClassOther || nothing ||
		f.Class == nemesis.ClassMembership && (f.Voters == nil || len(e.Orders) > 0 || e.Membership != nil)
	return f
}

// lost is what nodes lost with their power; empty where that is not known.
func lost(nodes map[string]cluster.ProcessState) string {
	var all *cluster.LostData
	for _, p := range nodes {
		if p.Lost != nil {
			all = cmp.Or(all, new(cluster.LostData))
			all.Add(*p.Lost)
		}
	}
	if all == nil {
		return ""
	}
	return all.String()
}

// clocks are how clocks were set wrong, in terms of the checkers.
func clocks(set map[string]cluster.ClockFaults) (all []checker.Clock) {
	for _, node := range slices.Sorted(maps.Keys(set)) {
		f := set[node]
		all = append(all, checker.Clock{Node: node, Rate: cmp.Or(f.Rate, 1), Jump: f.Jump.Abs() + f.Strobe})
	}
	return all
}

// derive has each fault be what its evidence shows, whatever the record says: one that nothing proves was perhaps not
// in force, or not healed. Where the evidence says the opposite of the record, that is a problem, as a sentence.
func derive(faults []checker.Fault, events []nemesis.Event, info Info) (problems []string) {
	for _, d := range proof.Examine(events, proof.Run{Members: info.Check.Members, Simulated: info.Environment == "sim" &&
		info.Check.Troubled}) {
		i := slices.IndexFunc(faults, func(f checker.Fault) bool { return f.ID == d.ID })
		if i < 0 {
			continue // JoinFaults tells
		}
		f, said := &faults[i], "injected"
		if d.Phase == nemesis.Heal {
			said = "healed"
		}
		why := fmt.Sprintf("%s has no proof that it was %s: %s", fileFaults, said, d.Text)
		if !d.Missing {
			why = fmt.Sprintf("%s contradicts itself: %s", fileFaults, d.Text)
			problems = append(problems, fmt.Sprintf("%s contradicts itself on %s, said to be %s at %s: %s.",
				fileFaults, f.Title(), said, inSeconds(cmp.Or(f.Begun, f.From)), d.Text))
		}
		switch {
		case d.Phase == nemesis.Install && f.Attempt == checker.Installed:
			f.Attempt, f.Reason = checker.Indeterminate, why
		case d.Phase == nemesis.Heal && f.Healing == checker.Healed:
			f.Healing, f.Reason, f.Cleared = checker.NotHealed, why, checker.Never
		}
	}
	return problems
}
