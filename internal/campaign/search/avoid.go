package search

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/internal/run/plan"
	"coup/internal/run/runner"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/crashfault"
	"coup/nemesis/maintenance"
	"coup/workload"
)

// An avoidance decides which faults the later clusters leave out.
//
// There are two ways to avoid a failure. The narrow one leaves out only the suspected fault. Similar faults often bring
// the failure back, but each of them also has a chance to reveal another bug. The broad one leaves out every fault with
// the same effect, which lets a cluster run long enough to find the bugs that need time. A search uses both.
type avoidance struct {
	planned runner.Setup
	seen    []checker.Failure // every occurrence
	// tolerated holds the signatures of anomalies that no choice of faults avoids. Once there is one, a violation no
	// longer ends a cluster.
	tolerated []string
	// harmless holds the kinds of anomalies that have occurred and left the data intact. They need not be avoided,
	// because they do not end later clusters.
	harmless []record.AnomalyKind
}

func newAvoidance(planned runner.Setup) *avoidance { return &avoidance{planned: planned} }

// unavoidableFrom is the number of unrelated faults after which an anomaly is taken not to depend on any of them.
const unavoidableFrom = 4

// learn takes in the failures of a cluster.
func (a *avoidance) learn(failures []checker.Failure) {
	for _, f := range failures {
		if failure.IsHarmless(f.Kind) {
			if !slices.Contains(a.harmless, f.Kind) {
				a.harmless = append(slices.Clip(a.harmless), f.Kind)
			}
			continue
		}
		a.seen = append(a.seen, f)
		causes := map[string]bool{}
		for _, other := range a.seen {
			if other.Signature == f.Signature {
				causes[a.effectOf(culprit(other))] = true
			}
		}
		survivable := f.Verdict == record.Violation && f.Checker != checker.NameProcesses &&
			f.Checker != checker.NameCrashPoints
		nothingLeft := len(a.planned.Faults) < 2 && a.count(f) > 1
		// Among so many forms of SQL, a statement is a likelier cause than the fault that happened to come before it.
		ofStatements := f.Kind == record.AnomalyIsolation && workload.TraitsOf(a.planned.Options.Workload).SQL
		if survivable && (f.Cause == failure.NoFault || ofStatements || len(causes) >= unavoidableFrom || nothingLeft) &&
			!slices.Contains(a.tolerated, f.Signature) {
			a.tolerated = append(a.tolerated, f.Signature)
		}
	}
}

// count returns how often a failure's signature had the same culprit. Crashes during the first start count separately,
// because they can be avoided without giving up the search for crash points.
func (a *avoidance) count(of checker.Failure) (n int) {
	want := culprit(of)
	for _, f := range a.seen {
		if c := culprit(f); f.Signature == of.Signature && c.Fault == want.Fault && c.FirstStart == want.FirstStart {
			n++
		}
	}
	return n
}

// mostPointFailures is how often a failure may follow different crash points before any crash is taken to cause it. One
// bug often spans several steps of a procedure.
const mostPointFailures = 8

// pointsOf returns the crash points to avoid after a failure. Those of the first start may be harmless later.
func pointsOf(f checker.Failure) []string {
	if c := culprit(f); !c.FirstStart {
		return c.Points
	}
	return nil
}

// pointsSuffice reports whether the search for crash points goes on without the points that led to a failure. A broad
// avoidance must let a cluster run to its end, so it tries that only once.
func (a *avoidance) pointsSuffice(f checker.Failure, broad bool) bool {
	if !broad {
		return a.count(f) < mostPointFailures
	}
	elsewhere := func(other checker.Failure) bool { return len(pointsOf(other)) == 0 }
	return len(slices.DeleteFunc(slices.Clone(a.seen), elsewhere)) == 1
}

// culprit returns the suspect to avoid. If a restart only revealed what an earlier fault had done, it is that fault.
func culprit(f checker.Failure) checker.Suspect {
	switch {
	case len(f.Suspects) == 0:
		return checker.Suspect{}
	case len(f.Suspects) > 1 && f.Suspects[1].Latent:
		return f.Suspects[1]
	}
	return f.Suspects[0]
}

