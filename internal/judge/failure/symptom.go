package failure

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge/crashlog"
)

// A role says whether a symptom may be the consequence of another one.
type role int

const (
	crash     role = iota // a node exited or logged a crash
	invariant             // a violation inside a node, which precedes any that clients can see
	primary               // any other anomaly that never counts as a consequence
	secondary             // an anomaly that usually accompanies a primary one
	outage                // no progress of the whole cluster
	partial               // no progress of one node or of some operations
	summary               // counts or sums up the other reasons of its checker
)

// A symptom is a classified reason.
type symptom struct {
	record.Reason
	index        int // in the verdict's reasons, or omitted
	role         role
	anomaly      string
	circumstance string // completes the signature; may be empty
	headline     string // the title, without the circumstance
	count        int
	nodes        []string // the most affected one first
	firstStart   bool
	ended        bool // it is an outage after which operations succeeded again
	// since and at enclose the evidence. For a missed write, since is the time of that write. Both are record.Never
	// if the time is unknown.
	since, at  time.Duration
	good       time.Duration // when a lost write was last seen; 0 if that is unknown
	served     time.Duration // when the node of a crash served again; 0 if it did not
	stopped    time.Duration // when an outage began, as far as that is known
	transient  bool          // the write that it missed came back
	specific   bool          // few bugs share its signature
	suspects   []*fault      // most likely first
	uncertain  bool          // the evidence does not single out the first suspect
	damage     damage
	incomplete []incompleteFile
	former     former
	prior      *symptom            // the symptom before dropLateSuspects changed its suspects, or nil
	mechanism  string              // see checker.Failure
	alias      string              // see checker.Failure
	others     []crashlog.Identity // the other errors that a process reported before this crash
}

func (s *symptom) signature() string { return strings.TrimSpace(s.anomaly + " " + s.circumstance) }

func (s *symptom) title() string { return strings.TrimSpace(s.headline + " " + s.circumstance) }

// suspect returns the most likely suspect, or nil.
func (s *symptom) suspect() *fault {
	if len(s.suspects) == 0 {
		return nil
	}
	return s.suspects[0]
}

// origin returns the fault to blame: the one whose damage the suspect revealed, or else the suspect.
func (s *symptom) origin() *fault { return cmp.Or(s.damage.origin, s.suspect()) }

func (s *symptom) lastGood() time.Duration { return max(s.since, s.good) }

// onlyLogged reports whether the symptom is a line in the log of a node that was not seen to exit.
func (s *symptom) onlyLogged() bool {
	kind := s.Anomaly.Kind
	return s.Anomaly.Crash != nil && (kind == record.AnomalyLoggedCrash || kind == record.AnomalyCorruptState)
}

// hasOwnMessage reports whether the symptom consists of an error message of the system.
func (s *symptom) hasOwnMessage() bool {
	return s.onlyLogged() || s.Anomaly.Kind == record.AnomalyImpossible
}

// mostProof is the maximum number of lines of a proof. The reason has the rest.
const mostProof = 13

// mostSQL replaces mostProof for a proof with statements.
const mostSQL = 100

// evidence returns the text and the most telling details: the start of a stack trace, or the last operations.
func (s *symptom) evidence() []string {
	lines := append([]string{s.Text}, s.Details...)
	head := mostProof
	if s.Anomaly.SQL {
		head = mostSQL
	}
	more := len(lines) - head
	if more <= 1 {
		return lines
	}
	if s.Checker == checker.NameLinearizability {
		head = 4
	}
	return slices.Concat(lines[:head], []string{fmt.Sprintf("(%d more lines)", more)}, lines[head+more:])
}

// logged returns the lines in which a node explained its crash.
func (s *symptom) logged() []string {
	c := s.Anomaly.Crash
	if c == nil {
		return nil
	}
	return append([]string{c.Line, c.FirstError, c.LastLine}, s.evidence()[1:]...)
}

