package failure

import (
	"cmp"
	"regexp"
	"strings"

	"coup/checker"
	"coup/checker/record"
)

// A breach is one way to violate a rule. Its phrase occurs in the checker's sentence, and is empty for all other ways.
type breach struct{ phrase, headline string }

// breaches has the headlines of Raft's invariants and of the simulator's other checks. They are no part of a signature.
// The last one of each rule must be true of every violation.
var breaches = map[string][]breach{
	"I1": {{"also led", "A term had two leaders"}, {"", "A term had two leaders, or one that no majority had elected"}},
	"I2": {{"", "A leader overwrote or deleted entries of its own log"}},
	"I3": {{"", "Two logs share an entry, but differ before it"}},
	"I4": {{"voted for", "A node voted for a candidate whose log was behind its own"},
		{"", "A node that lacked committed entries took part in an election"}},
	"I5": {{"", "Nodes applied different entries or reached different states at one index"}},
	"I6": {{"", "A node went back to an earlier term"}},
	"I7": {{"before the vote was durable", "A node sent its vote before the vote was durable"},
		{"restarted with the vote", "A node forgot its vote in a restart"}, {"", "A node changed its vote within a term"}},
	"I8": {{"", "A commit index went back, or disagreed with the log"}},
	"I9": {{"discarded", "A follower discarded entries that did not conflict with the leader's"},
		{"after an append", "A follower acknowledged entries that it had not verified"},
		{"", "A follower lacked entries that the leader counted as replicated"}},
	"I10": {{"", "A leader committed an entry that was not safely on a majority"}},
	"I11": {{"restarted", "A node lost durable state in a restart"},
		{"acknowledged entry", "A follower acknowledged entries before they were durable"},
		{"", "A node relied on state that was not durable"}},
	"I12": {{"", "A node applied an entry out of order, twice or too early"}},
	"I13": {{"", "A snapshot did not match the committed log"}},
	"I14": {{"before the one at", "A leader began a membership change before the previous one was committed"},
		{"", "A node used a membership configuration that is not safe"}},
	"I15": {{"and again at", "A retried command was executed twice"}, {"", "A client session broke its exactly-once guarantee"}},
	"I16": {{"before a quorum had confirmed", readWithoutQuorum}, {"no quorum has responded", readWithoutQuorum},
		{"under its lease", "A leader served a read under an expired lease"},
		{"before any entry of that term", readBeforeCommit}, {"before committing an entry", readBeforeCommit},
		{"did not request from a leader", "A node served a read without asking the leader for a read index"},
		{"without hearing from a quorum", "A leader kept leading without a quorum"},
		{"served", staleRead}, {"a read was", staleRead}, {"serves a read", staleRead},
		{"", "A node broke a rule that keeps reads from being stale"}},
	"L1":     {{"", "The nodes did not elect a leader in time"}},
	"L2":     {{"", "A healthy majority did not make progress"}},
	"L3":     {{"", "A node was kept from catching up"}},
	"L4":     {{"", "A node disrupted a stable leadership"}},
	"stale":  {{"", "A replica served a state that not even staleness explains"}},
	"orders": {{"", "An admin command was mishandled"}},
	"space":  {{"", "A node kept data that it should have discarded"}},
	"disk":   {{"", "A node did not detect that its disk was corrupt"}},
	"node":   {{"", "A node failed on its own"}},
}

const (
	readWithoutQuorum = "A leader served a read without confirming its quorum"
	readBeforeCommit  = "A new leader served a read before committing an entry of its term"
	staleRead         = "A node served a read that could miss committed writes"
)

// invariantHeadline returns a sentence on the violation of a rule, followed by the rule's name.
func invariantHeadline(r record.Reason) string {
	return cmp.Or(RuleHeadline(r.Rule, r.Text), "The invariant "+r.Rule+" does not hold")
}

// RuleHeadline returns the headline for a checker's text on a broken rule, or "" if the rule is no invariant of Raft or
// of the simulator.
func RuleHeadline(rule, text string) string {
	for _, b := range breaches[rule] {
		if strings.Contains(text, b.phrase) {
			return b.headline + " (" + rule + ")"
		}
	}
	return ""
}

// qualifiedPoint matches the name of a crash point that counts the calls on a file, between backquotes.
var qualifiedPoint = regexp.MustCompile("`([^`]+) \\((old 1st|new 1st|new 2nd)\\)`")

var qualifiers = map[string]string{
	"old 1st": "the first `$1` since the node started",
	"new 1st": "the first `$1` on a new file",
	"new 2nd": "the second `$1` on a new file",
}

// SuspectText returns the text of a suspect for people, with the qualifiers of crash points spelled out. The stored
// text keeps them, because the patterns of known failures may match them.
func SuspectText(s checker.Suspect) string { return SpellOutPoints(cmp.Or(s.Action, s.Text)) }

// SpellOutPoints replaces the qualifier of each crash point that a text has between backquotes with words.
func SpellOutPoints(text string) string {
	return qualifiedPoint.ReplaceAllStringFunc(text, func(point string) string {
		return qualifiedPoint.ReplaceAllString(point, qualifiers[qualifiedPoint.FindStringSubmatch(point)[2]])
	})
}
