package failure

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"coup/checker"
	"coup/history"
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
	checker.Reason
	index        int // in the verdict's reasons, or omitted
	role         role
	anomaly      string
	circumstance string // completes the signature; may be empty
	headline     string // the title, without the circumstance
	count        int
	nodes        []string // the most affected one first
	firstStart   bool
	ended        bool // it is an outage after which operations succeeded again
	// since and at enclose the evidence. For a missed write, since is the time of that write. Both are checker.Never
	// if the time is unknown.
	since, at time.Duration
	suspects  []*fault // most likely first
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

// mostProof is the maximum number of lines of a proof. The reason has the rest.
const mostProof = 13

// evidence returns the text and the most telling details: the start of a stack trace, or the last operations.
func (s *symptom) evidence() []string {
	lines := append([]string{s.Text}, s.Details...)
	more := len(lines) - mostProof
	if more <= 1 {
		return lines
	}
	head := mostProof
	if s.Checker == checker.NameLinearizability {
		head = 4
	}
	return slices.Concat(lines[:head], []string{fmt.Sprintf("(%d more lines)", more)}, lines[head+more:])
}

// followsFrom reports whether s is a consequence of another symptom. It errs toward false, because a known failure
// covers its consequences.
func (s *symptom) followsFrom(other *symptom) bool {
	if s.firstStart || other.firstStart { // each is about a cluster of its own
		return false
	}
	if other.role == invariant && s.role > invariant && s.role != summary {
		return other.at <= s.at
	}
	switch s.role {
	case summary:
		return other.Checker == s.Checker && other.Verdict == s.Verdict
	case primary: // one fault can show a bug in several circumstances
		return s.anomaly == other.anomaly && s.suspect() != nil && s.suspect() == other.suspect()
	case secondary:
		if other.role == secondary {
			return other.Checker == s.Checker && other.strength() < s.strength()
		}
		return other.role == primary && (s.suspect() == other.suspect() || other.at <= s.at)
	case outage, partial:
		if other.role == outage {
			undated := s.since == 0 && s.at == checker.Never // it describes the end of the run
			return other.since <= s.at && s.since <= other.at && !(undated && other.ended)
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

// Anomalies that several checkers find.
const (
	staleValue = "stale value"
	lostWrite  = "lost write"
	failedOp   = "failed write took effect"
	unwritten  = "value that nobody wrote"
	duplicate  = "write took effect twice"

	badMembership = "membership is not linearizable"
)

// Circumstances.
const (
	afterCrash      = "after a crash"
	afterRestart    = "after a restart"
	afterIsolation  = "after a partition or pause"
	afterStall      = "after a disk stall"
	afterFailover   = "after a leader change"
	afterFirstStart = "after a crash in the first start"
)

var circumstances = []string{afterCrash, afterRestart, afterIsolation, afterStall, afterFailover, afterFirstStart}

// A pattern recognizes an anomaly by the sentence that a checker uses for it. The patterns keep signatures short, and
// the same for all the ways in which one bug shows. Any other sentence is its own signature, after masking.
type pattern struct {
	text     *regexp.Regexp
	role     role
	anomaly  string
	headline string
}

func match(text string, role role, anomaly, headline string) pattern {
	return pattern{regexp.MustCompile(text), role, anomaly, headline}
}

// historyPatterns apply to violations in the history of clients. The first match wins.
var historyPatterns = []pattern{
	match(`^Further keys that|is not linearizable either|acknowledged elements are missing`, summary, staleValue,
		"A client saw a stale value"),
	match(`^(G1a|dirty-update)\b| had failed`, primary, failedOp, "A write that was reported as failed took effect"),
	match(`^invented\b|no client ever wrote|did not begin until|before its \w+ began`, primary, unwritten,
		"A client saw a value that nobody had written"),
	match(`^doubled\b| twice in | \d+ times in |had already dequeued`, primary, duplicate, "A write took effect twice"),
	match(`^The (store's revision|revision of .*) decreased|^Revision \d+ of |with revision \d+, which process|`+
		`that revision \d+ of|although it had become .* right before`, secondary, "revisions contradict each other",
		"The revisions that the nodes reported contradict each other"),
	match(`^\S+ is not linearizable\.|^[\w-]+-(realtime|process)\b|^(incompatible-order|lost)[ :,]|`+
		`had been acknowledged|fewer elements|reads diverge|as entry \d+ of|had been non-empty|had been at least|`+
		`no client changed it`,
		primary, staleValue, "A client saw a stale value"),
	match(` had been at most `, primary, "counter too high", "A counter was higher than its changes allow"),
	match(`, but the total must be `, primary, "wrong total", "The balances did not add up to the total"),
	match(` had received the same ID `, primary, "duplicate ID", "Two clients received the same ID"),
	match(` missed revision `, primary, "watch missed a change", "A watcher missed a change"),
	match(` was notified of revision .* after revision `, primary, "watch out of order",
		"A watcher received a change twice or out of order"),
	match(` was notified by .*, but no write `, primary, "watch invented a change",
		"A watcher received a change that cannot have happened"),
	match(` had held it with the lower token `, primary, "lock held twice", "Two clients held a lock at once"),
	match(` with token .* (had received the higher token|also received at) `, primary, "fencing token did not increase",
		"A lock's fencing token did not increase"),
	match(` because it was reported as held`, primary, "free lock reported as held", "A free lock was reported as held"),
	match(` gone at .*, although .*session`, primary, "key of a live session gone",
		"A key was gone while its session was alive"),
	match(`although it was gone for | had ended its session `, primary, "key outlived its session",
		"A key outlived its session"),
	match(` was ahead of it and was not dequeued before `, primary, "queue out of order",
		"A queue delivered elements out of order"),
	match(` was ahead of it and `, primary, "queue skipped an element", "A queue skipped an element"),
	match(`no ordering of the earlier operations`, secondary, "not linearizable", "The history is not linearizable"),
}

// outagePatterns apply to the verdict unavailable.
var outagePatterns = []pattern{
	match(`^No leader within|^Not all nodes served`, outage, "cluster does not form", "The cluster did not form"),
	match(`^Without a fault, only`, outage, "no progress without faults", "Too few operations succeeded without any fault"),
	match(`^No operation succeeded|none of \d+ operations succeeded|^No node was the leader`, outage, "outage",
		"The cluster stopped serving"),
	match(`stopped serving after`, partial, "node does not recover", "A node stopped serving"),
	match(`did not settle`, partial, "node does not recover", "The nodes did not converge after all faults were healed"),
	match(`^No [\w -]+ succeeded|final reads never succeeded|did not all succeed`, partial,
		"some operations never succeed", "Some operations never succeeded"),
	match(` notified too late `, primary, "late notification", "Clients were notified of changes too late"),
	match(` was still held at `, primary, "lease does not expire", "A session or lease did not expire"),
}

var (
	timeInText   = regexp.MustCompile(`\b(?:at|from|to|after|by|since) (\d+\.\d+) s\b`)
	furtherKeys  = regexp.MustCompile(`^Further keys .*?\((\d+)\)`)
	repetitions  = regexp.MustCompile(`^[\w-]+, ([\d,]+) times: `)
	stringValue  = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)
	notWordChars = func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '-' && r != '_' }
)

// classify derives what it can from a reason alone. nodes lists the names of all nodes.
func classify(index int, r checker.Reason, nodes []string) *symptom {
	s := &symptom{Reason: r, index: index, role: primary, count: max(1, r.More)}
	for _, word := range strings.FieldsFunc(r.Text, notWordChars) {
		if slices.Contains(nodes, word) && !slices.Contains(s.nodes, word) {
			s.nodes = append(s.nodes, word)
		}
	}
	s.since, s.at = span(r)
	for _, counted := range []*regexp.Regexp{furtherKeys, repetitions} {
		if found := counted.FindStringSubmatch(r.Text); found != nil {
			n, _ := strconv.Atoi(strings.ReplaceAll(found[1], ",", ""))
			s.count = max(1, n)
		}
	}
	s.anomaly = r.Checker + ": " + cmp.Or(r.Rule, shorten(mask(firstSentence(r.Text), nodes)))
	s.headline = shorten(firstSentence(r.Text))
	patterns := historyPatterns
	switch {
	case r.More > 0:
		s.role = summary
		return s
	case r.Checker == checker.NameCrashPoints:
		s.classifyFirstStart(nodes)
		return s
	case r.Checker == checker.NameProcesses && r.Rule == "":
		s.classifyExit(nodes)
		return s
	case r.Checker == checker.NameResponses && strings.Contains(r.Text, impossibleResponse):
		_, response, _ := strings.Cut(firstSentence(r.Text), impossibleResponse) // the operation depends on the seed
		s.anomaly = r.Checker + ": " + cmp.Or(shorten(mask(response, nodes)), "*")
		s.headline = "A client got an impossible response: " + shorten(response)
		return s
	case r.Verdict == checker.Violation && raftRule.MatchString(r.Rule):
		s.role, s.headline = invariant, "The invariant "+r.Rule+" does not hold"
	case r.Verdict == checker.Unavailable:
		patterns = outagePatterns
	case r.Checker == checker.NameMembership:
		s.anomaly, s.headline = badMembership, "The membership is not linearizable"
		return s
	case r.Checker == checker.NameRevisions || r.Checker == checker.NameStates:
		s.role = secondary
	}
	wording := stringValue.ReplaceAllString(r.Text, `""`) // the system under test chooses what it returns
	if i := slices.IndexFunc(patterns, func(p pattern) bool { return p.text.MatchString(wording) }); i >= 0 &&
		!raftRule.MatchString(r.Rule) {
		s.role, s.anomaly, s.headline = patterns[i].role, patterns[i].anomaly, patterns[i].headline
	} else if s.strength() > 0 {
		s.role = secondary // a lost write also forms cycles of transactions
		s.headline = "Transactions show the anomaly " + r.Rule
	}
	if s.role == summary && strings.Contains(wording, "elements are missing") {
		s.count = 0 // it sums up anomalies that other reasons count
	}
	if s.anomaly == failedOp && len(s.nodes) > 1 { // the node that gave the wrong response is named last
		slices.Reverse(s.nodes)
	}
	return s
}

// impossibleResponse precedes the response in a reason of the checker of responses.
const impossibleResponse = "no correct system could give: "

var raftRule = regexp.MustCompile(`^[IL]\d+$`)

// span returns the earliest and the latest time that a reason mentions.
func span(r checker.Reason) (since, at time.Duration) {
	var times []time.Duration
	for _, found := range timeInText.FindAllStringSubmatch(r.Text, -1) {
		if d, err := time.ParseDuration(found[1] + "s"); err == nil {
			times = append(times, d)
		}
	}
	// The last operation with a response contradicts the one before it.
	answered := slices.DeleteFunc(slices.Clone(r.Proof), func(op checker.Operation) bool { return op.To == 0 })
	if len(times) < 2 && len(answered) > 1 {
		times = append(times, answered[len(answered)-2].From)
	}
	if r.At > 0 {
		times = append(times, r.At)
	}
	switch {
	case len(times) == 0 && r.Verdict == checker.Unavailable:
		return 0, checker.Never
	case len(times) == 0:
		return checker.Never, checker.Never
	case r.At > 0:
		return slices.Min(times), r.At
	case r.Verdict == checker.Unavailable: // it outlasted the workload
		return slices.Min(times), checker.Never
	}
	return slices.Min(times), slices.Max(times)
}

func firstSentence(text string) string {
	first, _, _ := strings.Cut(text, ". ")
	return strings.TrimSuffix(first, ".")
}

// addCircumstances divides stale values by what had happened to the nodes. Most bugs of a replicated store show as a
// stale value, so the anomaly alone would give them all one signature.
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
		if len(s.nodes) > 0 {
			s.headline = fmt.Sprintf("%s returned a stale value", s.nodes[0])
		}
		switch {
		case f == nil:
		case 2*len(f.killed) > len(run.Members) && s.since <= f.injected && !onlyStale[f]:
			s.anomaly, s.headline, s.circumstance = lostWrite, "An acknowledged write was lost", afterCrash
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
	key, _, register := strings.Cut(s.Text, " is not linearizable.")
	if !register {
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
