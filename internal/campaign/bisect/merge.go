package bisect

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"coup/nemesis"
	"coup/nemesis/player"
	"coup/nemesis/script"
	"coup/nemesis/strategy"
)

// maxRecovery is the time without faults that a run has after each playing of a script anyway.
const maxRecovery = 3 * time.Second

// merges returns the candidates that play all faults of c as one script.
func (s *Search) merges(c Candidate) (all []Candidate) {
	if s.CanPlay == nil || len(c.Faults) == 0 || c.isScript() {
		return nil
	}
	for variant := range maxVariants {
		merged, ok := merge(c.Faults, variant)
		if !ok || !s.CanPlay(merged) {
			continue
		}
		next := s.playing(c, merged)
		if !slices.ContainsFunc(all, func(other Candidate) bool { return other.key() == next.key() }) {
			all = append(all, next)
		}
	}
	return all
}

// formerMerges returns the scripts for the faults that the best candidate has simplified, unless that is a script. A
// simpler fault may fail too seldom for its own script to be confirmed, which would leave no regression test.
func (s *Search) formerMerges() (all []Candidate) {
	best := s.best.Smallest
	for _, c := range slices.Backward(s.former) {
		if !best.isScript() && c.Size() == best.Size() && c.PowerLoss == best.PowerLoss {
			c.simplified = best.simplified
			all = append(all, s.merges(c)...)
		}
	}
	return slices.DeleteFunc(all, func(c Candidate) bool { return !s.better(c, best) })
}

// playing returns the candidate that replaces the faults of c with a script. That is healed as soon as it ends, as in
// all but the first playing of its file, so it must keep the waits that the failure needs.
func (s *Search) playing(c Candidate, merged script.Script) Candidate {
	origin := c.Faults[0]
	if suspect := s.firstSuspect(c); len(suspect) > 0 {
		origin = suspect[0].Faults[0]
	}
	next := c
	next.Faults = []nemesis.Planned{{ID: origin.ID, Seed: origin.Seed, Like: origin.Like, Fault: player.ScriptFault,
		At: origin.At, HealAt: origin.At + merged.Length(), Script: merged.String(), Brief: true}}
	next.merged = nil
	for _, p := range c.Faults {
		next.merged = append(next.merged, p.ID)
	}
	next.padding = next.Size() - c.Size()
	next.simplified++
	return next
}

// merge returns one script for a list of faults. ok is false if steps cannot express one of them.
func merge(faults []nemesis.Planned, variant int) (merged script.Script, ok bool) {
	var m merger
	for i, p := range faults {
		if i > 0 {
			m.separate(faults[i-1], p)
		}
		if changesLoad(p) {
			m.add(script.Step{Form: script.SetLoad, Load: p.Load})
		}
		steps := p.Steps().Steps
		if p.Script == "" {
			steps = stepsFor(p, variant)
		}
		if len(steps) == 0 {
			return merged, false
		}
		m.addFault(steps, p.Script == "" && i > 0 && p.Follows == faults[i-1].ID)
	}
	if linger := stateOf(faults[len(faults)-1]).Linger; linger > maxRecovery {
		m.undo()
		m.wait(linger)
	}
	// Parsing enforces the limits of a script. Removing nothing drops the names that no step uses.
	merged, err := script.Parse(m.script.Without(0, 0).String())
	return merged, err == nil
}

func changesLoad(p nemesis.Planned) bool { return p.Load != "" && p.Load != string(strategy.Steady) }

func stateOf(p nemesis.Planned) nemesis.State { return *cmp.Or(p.State, new(nemesis.State)) }

// A merger appends the steps of faults to a script.
type merger struct {
	script script.Script
	open   int    // the index of the first step that may not have been undone
	victim string // the name of the only node that the latest fault has hit first; may be empty
}

func (m *merger) add(steps ...script.Step) { m.script.Steps = append(m.script.Steps, steps...) }

func (m *merger) wait(d time.Duration) {
	if d = rounded(d); d > 0 {
		m.add(script.Step{Form: script.Wait, Time: d})
	}
}

// rounded keeps about two digits of a time.
func rounded(d time.Duration) time.Duration {
	if d < time.Second {
		return d.Round(10 * time.Millisecond)
	}
	return d.Round(100 * time.Millisecond)
}

