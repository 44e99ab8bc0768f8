package judge

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/results/rundir"
)

// applyWaivers turns the doubts that the system accepts into warnings, and says how to accept the others. A run that
// has not finished keeps all its doubts, because they stand in for the checks that it did not reach.
func applyWaivers(w *rundir.Waivers, e record.Evidence, report *checker.Report) {
	if w == nil || !finished(e) {
		return
	}
	wanted := slices.Clone(w.Doubts)
	var kept []record.Reason
	for _, r := range report.Reasons {
		switch {
		case !waivable(r):
		case slices.Contains(w.Doubts, r.Doubt):
			record.Warn(report.Scope, fmt.Sprintf("The doubt %s is accepted: %s", r.Doubt, format.FirstSentence(r.Text)))
			continue
		case r.Waiver == "" && !slices.Contains(wanted, r.Doubt):
			wanted = append(wanted, r.Doubt)
		}
		kept = append(kept, r)
	}
	for i, r := range kept {
		if waivable(r) && r.Waiver == "" {
			kept[i].Waiver = acceptance(wanted, w.InGo)
		}
	}
	if len(kept) < len(report.Reasons) {
		report.Verdict = record.Decide(kept)
		for i, result := range report.Checkers {
			others := func(r record.Reason) bool { return r.Checker != result.Name }
			report.Checkers[i].Verdict = record.Decide(slices.DeleteFunc(slices.Clone(kept), others))
		}
	}
	report.Reasons = append([]record.Reason{}, kept...)
}

func waivable(r record.Reason) bool {
	return r.Verdict == record.Inconclusive && doubt.Acceptable(r.Doubt)
}

// finished reports whether a run has healed all its faults, and done its final reads.
func finished(e record.Evidence) bool {
	unhealed := func(f record.Fault) bool { return f.Healing == record.NotHealed }
	return e.Complete() && e.Timeline.Final > 0 && !slices.ContainsFunc(e.Faults, unhealed)
}

// acceptance returns the waiver that accepts some doubts.
func acceptance(doubts []string, inGo bool) string {
	var quoted []string
	for _, id := range doubts {
		quoted = append(quoted, strconv.Quote(id))
	}
	if inGo {
		return fmt.Sprintf("set `AcceptedDoubts: []string{%s}` in the Server", strings.Join(quoted, ", "))
	}
	return fmt.Sprintf("set `accepted_doubts = [%s]` in the system file", strings.Join(quoted, ", "))
}

var (
	// listSetting matches the part of a waiver that gives a key of the system file a list of strings.
	listSetting = regexp.MustCompile("^(.*`\\w+ = \\[)(\".*\")(\\]`.*)$")
	listItem    = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)
)

// mergeLists returns one waiver for two that set the same key to a list, because a TOML file may have it only once.
func mergeLists(one, other string) (merged string, ok bool) {
	a := listSetting.FindStringSubmatch(one)
	b := listSetting.FindStringSubmatch(other)
	if a == nil || b == nil || a[1] != b[1] {
		return one, one == other
	}
	items := listItem.FindAllString(a[2], -1)
	for _, item := range listItem.FindAllString(b[2], -1) {
		if !slices.Contains(items, item) {
			items = append(items, item)
		}
	}
	return a[1] + strings.Join(items, ", ") + a[3], true
}

// Waivers returns the distinct waivers of some reasons.
func Waivers(reasons []record.Reason) (waivers []string) {
next:
	for _, r := range reasons {
		if r.Waiver == "" {
			continue
		}
		for i, earlier := range waivers {
			if merged, ok := mergeLists(earlier, r.Waiver); ok {
				waivers[i] = merged
				continue next
			}
		}
		waivers = append(waivers, r.Waiver)
	}
	return waivers
}