// faultOf returns the planned fault that a suspect is an injection of, or the zero Fault.
func (a *avoidance) faultOf(s checker.Suspect) nemesis.Fault {
	if i := slices.Index(nemesis.Names(a.planned.Faults), s.Fault); i >= 0 {
		return a.planned.Faults[i]
	}
	return nemesis.Fault{}
}

// effectOf returns the effect to avoid broadly for a suspect: failure.PowerLoss, an argument for hasEffect, or "".
func (a *avoidance) effectOf(s checker.Suspect) string {
	switch s.Cause {
	case failure.PowerLoss, failure.Kill, failure.Pause:
		return s.Cause
	case failure.Shutdown:
		return "stop"
	case failure.Partition, failure.DegradedNetwork:
		return nemesis.ClassNetwork
	}
	if f := a.faultOf(s); f.Class != nemesis.ClassOther && f.Declared().Files != "" && !f.UsesCrashPoints {
		return f.Class
	}
	return ""
}

// hasEffect is like Fault.HasEffect, but also knows failure.Pause.
func hasEffect(f nemesis.Fault, effect string) bool {
	if effect == failure.Pause {
		return f.HasEffect(nemesis.ClassProcess) && !f.HasEffect("kill") && !f.HasEffect("stop")
	}
	return f.HasEffect(effect)
}

// actsLike reports whether a fault can have the suspect's cause, for which its class is too coarse. A full disk says
// nothing about a slow one, nor a late message about a partition.
func (a *avoidance) actsLike(f nemesis.Fault, s checker.Suspect) bool {
	onConnections := func(f nemesis.Fault) bool { return slices.Contains(f.Evidence, nemesis.OfConnections) }
	switch suspect, effect := a.faultOf(s), a.effectOf(s); {
	case suspect.Stalls:
		return f.Stalls
	case suspect.TearsWrites():
		return f.TearsWrites()
	case onConnections(suspect):
		return onConnections(f) && f.HoldsMessages == suspect.HoldsMessages
	case !hasEffect(f, effect):
		return false
	case effect == nemesis.ClassDisk:
		return f.Declared().Files == suspect.Declared().Files
	case effect == nemesis.ClassNetwork:
		return suspect.Name == "" || f.Declared().Network == suspect.Declared().Network
	}
	return true
}

// canBroaden reports whether broad avoidance differs from narrow avoidance.
func (a *avoidance) canBroaden() bool {
	_, broad := a.setup(true)
	_, narrow := a.setup(false)
	return broad != narrow
}

// canFocus reports whether maintenance is left, and other faults besides.
func (a *avoidance) canFocus() bool {
	s, _ := a.setup(false)
	return len(maintenance.Among(s.Faults)) > 0 &&
		slices.ContainsFunc(s.Faults, func(f nemesis.Fault) bool { return !schedule.TestsMaintenance(f) })
}

var errAvoided = errors.New("avoided after a failure of an earlier cluster")

// otherFaults stands for the faults that a cluster leaves out in order to concentrate on maintenance.
const otherFaults = "faults without maintenance"

