package migrate

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"coup/checker"
	"coup/checker/record"
)

// This file derives anomalies from coup's sentences. Releases up to 14945703 stored nothing else, so it is frozen:
// its patterns describe those releases, and do not follow changes of wording.

// Reasons adds the facts to the violations and outages that have only a sentence, in place. nodes lists the names of
// all nodes.
func Reasons(reasons []record.Reason, nodes []string) {
	for i, r := range reasons {
		for j, one := range r.Omitted {
			r.Omitted[j].Checker = cmp.Or(one.Checker, r.Checker)
		}
		Reasons(r.Omitted, nodes)
		if isOnlySentence(r) {
			reasons[i].Anomaly = new(readAnomaly(r, nodes))
		}
	}
}

func isOnlySentence(r record.Reason) bool {
	return (r.Verdict == record.Violation || r.Verdict == record.Unavailable) && (r.Anomaly == nil || r.Anomaly.Kind == "")
}

// lacksAnomaly reports whether [Reasons] would change a reason.
func lacksAnomaly(r record.Reason) bool {
	return isOnlySentence(r) || slices.ContainsFunc(r.Omitted, lacksAnomaly)
}

func notWordChars(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '-' && r != '_'
}

func readAnomaly(r record.Reason, nodes []string) record.Anomaly {
	a := record.Anomaly{Kind: record.AnomalyOther, Rule: r.Rule, Count: r.More, Message: r.Text}
	for _, word := range strings.FieldsFunc(r.Text, notWordChars) {
		if slices.Contains(nodes, word) && !slices.Contains(a.Nodes, word) {
			a.Nodes = append(a.Nodes, word)
		}
	}
	a.Since, a.At = readTimes(r)
	if found := countInText.FindStringSubmatch(r.Text); found != nil {
		a.Count, _ = strconv.Atoi(strings.ReplaceAll(found[1]+found[2], ",", ""))
	}
	if key, _, found := strings.Cut(r.Text, " is not linearizable."); found {
		a.Key = key
	}
	switch _, response, impossible := strings.Cut(r.Text, "no correct system could give: "); {
	case r.More > 0:
		a.Kind = record.AnomalyMore
	case r.Checker == checker.NameCrashPoints:
		readFirstStart(&a, r)
	case r.Checker == checker.NameProcesses && r.Rule == "":
		readExit(&a, r.Text)
	case r.Checker == checker.NameResponses && impossible:
		a.Kind, a.Message = record.AnomalyImpossible, response
	case raftRule.MatchString(r.Rule):
		a.Kind = record.AnomalyInvariant
	case r.Verdict == record.Unavailable:
		readKind(&a, r.Text, outageSentences)
	case r.Checker == checker.NameMembership:
		a.Kind = record.AnomalyMembership
	case r.Checker == checker.NameStates:
		a.Kind = record.AnomalyDivergentState
	case slices.Contains(isolationAnomalies, r.Rule):
		a.Kind = record.AnomalyIsolation
	default:
		readKind(&a, r.Text, historySentences)
	}
	if a.Kind == record.AnomalyFailedWrite { // the node that gave the wrong response is named last
		slices.Reverse(a.Nodes)
	}
	return *a.Reason(r.Verdict, "%s", r.Text).Anomaly
}

var (
	raftRule           = regexp.MustCompile(`^[IL]\d+$`)
	isolationAnomalies = []string{"G0", "G1b", "G1c", "lost-update", "G-single", "phantom",
		"G-nonadjacent", "G2-item", "G2"}
)

// A kindPattern recognizes a kind by its sentences.
type kindPattern struct {
	kind record.AnomalyKind
	text *regexp.Regexp
}

func sentence(kind record.AnomalyKind, text string) kindPattern {
	return kindPattern{kind, regexp.MustCompile(text)}
}

// readKind applies the first pattern that matches.
func readKind(a *record.Anomaly, text string, patterns []kindPattern) {
	text = stringValue.ReplaceAllString(text, `""`) // the system under test chooses what it returns
	if i := slices.IndexFunc(patterns, func(p kindPattern) bool { return p.text.MatchString(text) }); i >= 0 {
		a.Kind = patterns[i].kind
	}
}

var historySentences = []kindPattern{
	sentence(record.AnomalyMore, `^Further keys that|is not linearizable either`),
	sentence(record.AnomalyLostElements, `acknowledged elements are missing`),
	sentence(record.AnomalyFailedWrite, `^(G1a|dirty-update)\b| had failed`),
	sentence(record.AnomalyUnwrittenValue, `^invented\b|no client ever wrote|did not begin until|before its \w+ began`),
	sentence(record.AnomalyDuplicateWrite, `^doubled\b| twice in | \d+ times in |had already dequeued`),
	sentence(record.AnomalyRevisions, `^The (store's revision|revision of .*) decreased|^Revision \d+ of |`+
		`with revision \d+, which process|that revision \d+ of|although it had become .* right before`),
	sentence(record.AnomalyLostWrite, `^lost[ :,]|had been acknowledged .* was never delivered`),
	sentence(record.AnomalyDivergentReads, `^incompatible-order[ :,]|reads diverge|as entry \d+ of`),
	sentence(record.AnomalyReorderedWrites, `^G0-(realtime|process)\b|had been acknowledged .* before the other began`),
	sentence(record.AnomalyChangedData, `no client changed it`),
	sentence(record.AnomalyMissedWrite, `^\S+ is not linearizable\.|^[\w-]+-(realtime|process)\b|`+
		`had been acknowledged|fewer elements|had been non-empty|had been at least`),
	sentence(record.AnomalyCounterTooHigh, ` had been at most `),
	sentence(record.AnomalyWrongTotal, `, but the total must be `),
	sentence(record.AnomalyDuplicateID, ` had received the same ID `),
	sentence(record.AnomalyWatchMissed, ` missed revision `),
	sentence(record.AnomalyWatchOrder, ` was notified of revision .* after revision `),
	sentence(record.AnomalyWatchInvented, ` was notified by .*, but no write `),
	sentence(record.AnomalyLockHeldTwice, ` had held it with the lower token `),
	sentence(record.AnomalyTokenOrder, ` with token .* (had received the higher token|also received at) `),
	sentence(record.AnomalyLockNotFree, ` because it was reported as held`),
	sentence(record.AnomalySessionKeyGone, ` gone at .*, although .*session`),
	sentence(record.AnomalySessionKeyKept, `although it was gone for | had ended its session `),
	sentence(record.AnomalyQueueOrder, ` was ahead of it and was not dequeued before `),
	sentence(record.AnomalyQueueSkipped, ` was ahead of it and `),
	sentence(record.AnomalyNotLinearizable, `no ordering of the earlier operations`),
}

