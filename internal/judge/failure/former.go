package failure

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge/actions"
	"coup/nemesis"
)

// Users have stored the signatures and causes of release 14945703, in known-failure entries and with their runs. This
// file derives them, so that they still match. Nothing else depends on it.

// A former is the identity that release 14945703 gave a symptom.
type former struct {
	signature, cause string
	suspect          int // the ID of the first suspect, or 0
}

// formerAnomaly returns the former signature of a symptom without its circumstances.
func (s *symptom) formerAnomaly(nodes []string) string {
	switch a := s.Anomaly; {
	case a.Wording != "":
		return s.Checker + ": " + shorten(mask(firstSentence(a.Wording), nodes))
	case a.Crash != nil && s.role == crash:
		return formerCrash(*a.Crash, s.Details, nodes)
	case a.Kind == record.AnomalyModel:
		return kinds[record.AnomalyNotLinearizable].signature
	case isMissedWrite(s.anomaly) || a.Kind == record.AnomalyChangedData:
		return staleValue
	}
	return s.anomaly
}

// addFormer sets the former identity of symptoms that have only been classified.
func addFormer(symptoms []*symptom, run Run, nodes []string) {
	faults := faultsOf(formerInjections(run.Events))
	for _, f := range faults {
		f.unproven, f.killedLater, f.onlyDelays = false, false, false
		f.TriggerKills = nil
		f.cause = f.findCause()
	}
	var copies []*symptom
	for _, s := range symptoms {
		c := *s
		c.anomaly, copies = s.formerAnomaly(nodes), append(copies, &c)
		if c.onlyLogged() {
			c.since, c.at = record.Never, record.Never
			run.Logs.dateByStamp(&c, faults)
		} else if c.Rule != "" && c.anomaly == staleValue { // transactions had only one time
			c.since = c.at
		}
	}
	addSuspects(copies, faults)
	addCircumstances(copies, run)
	for i, c := range copies {
		if symptoms[i].former = (former{signature: c.signature(), cause: c.cause(faults)}); c.suspect() != nil {
			symptoms[i].former.suspect = c.suspect().ID
		}
	}
}

// formerInjections returns the actions of a run as earlier releases divided them.
func formerInjections(events []nemesis.Event) (all []actions.Injection) {
	seen := map[*actions.Injection]bool{}
	for _, in := range actions.Injections(events) {
		if in.Former == nil {
			all = append(all, in)
		} else if !seen[in.Former] {
			seen[in.Former] = true
			all = append(all, *in.Former)
		}
	}
	return all
}

// causeAlias returns the cause that release 0.8.0 gave a symptom, or "" if that has not changed.
func (s *symptom) causeAlias(faults []*fault) string {
	if s.suspect() == nil || s.suspect().source.Former == nil {
		return ""
	}
	earlier := *s
	earlier.suspects = []*fault{newFault(*s.suspect().source.Former)}
	if cause := earlier.cause(nil); cause != s.cause(faults) {
		return cause
	}
	return ""
}

// formerIn returns the identity by which an old entry covered s, in the group that begins with first.
func (s *symptom) formerIn(first *symptom) former {
	switch f := s.suspect(); {
	case s.former == former{} && f != nil && f.restarts(): // a loss that went unnoticed
		return former{signature: lostWrite + " " + afterCrash, cause: f.cause}
	case s.role == secondary && s.strength() == 0 && s.former.suspect == first.former.suspect:
		return first.former
	}
	return s.former
}

// placeless matches the signatures that any number of crashes share.
var placeless = regexp.MustCompile(`^crash: (\[signal |signal: [a-z /.]+$|exit status \S+$|note: run with |stack backtrace|` +
	`Node\.js \*|[^\pL]*$|(__rustc::)?rust_begin_unwind|(std|core)(\[\*\])?::(backtrace|panicking|sys)|` +
	`terminate called after throwing an instance of \S+$|SUMMARY: .* in __interceptor_\w+$|` +
	`(\[cause\]: )?TypeError: Cannot read properties of \w+ \(reading \S+\)$)`)

// wasTooBroad reports whether the former signature also stood for unrelated failures, so that an entry with it must
// not cover v.
func wasTooBroad(k checker.KnownFailure, v checker.Variant) bool {
	return strings.HasPrefix(v.FormerSignature, staleValue) && v.Signature != staleValue ||
		placeless.MatchString(v.FormerSignature) && k.Log == "" && !placeless.MatchString(v.Signature)
}

// Circumstances. Only the last is still part of signatures, because a start without the crash confirms it.
const (
	afterCrash      = "after a crash"
	afterRestart    = "after a restart"
	afterIsolation  = "after a partition or pause"
	afterStall      = "after a disk stall"
	afterFailover   = "after a leader change"
	afterFirstStart = "after a crash in the first start"
)

var circumstances = []string{afterCrash, afterRestart, afterIsolation, afterStall, afterFailover, afterFirstStart}

// addCircumstances divides stale values by what had happened to the nodes.
func addCircumstances(symptoms []*symptom, run Run) {
	onlyStale := map[*fault]bool{} // the suspects after which a missed write was seen again
	for _, s := range symptoms {
		if f := s.suspect(); s.anomaly == staleValue && f != nil && !onlyStale[f] {
			onlyStale[f] = seenAgain(s, run.Ops)
		}
	}
	for _, s := range symptoms {
		f := s.suspect()
		if s.anomaly != staleValue || s.role != primary {
			continue
		}
		switch {
		case f == nil:
		case 2*len(f.killed) > len(run.Members) && s.since <= f.injected && !onlyStale[f]:
			s.anomaly, s.circumstance = lostWrite, afterCrash
		case f.deposes(s):
			s.circumstance = afterFailover
		case f.touch(s.nodes) < secondNode:
		case f.cause == stalledDisk:
			s.circumstance = afterStall
		case f.restarts():
			s.circumstance = afterRestart
		case f.isolates():
			s.circumstance = afterIsolation
		}
	}
}

// deposes reports whether a fault removed the leader at the time of a missed write, and the stale value does not just
// come from that leader's outdated state.
func (f *fault) deposes(s *symptom) bool {
	if !f.hitLeader() || f.nearness(s.since) < 0.5 || len(s.nodes) == 0 || !f.restarts() && !f.isolates() {
		return false
	}
	missedOwnWrite := len(s.nodes) == 1 && !f.restarts()
	return missedOwnWrite || f.touch(s.nodes) < firstNode
}

// seenAgain reports whether the write that a stale read missed cannot have been lost, because a later read of the
// register returned a different value that had been acknowledged before the stale read began.
func seenAgain(s *symptom, ops []history.Op) bool {
	key := s.Anomaly.Key
	if s.Checker != checker.NameLinearizability {
		return false
	}
	var stale *history.Op
	acknowledged := map[history.Value]time.Duration{}
	for i := range ops {
		op := &ops[i]
		switch change, cas := op.In.(history.Change); {
		case op.Key != key:
		case op.Return == s.At:
			stale = op
		case op.Outcome == history.OK && cas:
			acknowledged[change.New] = op.Return
		case op.Outcome == history.OK && op.F == history.Write:
			acknowledged[op.In] = op.Return
		}
	}
	return stale != nil && stale.F == history.Read && slices.ContainsFunc(ops, func(op history.Op) bool {
		if op.Key != key || op.F != history.Read || op.Outcome != history.OK || op.Return < s.At || op.Out == stale.Out {
			return false
		}
		at, known := acknowledged[op.Out]
		return known && at < stale.Invoke && at > acknowledged[stale.Out]
	})
}