// followsFrom reports whether s is a consequence of another symptom. It errs toward false, because a known failure
// covers its consequences.
func (s *symptom) followsFrom(other *symptom) bool {
	if s.firstStart || other.firstStart { // each is about a cluster of its own
		return false
	}
	if (s.role == outage || s.role == partial) && (other.recoveredBefore(s) || s.precedes(other)) {
		return false
	}
	if other.role == invariant && s.role > invariant && s.role != summary {
		return other.at <= s.at
	}
	sameEvent := s.origin() != nil && s.origin() == other.origin()
	switch s.role {
	case crash:
		return s.isSameCrash(other)
	case summary:
		return other.Checker == s.Checker && other.Verdict == s.Verdict
	case primary:
		if s.Anomaly.Kind == record.AnomalyModel { // one wrong state shows in several operations
			return other.Anomaly.Kind == record.AnomalyModel && s.origin() == other.origin()
		}
		// Transactions have one example of each anomaly, whose time says little.
		return other.anomaly == lostWrite && isMissedWrite(s.anomaly) && (sameEvent || s.Rule != "")
	case secondary:
		if other.role == secondary {
			return other.Checker == s.Checker && other.strength() < s.strength()
		}
		if s.isWriteSkew() && other.Anomaly.Kind == record.AnomalyImpossible { // that request is in no cycle
			return false
		}
		return other.role == primary && !IsHarmless(other.Anomaly.Kind) &&
			(s.suspect() == other.suspect() || other.at <= s.at)
	case outage, partial:
		if other.role == outage {
			undated := s.since == 0 && s.at == record.Never // it describes the end of the run
			return other.since <= s.at && s.since <= other.at && !(undated && other.ended)
		}
		if other.anomaly == lostWrite { // clients may depend on what was lost, such as a table
			return sameEvent || other.suspect() != nil && !s.ended && other.at <= s.at
		}
		began := other.at
		if other.suspect() != nil {
			began = other.suspect().begun
		}
		sameNode := len(s.nodes) == 0 || len(other.nodes) == 0 || slices.Contains(s.nodes, other.nodes[0])
		return (other.role == crash || other.role == partial) && sameNode && began <= s.at
	}
	return false
}

// isolationAnomalies lists anomalies of transactions. A bug that allows one of them usually also allows the later ones.
var isolationAnomalies = []string{"G0", "G1b", "G1c", "lost-update", "G-single", "phantom",
	"G-nonadjacent", "G2-item", "G2"}

// strength returns the position of the symptom's rule in isolationAnomalies from 1, or 0 if it has none.
func (s *symptom) strength() int { return slices.Index(isolationAnomalies, s.Rule) + 1 }

// changesHangSince returns the time from which no membership change finished, or 0 for any other symptom.
func (s *symptom) changesHangSince() time.Duration {
	if s.Anomaly == nil || s.Anomaly.Kind != record.AnomalyUnfinishedChange {
		return 0
	}
	return s.Anomaly.Since
}

// isWriteSkew reports whether the symptom is a cycle of transactions that each read a valid snapshot. Damaged files do
// not explain that.
func (s *symptom) isWriteSkew() bool { return s.Rule == "G2-item" || s.Rule == "G2" }

// isSkewWithSQL reports whether the symptom is a write skew whose statements can tell one bug from another.
func (s *symptom) isSkewWithSQL() bool { return s.isWriteSkew() && s.Anomaly.SQL }

func notWordChars(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '-' && r != '_'
}

// AnomalyOf returns the facts behind a violation or an outage. A reason that states none is known only by its text.
func AnomalyOf(r record.Reason) record.Anomaly {
	if r.Anomaly != nil && r.Anomaly.Kind != "" {
		return *r.Anomaly
	}
	a := record.Anomaly{Kind: record.AnomalyOther, Rule: r.Rule, At: r.At, Count: r.More, Message: r.Text}
	if r.More > 0 {
		a.Kind = record.AnomalyMore
	}
	return *a.Reason(r.Verdict, "%s", r.Text).Anomaly
}

