package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/campaign/knownbugs"
	"coup/internal/process"
)

// A try is the result of one run.
type try struct {
	Run     string         `json:"run"` // the arguments of coup
	Verdict record.Verdict `json:"verdict"`
	Reason  record.Reason  `json:"reason"` // the first one
	// Failures include the known ones, which do not fail a default run. The record keeps them, so that a signature
	// that is added to a bug later can be looked up without another run.
	Failures []checker.Failure `json:"failures,omitempty"`
	Notes    []string          `json:"notes,omitempty"` // of the verdict's scope
	Took     time.Duration     `json:"took_ns"`
	Stopped  bool              `json:"stopped,omitempty"` // it was interrupted because it had shown the bug
}

// counts reports whether the try says anything about the bug. Other verdicts mean that the run itself went wrong.
func (t try) counts(b knownbugs.Bug) bool {
	return t.Verdict == b.Verdict || t.Verdict == record.Violation || t.Verdict == record.Pass
}

// A runner runs tries, and records those that count so that they are not repeated.
type runner struct {
	coup string // path of the program
	path string // of the record; empty for none
	done map[string]try
	// results is the directory that keeps the evidence of each try. If it is empty, the evidence is removed.
	results string
}

// open reads the record. It ignores a truncated line.
func open(coup, path string) (*runner, error) {
	r := &runner{coup: coup, path: path, done: map[string]try{}}
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		var t try
		if json.Unmarshal([]byte(line), &t) == nil {
			r.done[t.Run] = t
		}
	}
	return r, nil
}

func (r *runner) measure(b knownbugs.Bug, count int) (measured rates, err error) {
	if measured.run, err = r.rate(b, b.Run, count); err == nil {
		measured.control, err = r.rate(b, b.Control, count)
	}
	return measured, err
}

// tryDefault runs the default command until it shows the bug, and describes the result.
func (r *runner) tryDefault(b knownbugs.Bug, duration time.Duration, seed uint64) (string, error) {
	arguments := fmt.Sprintf("run %s --seed %d", b.DefaultRun(duration), seed)
	if t := r.done[arguments]; t.Stopped && !slices.ContainsFunc(t.Failures, b.Is) { // the bug's signature has changed
		delete(r.done, arguments)
	}
	t, err := r.try(arguments, b.Is, func(t try) bool { return t.Verdict != record.Harness || len(t.Failures) > 0 })
	switch {
	case err != nil:
		return "", err
	case slices.ContainsFunc(t.Failures, b.Is):
		return fmt.Sprintf("found by signature (%.0f min)", math.Ceil(t.Took.Minutes())), nil
	case b.Note != "" && slices.ContainsFunc(t.Notes, func(note string) bool { return strings.Contains(note, b.Note) }):
		return "found as a note", nil
	case len(t.Failures) > 0:
		return "another failure", nil
	case t.Verdict == record.Pass:
		return "missed", nil
	}
	return string(t.Verdict), nil
}

// rate tries successive seeds until the wanted number of tries count, or as many do not.
func (r *runner) rate(b knownbugs.Bug, arguments string, count int) (string, error) {
	detected, counted := 0, 0
	for seed := 1; counted < count && seed <= 2*count; seed++ {
		t, err := r.try(fmt.Sprintf("run %s --seed %d", arguments, seed), nil, func(t try) bool { return t.counts(b) })
		if err != nil {
			return "", err
		}
		if t.counts(b) {
			counted++
		}
		if b.Matches(t.Verdict, t.Reason) {
			detected++
		}
	}
	return fmt.Sprintf("%d of %d", detected, counted), nil
}

// try runs coup unless the record has the result. It records the result if counts accepts it. Unless wanted is nil, the
// run is a search, which ends as soon as it has found such a failure.
func (r *runner) try(arguments string, wanted func(checker.Failure) bool, counts func(try) bool) (t try, err error) {
	if t, found := r.done[arguments]; found {
		return t, nil
	}
	results, err := os.MkdirTemp(r.results, "track-record-")
	if err != nil {
		return t, err
	}
	if r.results == "" {
		defer os.RemoveAll(results)
	} else {
		defer log.Printf("  results: %s", results)
	}
	if err := os.Chmod(results, 0o755); err != nil { // a node may switch to another user and still read its files there
		return t, err
	}
	log.Printf("coup %s", arguments)
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	if wanted != nil {
		go func() {
			defer stop()
			await(ctx, results, wanted)
		}()
	}
	child, err := process.Child{Program: r.coup, Standalone: wanted != nil,
		Arguments: append(words(arguments), "--json", "--results", results)}.Run(ctx, context.Background())
	var report checker.Report
	if err == nil {
		err = child.Decode(&report)
	}
	if err != nil {
		return t, fmt.Errorf("no verdict: %w", err)
	}
	t = try{Run: arguments, Verdict: report.Verdict, Failures: report.DistinctFailures, Took: child.Took,
		Stopped: ctx.Err() != nil}
	if wanted != nil { // the verdict of a search has only the first cause of each signature
		for _, f := range failuresIn(results) {
			same := func(other checker.Failure) bool { return other.Signature == f.Signature && other.Cause == f.Cause }
			if wanted(f) || !slices.ContainsFunc(t.Failures, same) {
				t.Failures = append(t.Failures, f)
			}
		}
	}
	if len(report.Reasons) > 0 {
		t.Reason = report.Reasons[0]
	}
	if report.Scope != nil {
		t.Notes = report.Scope.Notes
	}
	log.Printf("  %s after %.0f s. %s", t.Verdict, t.Took.Seconds(), t.Reason.Text)
	for _, f := range t.Failures {
		log.Printf("  signature %q, cause %q", f.Signature, f.Cause)
	}
	if counts(t) && wanted != nil { // the other bugs of a release have the same default run
		r.done[arguments] = t
	}
	if !counts(t) || r.path == "" {
		return t, nil
	}
	return t, r.record(t)
}

// await returns when a run in a results directory has a wanted failure, or ctx is done.
func await(ctx context.Context, results string, wanted func(checker.Failure) bool) {
	for ctx.Err() == nil && !slices.ContainsFunc(failuresIn(results), wanted) {
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

// failuresIn returns the failures of all finished runs in a results directory.
func failuresIn(results string) (all []checker.Failure) {
	dir := os.DirFS(results)
	verdicts, _ := fs.Glob(dir, "runs/*/*/verdict.json")
	for _, path := range verdicts {
		var report checker.Report
		if text, err := fs.ReadFile(dir, path); err == nil && json.Unmarshal(text, &report) == nil {
			all = append(all, report.DistinctFailures...)
		}
	}
	return all
}

func (r *runner) record(t try) error {
	line, err := json.Marshal(t)
	if err != nil {
		return err
	}
	file, err := os.OpenFile(r.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(file, "\n%s\n", line) // the previous line may be truncated
	return errors.Join(err, file.Close())
}

var word = regexp.MustCompile(`'[^']*'|\S+`)

// words splits arguments at spaces, except inside a word in single quotes, such as a fault at a crash point.
func words(arguments string) []string {
	all := word.FindAllString(arguments, -1)
	for i := range all {
		all[i] = strings.Trim(all[i], "'")
	}
	return all
}