// setup returns the run of the next cluster, and a phrase that says what it avoids. It never leaves out the last fault.
// omitted names operations to leave out in any case, and may include otherFaults.
func (a *avoidance) setup(broad bool, omitted ...string) (runner.Setup, string) {
	s := a.planned
	s.Options.Tolerated = a.harmless
	var avoided, points []string
	without := func(name string, is func(nemesis.Fault) bool) (done bool) {
		left := slices.DeleteFunc(slices.Clone(s.Faults), is)
		if len(left) == 0 {
			return false
		}
		if len(left) < len(s.Faults) && name != "" && !slices.Contains(avoided, name) {
			avoided = append(avoided, name)
		}
		s.Faults = left
		return true
	}
	seen := slices.DeleteFunc(slices.Clone(a.seen), func(f checker.Failure) bool {
		return len(f.Suspects) == 0 || slices.Contains(a.tolerated, f.Signature)
	})
	omit := func(operation, name string) {
		if slices.Contains(s.Optional(), operation) {
			s.Options.Omit, avoided = append(slices.Clip(s.Options.Omit), operation), append(avoided, name)
		}
	}
	for _, operation := range slices.Concat(avoidedMaintenance(seen, broad), omitted) {
		omit(operation, operation)
		without(operation, func(f nemesis.Fault) bool { return f.Maintenance == operation })
	}
	if left := maintenance.Among(s.Faults); slices.Contains(omitted, otherFaults) && len(left) > 0 {
		for _, operation := range optionalChanges(s) {
			if slices.Contains(left, operation) {
				omit(operation, operation+" by clients")
			} else {
				omit(operation, operation)
			}
		}
		without(otherFaults, func(f nemesis.Fault) bool { return !schedule.TestsMaintenance(f) })
	}
	for _, f := range seen {
		switch effect := a.effectOf(culprit(f)); {
		case !broad || effect == "":
		case maintenanceOf(f) != "": // its other scenarios may show another bug
			without("crashes in "+maintenanceOf(f), func(other nemesis.Fault) bool {
				return other.Maintenance == maintenanceOf(f) && other.HasEffect("kill")
			})
		case effect != failure.PowerLoss:
			// Only known failures are worth a cluster with hardly any faults, because that can still make the search pass.
			is := func(other nemesis.Fault) bool { return a.actsLike(other, culprit(f)) }
			left := slices.DeleteFunc(slices.Clone(s.Faults), is)
			if f.Known != "" || 4*len(left) >= len(a.planned.Faults) {
				without(culprit(f).Cause+" faults", is)
			}
		case s.Options.LoseUnsynced && without("", needsPowerLoss): // kills remain, but keep unsynced data
			s.Options.LoseUnsynced, s.Options.PosixNames, avoided = false, false, append(avoided, "power loss")
		}
	}
	for _, f := range seen {
		c := culprit(f)
		c.Fault = cmp.Or(c.Within, c.Fault)
		points = append(points, pointsOf(f)...)
		i := slices.IndexFunc(s.Faults, func(f nemesis.Fault) bool { return f.Name == c.Fault })
		switch {
		case i < 0 || c.Cause == failure.PowerLoss && !s.Options.LoseUnsynced && !s.System.Traits().Failpoints:
		case len(pointsOf(f)) > 0 && a.pointsSuffice(f, broad):
		case crashfault.IsSearch(s.Faults[i]) && !broad && a.count(f) == 1 && (!c.FirstStart || len(s.Faults) == 1):
			// The search for crash points moves on to other points by itself. But a bug often spans much of the first
			// start, where it would keep all other faults from being tested.
		case crashfault.IsSearch(s.Faults[i]) && c.FirstStart:
			acts, only := crashfault.HitsFirstStart(s.Faults[i])
			if later, err := s.Faults[i].Value.With("running"); err == nil && acts && !only {
				s.Faults = slices.Clone(s.Faults)
				s.Faults[i], avoided = later, append(avoided, "the first start")
			}
		default:
			without(c.Fault, func(f nemesis.Fault) bool { return f.Name == c.Fault })
		}
	}
	if len(points) > 0 && slices.ContainsFunc(s.Faults, crashfault.IsSearch) {
		s.Options.AvoidedPoints = slices.Compact(slices.Sorted(slices.Values(points)))
		avoided = append(avoided, format.Of(len(s.Options.AvoidedPoints), "crash point"))
	}
	s.Skipped = slices.Clone(s.Skipped)
	for _, f := range a.planned.Faults {
		if !slices.Contains(nemesis.Names(s.Faults), f.Name) {
			s.Skipped = append(s.Skipped, catalogue.LeftOut{Fault: f, Reason: errAvoided})
		}
	}
	o := &s.Options
	o.Faults, o.Overlap = plan.Spell(s.Faults), o.Overlap && len(nemesis.ByClass(s.Faults)) > 1
	if o.Adaptive && len(s.Faults) < len(a.planned.Faults) {
		o.Required = schedule.Required(s.Faults,
			func(f nemesis.Fault) bool { return slices.Contains(a.planned.Options.Required, f.Name) })
	}
	return s, cmp.Or(strings.Join(avoided, ", "), "nothing")
}

// needsPowerLoss reports whether a fault acts on unsynced data, and so has no meaning without a power loss.
func needsPowerLoss(f nemesis.Fault) bool {
	return f.Below == cluster.Disk || f.UsesCrashPoints || runner.Options{}.Excludes(f) != nil
}