// classify derives what it can from a reason alone. nodes lists the names of all nodes.
func classify(index int, r record.Reason, nodes []string) *symptom {
	a := AnomalyOf(r)
	r.Anomaly, r.Rule = &a, cmp.Or(r.Rule, a.Rule)
	s := &symptom{Reason: r, index: index, role: primary, count: 1, nodes: a.Nodes, firstStart: len(a.FirstStart) > 0}
	s.since, s.at = span(r)
	if r.Verdict == record.Violation && a.Crash == nil || a.Kind == record.AnomalyMore {
		s.count = max(1, a.Count)
	}
	message := firstSentence(a.Message)
	s.anomaly = r.Checker + ": " + cmp.Or(r.Rule, shorten(mask(message, nodes)), string(a.Kind))
	s.headline = cmp.Or(shorten(message), s.anomaly)
	if k, listed := kinds[a.Kind]; listed {
		s.role, s.anomaly, s.headline = k.role, cmp.Or(k.signature, s.anomaly), k.headline
	}
	switch {
	case s.role == crash && a.Crash != nil:
		s.nameCrash(cmp.Or(cmp.Or(s.nodes...), "A node")+" "+s.headline, *a.Crash, nodes)
	case s.firstStart:
		s.circumstance = afterFirstStart
	case a.Workload != "":
		s.anomaly = fmt.Sprintf("model: %s rejects %s", a.Workload, a.Operation)
		s.headline = fmt.Sprintf("A result of %s contradicts the model of %s", a.Operation, a.Workload)
	case s.anomaly == staleValue && len(s.nodes) > 0:
		s.headline = s.nodes[0] + " returned a stale value"
	case a.Kind == record.AnomalyMaintenance:
		s.anomaly = "maintenance " + a.Operation + " stopped working"
	case a.Kind == record.AnomalyImpossible:
		s.specific = true
		s.anomaly, s.headline = r.Checker+": "+cmp.Or(shorten(mask(message, nodes)), "*"), s.headline+": "+shorten(message)
	case a.Kind == record.AnomalyInvariant:
		if s.headline = invariantHeadline(r); r.Verdict == record.Violation && raftRule.MatchString(r.Rule) {
			s.role = invariant
		}
	case a.Kind == record.AnomalyIsolation:
		if s.headline = "Transactions show the anomaly " + r.Rule; s.strength() > 0 {
			s.role = secondary // a lost write also forms cycles of transactions
		}
	case a.Kind == record.AnomalyLostElements:
		s.count = 0 // it sums up anomalies that other reasons count
	}
	return s
}

// nameCrash sets the anomaly and the headline from what a process said when it failed.
func (s *symptom) nameCrash(subject string, c record.Crash, nodes []string) {
	crash := crashlog.Crash{Status: c.Status, Log: s.Details, Nodes: nodes}
	if len(c.Log) > 0 {
		crash.Log = c.Log
	} else if len(crash.Log) == 0 {
		crash.Log = slices.DeleteFunc(s.logged(), func(line string) bool { return line == "" })
	}
	if s.onlyLogged() && c.Status != "" { // the signature must not depend on who reported a child's signal
		crash.Log = nil
	} else if s.onlyLogged() {
		crash.Message = whole(c.Line, s.Details)
	}
	id := crashlog.Identify(crash)
	if len(c.Corrupt) > 0 && strings.HasPrefix(cmp.Or(id.Alias, id.Signature), "exit status ") { // that is no error
		crash.Message = c.Corrupt[0]
		id = crashlog.Identify(crash)
	}
	s.anomaly, s.headline, s.specific = "crash: "+id.Signature, subject+": "+id.Title, id.Specific
	s.alias = aliasOf(id)
	for _, line := range c.Corrupt {
		crash.Message = line
		if other := crashlog.Identify(crash); !id.Repeats(other) {
			s.others = append(s.others, other)
		}
	}
}

func aliasOf(id crashlog.Identity) string {
	if id.Alias == "" {
		return ""
	}
	return "crash: " + id.Alias
}

// withOthers adds a variant for each error of a process that reported several, because they may be different bugs.
// One former signature stood for all of them. v is the symptom's identity.
func (s *symptom) withOthers(variants []checker.Variant, v checker.Variant) []checker.Variant {
	for _, other := range s.others {
		if v.Signature, v.Alias = "crash: "+other.Signature, aliasOf(other); !slices.Contains(variants, v) {
			variants = append(variants, v)
		}
	}
	return variants
}

var raftRule = regexp.MustCompile(`^[IL]\d+$`)

// span returns the times that enclose the evidence for a reason.
func span(r record.Reason) (since, at time.Duration) {
	since, at = r.Anomaly.Since, cmp.Or(r.Anomaly.At, r.At)
	// The last operation with a response contradicts the one before it.
	answered := slices.DeleteFunc(slices.Clone(r.Proof), func(op record.Operation) bool { return op.To == 0 })
	if since == 0 && len(answered) > 1 {
		since = answered[len(answered)-2].From
	}
	switch {
	case at == 0 && r.Verdict == record.Unavailable: // it outlasted the workload
		return since, record.Never
	case at == 0 && r.Anomaly.Crash != nil:
		return cmp.Or(since, record.Never), record.Never
	}
	at = cmp.Or(at, since, record.Never)
	return min(cmp.Or(since, at), at), at
}

func firstSentence(text string) string {
	first, _, _ := strings.Cut(text, ". ")
	return strings.TrimSuffix(first, ".")
}
