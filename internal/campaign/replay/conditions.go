package replay

import (
	"fmt"
	"slices"
	"time"

	"coup/internal/faultspec"
	"coup/internal/format"
	"coup/internal/judge/recurrence"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// A condition is a circumstance of a recorded failure. A replay without it says nothing about the failure.
type condition struct {
	unmet string // completes cannotTell
	metBy func(replay *Recording) bool
	// detail, if not nil, completes unmet. metBy sets it.
	detail *string
}

// maxNamedConditions limits a conclusion, since one first start can have dozens of crash points.
const maxNamedConditions = 3

func cannotTell(why string) string {
	return "The replay cannot tell whether the failure is gone: " + why + "."
}

// unmet returns a phrase for each condition that none of the runs in some directories has recreated.
func unmet(all []condition, dirs []string) (phrases []string) {
	for _, dir := range dirs {
		if len(all) == 0 {
			break
		}
		if replay, err := Load(dir); err == nil { // a run without a record proves nothing
			all = slices.DeleteFunc(all, func(c condition) bool { return c.metBy(replay) })
		}
	}
	for _, c := range all {
		if c.detail != nil {
			c.unmet += *c.detail
		}
		if !slices.Contains(phrases, c.unmet) {
			phrases = append(phrases, c.unmet)
		}
	}
	return phrases
}

// conditionsOf returns the conditions of the failure, without those that a trial changes on purpose.
func (r *Recording) conditionsOf(t Trial) []condition {
	switch {
	case t.Change == recurrence.NoFaults:
		return []condition{lasting(recurrence.Due(r.Failure, r.Info.Timeline))}
	case t.Change != recurrence.FewerFaults:
		return r.conditions()
	case len(t.Script.Faults) == 0 && t.Script.For > 0: // a minimization has measured when the failure is due
		return []condition{lasting(t.Script.For)}
	}
	return nil
}

// lasting returns the condition that a cluster runs until the failure is due.
func lasting(due time.Duration) condition {
	return condition{unmet: fmt.Sprintf("no cluster ran for the %s after which the failure showed", format.Time(due)),
		metBy: func(replay *Recording) bool { return recurrence.Lasted(replay.Info.Timeline) >= due }}
}

// conditions returns what a replay must recreate: the power loss, the suspect's crash points, the quiet time, and
// the age of the cluster.
func (r *Recording) conditions() (all []condition) {
	if r.Options.LoseUnsynced && slices.ContainsFunc(r.Faults, mayLosePower) {
		all = append(all, condition{unmet: "killed nodes kept their unsynced data, which they lost in the recorded run",
			metBy: func(replay *Recording) bool { return replay.Options.LoseUnsynced }})
	}
	if episodes := SuspectEpisodes(r.Faults, r.Suspects); len(episodes) > 0 {
		for _, point := range crashPoints(episodes[0]) {
			all = append(all, condition{unmet: fmt.Sprintf("no node reached the crash point %q", point),
				metBy: func(replay *Recording) bool { return slices.Contains(crashPoints(replay.Options.Schedule), point) }})
		}
	}
	if quiet := r.quietTime(); quiet > shortQuiet {
		last, _ := r.lastFault()
		all = append(all, condition{unmet: fmt.Sprintf("it never had the %s without faults that preceded the failure, "+
			"so raise --budget", format.Time(quiet)),
			metBy: func(replay *Recording) bool { return replay.longestQuiet(last.Fault) >= quiet }})
	}
	if due := r.due(); due > r.quietTime() {
		all = append(all, lasting(due))
	}
	return append(r.ageConditions(), all...)
}

// due returns how long a replay must last. The time of a failure that only the final reads or a crash image showed is
// unknown, and further work could repair the damage.
func (r *Recording) due() time.Duration {
	if _, image := r.Info.ImageFailureOf(r.Failure); image || r.beforeWorkload() || r.AfterWorkload() {
		return 0
	}
	return recurrence.Due(r.Failure, r.Info.Timeline)
}

func mayLosePower(p nemesis.Planned) bool {
	process := catalogue.EffectOf(nemesis.Event{Fault: p.Fault}).Process
	return process != faultspec.ProcessUntouched && process != faultspec.ProcessPaused
}

// crashPoints returns the points that faults have hit.
func crashPoints(faults []nemesis.Planned) (points []string) {
	for _, p := range faults {
		for _, hit := range Hits(p) {
			points = append(points, hit.Hit.Point)
		}
	}
	return points
}

// longestQuiet returns the longest time from the healing of a type of fault to the next fault. For "", it returns the
// time from the start of the workload to the first.
func (r *Recording) longestQuiet(after string) (longest time.Duration) {
	t := r.Info.Timeline
	previous, from := "", t.Load
	for _, p := range append(slices.Clone(r.Options.Schedule), nemesis.Planned{At: t.End - t.Load}) {
		if AtFirstStart(p) {
			continue
		}
		if previous == after {
			longest = max(longest, t.Load+p.At-from)
		}
		previous, from = p.Fault, r.healedAt(p)
	}
	return longest
}