// addFault appends the steps of one fault, with names and times that fit the steps before. sameNode means that the
// fault hits the node that the previous one did, unless it selects a role.
func (m *merger) addFault(steps []script.Step, sameNode bool) {
	names := map[string]string{}
	rename := func(s script.Selector) (renamed script.Selector) {
		for _, term := range s {
			renamed = append(renamed, cmp.Or(names[term], term))
		}
		return renamed
	}
	isFirst := len(m.script.Steps) == 0
	for i, step := range steps {
		step.Nodes = rename(step.Nodes)
		step.Others = rename(step.Others)
		step.Except = rename(step.Except)
		if i == 0 && sameNode && m.victim != "" && step.Name == anyVictim {
			step.Nodes = script.Selector{m.victim}
		}
		if step.Form == script.Remove && step.Name == "" { // undo must be able to refer to the node
			step.Name = m.freeName("removed")
		} else if step.Name != "" {
			names[step.Name] = m.freeName(step.Name)
			step.Name = names[step.Name]
		}
		if i == 0 {
			m.victim = step.Name
		}
		if step.Form == script.At && !isFirst { // its time counts from the start of its own script
			m.wait(step.Time - script.Script{Steps: steps[:i]}.Length())
		} else {
			m.add(step)
		}
	}
}

// freeName returns a name that no step has given yet.
func (m *merger) freeName(wanted string) string {
	const maxStem = 28 // leaves room for a number
	name := wanted
	for n := 2; slices.ContainsFunc(m.script.Steps, func(s script.Step) bool { return s.Name == name }); n++ {
		name = fmt.Sprintf("%.*s-%d", maxStem, wanted, n)
	}
	return name
}

// separate appends what the schedule did between two faults.
func (m *merger) separate(previous, next nemesis.Planned) {
	state := stateOf(next)
	switch {
	case next.At < previous.HealAt: // they overlap
	case next.Follows == previous.ID && !state.Served:
		m.undo()
		m.wait(state.Delay)
	default:
		m.undo()
		m.add(script.Step{Form: script.AwaitCatchUp, Nodes: allNodes})
	}
}

var allNodes = script.Selector{script.All}

// undoing lists the steps whose change lasts, the steps that can end it, and the one that ends all such changes.
var undoing = []struct {
	changes, ends []script.Form
	undo          script.Step
}{
	{script.Partitions, []script.Form{script.Heal, script.HealAll}, script.Step{Form: script.HealAll}},
	{[]script.Form{script.Pause}, []script.Form{script.Resume}, script.Step{Form: script.Resume, Nodes: allNodes}},
	{script.Exits, []script.Form{script.Start}, script.Step{Form: script.Start, Nodes: allNodes}},
	{script.Breakages, []script.Form{script.Repair}, script.Step{Form: script.Repair, Nodes: allNodes}},
	{[]script.Form{script.Hold, script.LoseResponses}, []script.Form{script.Release}, script.Step{Form: script.Release}},
	{[]script.Form{script.Expel}, []script.Form{script.Readmit}, script.Step{Form: script.Readmit}},
	{script.Repetitions, []script.Form{script.StopMaintenance}, script.Step{Form: script.StopMaintenance}},
	{[]script.Form{script.Remove}, []script.Form{script.Add}, script.Step{Form: script.Add}},
	{[]script.Form{script.StopClients}, []script.Form{script.StartClients}, script.Step{Form: script.StartClients}},
	{[]script.Form{script.SetLoad}, nil, script.Step{Form: script.SetLoad, Load: string(strategy.Steady)}},
}

// undo appends the steps that heal what the earlier ones have left in place, as the end of a script does.
func (m *merger) undo() {
	steps := slices.Clone(m.script.Steps[m.open:])
	for _, kind := range undoing {
		var active []script.Step
		for _, step := range steps {
			if slices.Contains(kind.changes, step.Form) {
				active = append(active, step)
			} else if slices.Contains(kind.ends, step.Form) {
				active = slices.DeleteFunc(active, func(change script.Step) bool { return ends(step, change) })
			}
		}
		if len(active) == 0 {
			continue
		}
		undo := kind.undo
		if undo.Form == script.Add {
			undo.Nodes = script.Selector{active[len(active)-1].Name}
		}
		m.add(undo)
	}
	m.open = len(m.script.Steps)
}

// ends reports whether a step certainly ends a change of its kind.
func ends(step, change script.Step) bool {
	return len(step.Nodes) == 0 || slices.Contains(step.Nodes, script.All) || slices.Contains(step.Nodes, change.Name) ||
		slices.Equal(step.Nodes, change.Nodes)
}
