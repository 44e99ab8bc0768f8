// Package generator writes the random scripts of the default run.
//
// An episode has a victim, and several faults that overlap. Each fault hits the victim, the leader or a follower, and
// all times and sizes are log-uniform. Independent times would seldom hit the few milliseconds in which a node installs
// a snapshot or takes office, so most faults begin just after an event of another one, and often at the same node.
// An episode ends with the test of a smallest majority, and then of all nodes.
//
// Nothing here is written for a particular bug. To find one that is missed, change a distribution or add a kind of
// fault.
package generator

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"coup/internal/random"
	"coup/nemesis/script"
)

// A Palette holds what the episodes of one cluster may do.
type Palette struct {
	Seed     uint64 // decides how often the cluster has each kind of fault
	Nodes    int
	Spares   int           // how many nodes an episode may add; if any, it always changes roles
	Failover time.Duration // the unit of most times
	Left     time.Duration // of the run; 0 if unknown

	Forms      []script.Form // the steps that may begin a fault or a test
	Operations []string      // of maintenance
	KillsAny   bool          // if not, only the victim is killed, and it is a follower
	FailsCalls bool          // a file operation may fail
}

// Has reports whether episodes may have a form of step.
func (p Palette) Has(form script.Form) bool {
	return slices.Contains(p.Forms, form) || form == script.Maintain && len(p.Operations) > 0
}

// Without returns the palette that lacks some forms.
func (p Palette) Without(forms ...script.Form) Palette {
	p.Forms = slices.DeleteFunc(slices.Clone(p.Forms), func(f script.Form) bool { return slices.Contains(forms, f) })
	return p
}

// Combines reports whether the palette has at least two kinds of faults that disturb the nodes.
func (p Palette) Combines() bool {
	count := 0
	for _, k := range kinds {
		if p.Has(k.form) && !k.ofClients {
			count++
		}
	}
	return count >= 2
}

// Episode returns a random script. The palette must combine.
func Episode(p Palette, rng *rand.Rand) script.Script {
	e := &episode{Palette: p, Rand: rng}
	e.length = e.failovers(0.7, 3)
	e.sparing = e.chance(50)
	e.chooseLoad()
	e.chooseCast()
	e.chooseKinds()
	if e.chance(40) {
		e.burst(e.between(0, e.length))
	}
	faults := e.number(fewestFaults, mostFaults)
	if p.Spares > 0 {
		faults -= e.changeBehindVictim()
	}
	for i := range faults {
		e.addFault(i == 0 && p.Spares == 0)
	}
	return script.Script{Steps: append(e.body(), e.ending()...)}.Compact()
}

const (
	fewestFaults, mostFaults = 2, 7
	// mostNames bounds the length of a series of steps.
	mostNames = 20
	// reactionTime is the longest delay of a fault that reacts to an event.
	reactionTime = 500 * time.Millisecond
)

// victim is the name of the node that most faults of an episode hit.
const victim = "victim"

// An episode is a script that is being written.
type episode struct {
	Palette
	*rand.Rand
	length time.Duration // in which faults begin, unless they react to an event
	// sparing means that only the victim stays away for long, so that writes go on.
	sparing bool
	kinds   []kind // with the weights for this episode
	entries []entry
	events  []event
	names   int
	load    string // of the clients, except in a burst or a focus

	members members
	slowed  string      // the name of the node whose disk it slows; empty if there is none
	traps   bool        // it holds messages or loses responses
	lasting script.Form // the step that ends the victim's absence after the first test; empty if there is none
}

// An entry is a step, and its time if no step before it waits.
type entry struct {
	at time.Duration
	script.Step
}

// An event is a delicate moment of a node, to which another fault may react.
type event struct {
	at   time.Duration
	node string
}

func (e *episode) chooseVictim() {
	role := script.Follower
	if e.Nodes == 1 || !e.sparing && e.KillsAny && e.chance(35) {
		role = script.Leader
	}
	e.add(0, script.Step{Form: script.Choose, Nodes: script.Selector{role}, Name: victim})
}

// chooseLoad lets clients work lightly in most episodes, so that the CPUs suffice for more of them. The faults that
// need writes ask for a burst.
func (e *episode) chooseLoad() {
	e.load = "light"
	if e.chance(15) {
		e.load = "steady"
	}
	e.setLoad(0, e.load)
}

// burst lets the clients send some dozens or hundreds of writes, which other faults may meet in flight.
func (e *episode) burst(at time.Duration) {
	end := at + e.time(50*time.Millisecond, 750*time.Millisecond)
	e.setLoad(at, "burst")
	e.setLoad(end, e.load)
	e.announce(at, victim)
}

// chooseKinds omits a random part of the kinds, because one can hide what another does: a restart repairs what is wrong
// in memory, and a snapshot what is wrong in the log.
func (e *episode) chooseKinds() {
	cluster := random.Stream(e.Seed, "kinds of faults")
	var possible []kind
	for _, k := range kinds {
		k.weight *= logUniform(cluster, 0.5, 2)
		if e.Has(k.form) {
			possible = append(possible, k)
		}
	}
	for !slices.ContainsFunc(e.kinds, func(k kind) bool { return !k.ofClients && k.repeats }) || len(e.kinds) < 2 {
		e.kinds = slices.DeleteFunc(slices.Clone(possible), func(kind) bool { return e.chance(35) })
		if len(e.kinds) == len(possible) {
			return
		}
	}
}