var outageSentences = []kindPattern{
	sentence(record.AnomalyNoCluster, `^No leader within|^Not all nodes served`),
	sentence(record.AnomalyNoProgress, `^Without a fault, only`),
	sentence(record.AnomalyOutage, `^No operation succeeded|none of \d+ operations succeeded|^No node was the leader`),
	sentence(record.AnomalyNodeOutage, `stopped serving after`),
	sentence(record.AnomalyNotSettled, `did not settle`),
	sentence(record.AnomalyOperationOutage, `^No [\w -]+ succeeded|final reads never succeeded|did not all succeed`),
	sentence(record.AnomalyLateNotification, ` notified too late `),
	sentence(record.AnomalyUnexpiredLease, ` was still held at `),
}

var (
	timeInText  = regexp.MustCompile(`\b(?:at|from|to|after|by|since) (\d+\.\d+) s\b`)
	countInText = regexp.MustCompile(`^Further keys .*?\((\d+)\)|^[\w-]+, ([\d,]+) times: `)
	stringValue = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

	exitText = regexp.MustCompile(`(?s)^\S+ (?:exited unexpectedly \((.*?)\)|crashed, and started again by itself|` +
		`detected that its state was corrupt and kept running): (.*?)` +
		`(?:\. It (?:had |cannot restart|was restarted|exited).*)?$`)
	exitsAgain     = regexp.MustCompile(`(\S+) exits each time`)
	firstStartExit = regexp.MustCompile(`(?s) \(([\w-]+): (?:((?:exit status|signal:) [^;]*); )?(.*?)\)` +
		`(?: \([\w-]+: |\. To repeat|\.$)`)
)

// readTimes returns the earliest and the latest time that a reason mentions.
func readTimes(r record.Reason) (since, at time.Duration) {
	var times []time.Duration
	for _, found := range timeInText.FindAllStringSubmatch(r.Text, -1) {
		if d, err := time.ParseDuration(found[1] + "s"); err == nil {
			times = append(times, d)
		}
	}
	switch {
	case len(times) == 0, len(times) == 1 && len(r.Proof) > 1 && r.At > 0:
		return 0, r.At
	case r.At > 0 || r.Verdict == record.Unavailable:
		return slices.Min(times), r.At
	}
	return slices.Min(times), slices.Max(times)
}

// readExit reads a sentence about a node that exited or logged a crash.
func readExit(a *record.Anomaly, text string) {
	a.Kind, a.Nodes = record.AnomalyExit, a.Nodes[:min(1, len(a.Nodes))]
	found := exitText.FindStringSubmatch(text)
	switch {
	case found == nil && strings.Contains(text, "reached its leadership limit"):
		a.Kind = record.AnomalyEarlyExit
		return
	case found == nil:
		a.Wording, a.Crash = text, &record.Crash{Line: strings.TrimPrefix(text, "A node crashed: ")}
		return
	case strings.Contains(text, "cannot restart"):
		a.Kind = record.AnomalyCannotRestart
	case strings.Contains(text, "state was corrupt and kept running"):
		a.Kind = record.AnomalyCorruptState
	case found[1] == "":
		a.Kind = record.AnomalyLoggedCrash
	}
	a.Nodes, a.Crash = strings.Fields(text)[:1], readCrash(found[1], strings.TrimSuffix(found[2], "."))
}

// readFirstStart reads a sentence about a cluster that did not survive a crash in its first start.
func readFirstStart(a *record.Anomaly, r record.Reason) {
	hits, outcome, _ := strings.Cut(r.Text, "The cluster did not recover")
	for _, quoted := range stringValue.FindAllString(hits, -1) {
		point, _ := strconv.Unquote(quoted)
		a.FirstStart = append(a.FirstStart, point)
	}
	if a.Kind = record.AnomalyNoCluster; a.FirstStart == nil {
		a.FirstStart = []string{""}
	}
	if dead := exitsAgain.FindStringSubmatch(outcome); dead != nil {
		outcome = outcome[max(0, strings.Index(outcome, " ("+dead[1]+": ")):]
	} else if r.Verdict != record.Violation { // a node that exited once and then ran does not explain the outage
		return
	}
	if found := firstStartExit.FindStringSubmatch(outcome); found != nil {
		a.Kind, a.Nodes, a.Crash = record.AnomalyCannotRestart, []string{found[1]}, readCrash(found[2], found[3])
	}
}

// readCrash reads the summary of a node's last output.
func readCrash(status, summary string) *record.Crash {
	c := &record.Crash{Status: status}
	if first, last, unrecognized := strings.Cut(summary, "last log line: "); unrecognized {
		c.FirstError, c.LastLine = strings.TrimSuffix(strings.TrimPrefix(first, "first error: "), "; "), last
	} else if summary != "it logged nothing" {
		c.Line = summary
	}
	return c
}
