// Package proof verifies that faults were really injected and healed, using the evidence that a run recorded: probe
// datagrams, process states, node reports, membership configurations and file changes.
//
// It does not trust a recorded result such as "installed". It also shares no checking code with the faults, which
// evaluated the same evidence during the run, so it is an independent check.
package proof

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
)

// A Discrepancy is a claim about a fault that the evidence does not support.
type Discrepancy struct {
	ID    int
	Phase nemesis.Phase // whether the claim is about installing or healing
	// Missing means that there is no evidence for the claim. Otherwise the evidence contradicts it.
	Missing bool
	Text    string
}

// Run holds the facts about a run that Examine needs in addition to the fault events.
type Run struct {
	Members []string // the members when no fault is active; empty if unknown
	// Simulated relaxes two checks. Background faults may destroy a simulated node permanently, so its restart needs no
	// proof. A simulation also adds nodes of its own, on which a fault has no effect. A fault that targets only those
	// is skipped.
	Simulated bool
}

// Examine checks every fault that is recorded as installed or healed against its evidence. The events must be in
// recorded order.
func Examine(events []nemesis.Event, run Run) (discrepancies []Discrepancy) {
	past := history{run: run, installed: map[int]nemesis.Event{}, pids: map[string][]int{},
		pidsAt: map[int]map[string][]int{}, left: departures(events, run)}
	for _, e := range events {
		v := verifier{Event: e, history: &past}
		switch {
		case run.Simulated && len(e.Targets) > 0 && !slices.ContainsFunc(e.Targets,
			func(id string) bool { return slices.Contains(run.Members, id) }):
		case e.Phase == nemesis.Install && e.Result == nemesis.ResultInstalled:
			v.install()
		case e.Phase == nemesis.Heal && e.Result == nemesis.ResultHealed:
			v.heal()
		}
		if e.End < e.Start {
			v.contradict("it ended at %s, before it began at %s", at(e.End), at(e.Start))
		}
		discrepancies = append(discrepancies, v.discrepancies...)
		past.add(e)
	}
	return append(discrepancies, past.overlaps(events)...)
}

// history is the state accumulated from earlier events.
type history struct {
	run       Run
	installed map[int]nemesis.Event    // by ID
	pids      map[string][]int         // each node's PIDs, oldest first
	pidsAt    map[int]map[string][]int // the same as of each injection, by ID
	left      map[string]time.Duration
}

// departures returns when each node that a fault had added began to leave the cluster.
func departures(events []nemesis.Event, run Run) map[string]time.Duration {
	left := map[string]time.Duration{}
	for _, e := range events {
		for _, node := range e.Targets {
			if e.Phase == nemesis.Heal && catalogue.Recorded(e).Class == nemesis.ClassMembership &&
				!slices.Contains(run.Members, node) {
				left[node] = e.Start
			}
		}
	}
	return left
}

func (h *history) add(e nemesis.Event) {
	if e.Phase == nemesis.Install {
		h.installed[e.ID] = e
		h.pidsAt[e.ID] = maps.Clone(h.pids)
	}
	for node, p := range e.Processes {
		if p.PID > 0 && !slices.Contains(h.pids[node], p.PID) {
			h.pids[node] = append(h.pids[node], p.PID)
		}
	}
}

// overlaps reports faults of the same class that were active at the same time, which the scheduler never allows.
func (h *history) overlaps(events []nemesis.Event) (discrepancies []Discrepancy) {
	last := map[string]nemesis.Event{} // the latest heal event, by class
	for _, e := range events {
		if e.Phase != nemesis.Heal || e.Result != nemesis.ResultHealed {
			continue
		}
		class, begun := catalogue.Recorded(e).Class, h.installed[e.ID]
		if before, any := last[class]; any && class != "" && begun.Start < before.End {
			discrepancies = append(discrepancies, Discrepancy{ID: e.ID, Phase: nemesis.Install, Text: fmt.Sprintf(
				"it began at %s, while %s, of the same class, was active until %s", at(begun.Start),
				before.Fault, at(before.End))})
		}
		last[class] = e
	}
	return discrepancies
}

// A verifier checks one event.
type verifier struct {
	nemesis.Event
	*history
	discrepancies []Discrepancy
}

func (v *verifier) addDiscrepancy(missing bool, format string, arguments ...any) {
	v.discrepancies = append(v.discrepancies, Discrepancy{ID: v.ID, Phase: v.Phase, Missing: missing,
		Text: fmt.Sprintf(format, arguments...)})
}

func (v *verifier) missing(format string, arguments ...any) {
	v.addDiscrepancy(true, format, arguments...)
}
func (v *verifier) contradict(format string, arguments ...any) {
	v.addDiscrepancy(false, format, arguments...)
}

// fault returns the definition of the event's fault.
func (v *verifier) fault() nemesis.Fault { return catalogue.Recorded(v.Event) }