// addFault adds a fault of a random kind. The first one begins at once, and hits the victim.
func (e *episode) addFault(first bool) {
	usable := slices.DeleteFunc(slices.Clone(e.kinds), func(k kind) bool {
		return first && k.ofClients || e.excludes(k.form)
	})
	if len(usable) == 0 {
		return
	}
	k := e.pick(usable)
	if !k.repeats {
		e.kinds = slices.DeleteFunc(e.kinds, func(other kind) bool { return other.form == k.form })
	}
	switch {
	case first:
		k.add(e, 0, victim)
	case len(e.events) > 0 && e.chance(65):
		cause := e.events[e.IntN(len(e.events))]
		at := cause.at + e.time(time.Millisecond, reactionTime)
		if e.chance(60) && (cause.node != victim || e.lasting == "") {
			k.add(e, at, cause.node)
		} else {
			k.add(e, at, e.target(at))
		}
	default:
		at := time.Duration(e.Int64N(e.length.Milliseconds())) * time.Millisecond
		k.add(e, at, e.target(at))
	}
}

// excludes reports whether a form conflicts with the faults so far. A held membership request could outlast the script.
func (e *episode) excludes(form script.Form) bool {
	switch form {
	case script.Hold, script.LoseResponses:
		return e.traps || e.members.changed || e.has(script.Transfer)
	case script.SlowSyncs: // only a running node can be repaired
		return e.lasting != "" && e.lasting != script.Heal || e.slowed != ""
	case script.Remove, script.Transfer:
		return e.traps
	}
	return false
}

func (e *episode) has(form script.Form) bool {
	return slices.ContainsFunc(e.entries, func(other entry) bool { return other.Form == form })
}

func (e *episode) pick(kinds []kind) kind {
	total := 0.0
	for _, k := range kinds {
		total += k.weight
	}
	left := total * e.Float64()
	for _, k := range kinds {
		if left -= k.weight; left < 0 {
			return k
		}
	}
	return kinds[0]
}

// target returns the name of a node for a fault that begins at a time.
func (e *episode) target(at time.Duration) string {
	switch roll := e.IntN(100); {
	case roll < 15, roll < 45 && e.lasting == "", e.Nodes == 1: // another fault would usually end a lasting absence
		return victim
	case roll < 75:
		return e.choose(at, script.Leader)
	}
	return e.choose(at, script.Follower)
}

// choose names the node that has a role at some time.
func (e *episode) choose(at time.Duration, role string) string {
	name := e.newName(role)
	e.add(at, script.Step{Form: script.Choose, Nodes: script.Selector{role}, Name: name})
	return name
}

func (e *episode) newName(role string) string {
	e.names++
	return fmt.Sprint(role, e.names)
}

func (e *episode) add(at time.Duration, step script.Step) {
	e.entries = append(e.entries, entry{at, step})
}

// on adds a step that has only nodes.
func (e *episode) on(at time.Duration, form script.Form, nodes ...string) {
	e.add(at, script.Step{Form: form, Nodes: nodes})
}

func (e *episode) setLoad(at time.Duration, load string) {
	e.add(at, script.Step{Form: script.SetLoad, Load: load})
}

func (e *episode) announce(at time.Duration, node string) {
	e.events = append(e.events, event{at, node})
}

// body returns the steps of the faults in the order of their times.
func (e *episode) body() (steps []script.Step) {
	slices.SortStableFunc(e.entries, func(a, b entry) int { return cmp.Compare(a.at, b.at) })
	var previous time.Duration
	state := map[string]script.Step{"load": {Form: script.SetLoad, Load: "steady"}}
	for _, entry := range e.entries {
		if subject := subjectOf(entry.Step); subject != "" {
			if latest := state[subject]; latest.String() == entry.String() { // overlapping faults have the same step
				continue
			}
			state[subject] = entry.Step
		}
		entry.After = entry.at - previous
		previous = entry.at
		steps = append(steps, entry.Step)
	}
	return steps
}

// subjectOf returns what a step sets, if repeating the step changes nothing. Otherwise it returns "".
func subjectOf(s script.Step) string {
	switch s.Form {
	case script.SetLoad:
		return "load"
	case script.Isolate, script.Drop, script.Elect, script.Partition, script.Cut, script.Heal:
		return "links of " + s.Nodes[0]
	case script.Crash, script.Start, script.Pause, script.Resume:
		return "process of " + s.Nodes[0]
	}
	return ""
}

func (e *episode) chance(percent int) bool { return e.IntN(100) < percent }

// logUniform returns a number from low to high, in which each order of magnitude is equally likely.
func logUniform(rng *rand.Rand, low, high float64) float64 {
	return low * math.Pow(high/low, rng.Float64())
}

func (e *episode) number(low, high int) int {
	return int(logUniform(e.Rand, float64(low), float64(high+1)))
}

func (e *episode) time(low, high time.Duration) time.Duration {
	return time.Duration(e.number(int(low.Milliseconds()), int(high.Milliseconds()))) * time.Millisecond
}

// failovers returns a time between two multiples of a failover.
func (e *episode) failovers(low, high float64) time.Duration {
	return time.Duration(logUniform(e.Rand, low, high) * float64(e.Failover)).Truncate(time.Millisecond)
}
