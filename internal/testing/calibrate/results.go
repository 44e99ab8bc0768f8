package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"coup/checker/record"
)

// A result is the verdict of one run, with the rules that kept it from passing.
type result struct {
	subject string
	verdict record.Verdict
	rules   []string
	repeat  string   // the command that repeats the run
	known   []string // the links of real bugs that explain all of its failures
}

// accuses reports whether the run has a failure that may be a false alarm.
func (r result) accuses() bool {
	return len(r.known) == 0 && (r.verdict == record.Violation || r.verdict == record.Unavailable)
}

func (r result) label() string {
	if len(r.known) > 0 {
		return fmt.Sprintf("known bug (%s)", strings.Join(r.known, ", "))
	}
	return string(r.verdict)
}

// parseResult reads a verdict.json. exit is the error of coup's process.
func parseResult(subject string, verdict []byte, exit error) result {
	var stored struct {
		Verdict record.Verdict
		Reasons []record.Reason
	}
	if err := json.Unmarshal(verdict, &stored); err != nil || (stored.Verdict == record.Pass) != (exit == nil) {
		return result{subject: subject, verdict: record.Harness, rules: []string{"no verdict that matches the exit code"}}
	}
	r := result{subject: subject, verdict: stored.Verdict}
	for _, reason := range stored.Reasons {
		rule := cmp.Or(reason.Doubt, reason.Rule, reason.Checker)
		if reason.Anomaly != nil {
			rule += ": " + string(reason.Anomaly.Kind)
		}
		if reason.Verdict != record.Pass && !slices.Contains(r.rules, rule) {
			r.rules = append(r.rules, rule)
		}
	}
	return r
}

// table counts the verdicts and rules of each subject, in Markdown.
func table(title string, subjects []subject, results []result) string {
	text := fmt.Sprintf("\n| %s | verdicts | rules |\n|---|---|---|\n", title)
	for _, s := range subjects {
		verdicts, rules := map[string]int{}, map[string]int{}
		for _, r := range results {
			if r.subject != s.name {
				continue
			}
			verdicts[r.label()]++
			for _, rule := range r.rules {
				rules[rule]++
			}
		}
		text += fmt.Sprintf("| %s | %s | %s |\n", s.name, counted(verdicts), counted(rules))
	}
	return text
}

// repeats lists the runs that did not pass with their commands, in Markdown.
func repeats(results []result) string {
	var text string
	for _, r := range results {
		if r.verdict != record.Pass {
			text += fmt.Sprintf("\n* %s: `%s`\n", r.label(), r.repeat)
		}
	}
	return text
}

func counted(counts map[string]int) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		all = append(all, fmt.Sprint(counts[name], " ", name))
	}
	return strings.Join(all, ", ")
}

// check returns an error if a run accused its system, or fewer than target percent passed. Runs that met a known bug
// do not count, since their system was not correct.
func check(title string, results []result, target int) error {
	var runs, passed, accused int
	for _, r := range results {
		if len(r.known) > 0 {
			continue
		}
		runs++
		if r.verdict == record.Pass {
			passed++
		} else if r.accuses() {
			accused++
		}
	}
	if accused > 0 || passed == 0 || 100*passed < target*runs {
		return fmt.Errorf("%s: %d of %d runs passed, and %d accused their system; the targets are %d%% and none",
			title, passed, runs, accused, target)
	}
	return nil
}