// evidence holds, for each kind of evidence, a test for its presence and the message for its absence.
var evidence = map[nemesis.Evidence]struct {
	present func(*verifier) bool
	missing string
}{
	nemesis.OfLinks: {func(v *verifier) bool { return len(v.Links) > 0 && len(v.Probes)+len(v.Measurements) > 0 },
		"no datagram was sent over the links"},
	nemesis.OfDeath:    {func(v *verifier) bool { return len(v.Processes) > 0 }, "no process was inspected"},
	nemesis.OfFreezing: {func(v *verifier) bool { return len(v.Processes) > 0 }, "no process was inspected"},
	nemesis.OfFailpoints: {func(v *verifier) bool { return len(v.Failpoints) > 0 },
		"no node reported its failpoints"},
	nemesis.OfClocks:   {func(v *verifier) bool { return len(v.Clocks) > 0 }, "no node reported its clock"},
	nemesis.OfMembers:  {func(v *verifier) bool { return v.Members != nil }, "no node reported the members"},
	nemesis.OfOrders:   {func(v *verifier) bool { return len(v.Orders) > 0 }, "no admin command was executed"},
	nemesis.OfDamage:   {func(v *verifier) bool { return v.Damage != nil }, "no file was changed"},
	nemesis.OfBinaries: {func(v *verifier) bool { return len(v.Binaries) > 0 }, "no binary was inspected"},
	nemesis.OfCommand:  {func(v *verifier) bool { return v.Shown != nil }, "its proof was not run"},
	nemesis.OfConnections: {func(v *verifier) bool { return v.Connections != nil && len(v.Connections.Catches) > 0 },
		"no connection was caught"},
	nemesis.OfMaintenance: {func(v *verifier) bool { return nemesis.AnySucceeded(v.Maintenance) },
		"its maintenance operation did not succeed"},
	nemesis.OfPods: {func(v *verifier) bool { return len(v.Pods) > 0 }, "no pod was inspected"},
	nemesis.OfControlPlane: {func(v *verifier) bool { return v.ControlPlane != nil },
		"no connection with the control plane was tried"},
}

func (v *verifier) has(e nemesis.Evidence) bool { return evidence[e].present(v) }

// needs records a doubt if a kind of evidence is missing.
func (v *verifier) needs(e nemesis.Evidence) {
	if _, known := evidence[e]; !known {
		v.missing("this version of coup does not know the evidence type %q", e)
	} else if !v.has(e) {
		v.missing("%s", evidence[e].missing)
	}
}

// gaveUp reports whether an injection asked for maintenance, and claims to have done and tested nothing else.
func gaveUp(e nemesis.Event) bool {
	return e.Untested != "" && catalogue.Recorded(e).Maintenance != "" && len(e.Processes)+len(e.Links) == 0 &&
		e.Membership == nil
}

// install checks the evidence that a fault was active.
func (v *verifier) install() {
	fault := catalogue.Recorded(v.Event)
	if gaveUp(v.Event) || player.RecordsActions(fault) { // a combination has not done anything yet
		return
	}
	class, wanted := fault.Class, fault.Wants()
	if class == "" {
		v.missing("this version of coup does not know this fault")
	}
	for _, e := range wanted {
		v.needs(e)
	}
	any := []nemesis.Evidence{nemesis.OfLinks, nemesis.OfDeath, nemesis.OfFailpoints, nemesis.OfMembers, nemesis.OfOrders,
		nemesis.OfDamage, nemesis.OfBinaries, nemesis.OfCommand}
	if wanted == nil && !slices.ContainsFunc(any, v.has) {
		v.missing("the fault has no proof")
	}
	v.linksCut()
	v.measured(isDegraded, "degraded")
	v.intercepted(wanted)
	v.stopped(class, wanted)
	v.failpointsSet(class)
	v.membersChanged(class)
	v.reconfigured()
	v.quorumChanged()
	v.podsHit()
	for _, o := range v.Orders {
		if o.After < o.Before || o.After == o.Before && o.What != "applied" {
			v.contradict("%s received an admin command to change its %s, but the value is still %d", o.Node, o.What, o.After)
		}
	}
	if d := v.Damage; d != nil && (d.Before == d.After || d.After == "") {
		v.contradict("the files of %s are unchanged", strings.Join(v.Targets, " "))
	}
	if s := v.Shown; s != nil {
		if s.Before == s.After {
			v.contradict("its proof printed %q, the same as before the fault", s.After)
		}
		if !slices.Contains(v.Targets, s.Node) {
			v.contradict("its proof ran in %s, but its targets are %s", s.Node, strings.Join(v.Targets, " "))
		}
	}
	if fault.UsesCrashPoints {
		v.atCrashPoint(fault)
	} else if _, event, triggered := strings.Cut(v.Fault, "@"); triggered {
		switch s := v.Sprung; {
		case s == nil:
			v.missing("no node was held at the event")
		case string(s.Event) != event || s.Left <= 0:
			v.contradict("%s was held at %s, but released %v too early", s.Node, s.Event, -s.Left)
		}
	}
}

// heal checks the evidence that a fault was healed.
func (v *verifier) heal() {
	installed, known := v.installed[v.ID]
	if !known {
		return // the caller reports a heal without an install
	}
	if v.Start < installed.End {
		v.contradict("its healing began at %s, before it was injected at %s", at(v.Start), at(installed.End))
	}
	if gaveUp(installed) {
		return
	}
	if player.RecordsActions(v.fault()) {
		v.combined()
	}
	v.partsActed()
	if v.fault().Maintenance != "" && v.Untested == "" && !nemesis.AnySucceeded(installed.Maintenance) {
		v.needs(nemesis.OfMaintenance)
	}
	class := catalogue.Recorded(v.Event).Class
	if len(installed.Links) > 0 && !v.unreachable() {
		v.needs(nemesis.OfLinks)
	}
	if before := installed.Shown; before != nil && before.Lasts {
		if v.needs(nemesis.OfCommand); v.Shown != nil && v.Shown.After != before.Before {
			v.contradict("its proof printed %q, but printed %q before the fault", v.Shown.After, before.Before)
		}
	}
	v.linksRestored()
	v.measured(isRestored, "restored")
	v.released(installed)
	v.alive(installed)
	v.failpointsCleared(class, installed)
	if !player.RecordsActions(v.fault()) { // each change of a script is checked by itself
		v.restored(class)
	}
	v.podsRestored(installed)
}

func at(t time.Duration) string { return fmt.Sprintf("%.3f s", t.Seconds()) }
