package batch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/campaign/knownbugs"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/internal/judge/outcome"
	"coup/internal/plaintext"
	"coup/internal/process"
)

// Known holds a cell's settings other than its command, mainly the failure that it is expected to find.
type Known struct {
	// Expect is the verdict that a known problem causes. It is empty if the cell should pass.
	Expect record.Verdict `json:"expect,omitempty"`
	Link   string         `json:"link,omitempty"` // where the problem is documented or published
	Bug    bool           `json:"bug,omitempty"`  // a published bug, as opposed to a documented limitation
	// Checkers lists the checkers that detect the problem; empty means any. A finding of another checker is unexpected.
	Checkers []string `json:"checkers,omitempty"`
	// ReasonPattern is a regular expression that a reason of each failure must match. Empty matches any reason.
	ReasonPattern string `json:"says,omitempty"`
	// Entries lists known failures by signature: those of the cell, and then those of the whole profile.
	Entries []checker.KnownFailure `json:"known_failures,omitempty"`
	// Prepare is a command that runs once, before the first cell that names it.
	Prepare []string `json:"prepare,omitempty"`
	// Lasts is the cell's duration. 0 means an equal share of the budget that the fixed-duration cells leave.
	Lasts time.Duration `json:"lasts_ns,omitempty"`
}

// readKnown parses and removes the keys of a cell that are not flags of its command.
func readKnown(keys map[string]any) (k Known, err error) {
	text := func(name string) string {
		value, is := keys[name].(string)
		if keys[name] != nil && (!is || value == "") {
			err = fmt.Errorf("%s: must be a string", name)
		}
		delete(keys, name)
		return value
	}
	k.Expect, k.Link = record.Verdict(text("expect")), text("link")
	k.ReasonPattern = text("says")
	if _, invalid := regexp.Compile(k.ReasonPattern); invalid != nil {
		err = fmt.Errorf("says = %q: %w", k.ReasonPattern, invalid)
	}
	texts := func(name string) (all []string) {
		values, is := keys[name].([]any)
		for _, value := range values {
			text, _ := value.(string)
			all = append(all, text)
		}
		if keys[name] != nil && (!is || len(all) == 0 || slices.Contains(all, "")) {
			err = fmt.Errorf(`%s: must be a list of strings, such as ["a", "b"]`, name)
		}
		delete(keys, name)
		return all
	}
	k.Checkers, k.Prepare = texts("checkers"), texts("prepare")
	if lasts := text("lasts"); lasts != "" {
		if k.Lasts, _ = plaintext.ParseDuration(lasts); k.Lasts <= 0 {
			err = fmt.Errorf("lasts = %q: use a duration such as 10m", lasts)
		}
	}
	if bug, ok := keys["bug"]; ok {
		if k.Bug, ok = bug.(bool); !ok {
			err = errors.New("bug: must be true or false")
		}
		delete(keys, "bug")
	}
	if tables, listed := keys[failure.Table]; listed {
		delete(keys, failure.Table)
		var invalid error
		k.Entries, invalid = readEntries(tables)
		err = cmp.Or(err, invalid)
	}
	id := text("known")
	switch {
	case err != nil:
		return k, err
	case id != "" && (k.Expect != "" || k.Link != "" || k.Checkers != nil || k.ReasonPattern != "" || k.Bug):
		return k, errors.New("known replaces expect, link, checkers, says and bug: remove those keys")
	case id != "":
		bug, err := knownbugs.Find(id)
		known := expectation(bug)
		known.Prepare, known.Lasts, known.Entries = k.Prepare, k.Lasts, k.Entries
		return known, err
	case k.Expect != "" && !slices.Contains([]record.Verdict{record.Violation, record.Unavailable}, k.Expect):
		return k, fmt.Errorf("expect = %q: use %s or %s", k.Expect, record.Violation, record.Unavailable)
	case (k.Expect == "") != (k.Link == "") || k.Expect == "" && (k.Checkers != nil || k.ReasonPattern != "" || k.Bug):
		return k, fmt.Errorf("expect and link must be set together: the expected verdict, and where the failure is documented")
	}
	return k, nil
}

// AsExpected reports whether a cell failed in the way that its profile expects, which does not fail the batch.
func (r Result) AsExpected() bool {
	if r.Listed != nil {
		return true
	}
	pattern, err := regexp.Compile(r.ReasonPattern)
	if err != nil || r.Untested != "" || r.ReasonPattern != "" && !slices.ContainsFunc(r.Reasons, pattern.MatchString) {
		return false
	}
	return r.Expect != "" && r.Verdict == r.Expect && len(r.unlistedCheckers()) == 0
}

// unlistedCheckers returns the checkers that reported the cell's failure, although Checkers does not allow them to.
func (r Result) unlistedCheckers() []string {
	return slices.DeleteFunc(slices.Clone(r.SeenBy), func(name string) bool {
		return r.Checkers == nil || slices.Contains(r.Checkers, name)
	})
}

// known describes the cell's expected failure and whether it occurred.
func (r Result) known() string {
	switch {
	case r.Listed != nil:
		return "known: " + strings.Join(r.Listed, ", ")
	case r.Expect == "":
		return r.Sought
	case r.AsExpected():
		return "known: " + r.Link
	case r.Verdict == record.Pass:
		return "known failure, not reproduced: " + r.Link
	case r.Untested != "":
		return fmt.Sprintf("not the known failure, because %s: %s", r.Untested, r.Link)
	case r.Verdict == r.Expect && len(r.unlistedCheckers()) > 0:
		return fmt.Sprintf("not the known failure, because %s reported it, and checkers lists only %s: %s",
			strings.Join(r.unlistedCheckers(), ", "), strings.Join(r.Checkers, ", "), r.Link)
	}
	return "a different failure is known: " + r.Link
}

// unexpected names a failure of a command that is neither listed nor described by ReasonPattern, or returns "".
func (k Known) unexpected(t outcome.Outcome) string {
	pattern, err := regexp.Compile(k.ReasonPattern)
	if err != nil || k.ReasonPattern == "" {
		return ""
	}
	var described, others []checker.Failure
	add := func(failures []checker.Failure, reasons []record.Reason) {
		for _, f := range failures {
			matches := func(i int) bool { return i < len(reasons) && pattern.MatchString(reasons[i].Text) }
			if slices.ContainsFunc(f.Reasons, matches) || len(f.Proof) > 0 && pattern.MatchString(f.Proof[0]) {
				described = append(described, f)
			} else if !k.lists(f) {
				others = append(others, f)
			}
		}
	}
	add(t.DistinctFailures, t.AllReasons())
	for _, run := range t.Runs() {
		add(run.DistinctFailures, run.Reasons)
	}
	for _, f := range others {
		if !slices.ContainsFunc(described, func(d checker.Failure) bool { // one bug causes several kinds of cycles
			return failure.Similar(d, f) || d.Kind == record.AnomalyIsolation && f.Kind == d.Kind
		}) {
			return fmt.Sprintf("the failure %q does not match says", f.Signature)
		}
	}
	return ""
}

// lists reports whether a failure is known, by an entry of its run or of the cell.
func (k Known) lists(f checker.Failure) bool { return outcome.LinkOf(f, k.Entries) != "" }

// prepare does the work that a cell needs, but that must not count against its time. On a fresh machine, the first
// build of an image may take longer than a cell or a replay is allowed to.
func (b Batch) prepare(ctx context.Context, c Cell) error {
	if err := b.runPrepare(ctx, c); err != nil {
		return err
	}
	if c.BuildImages != nil {
		c.BuildImages(ctx, b.Results)
	}
	return nil
}

// runPrepare runs a cell's Prepare command, unless it has already run for an earlier cell.
func (b Batch) runPrepare(ctx context.Context, c Cell) error {
	line := strings.Join(c.Prepare, " ")
	if line == "" || b.prepared[line] {
		return nil
	}
	output, err := process.CombinedTail(exec.CommandContext(ctx, c.Prepare[0], c.Prepare[1:]...))
	if err != nil {
		return fmt.Errorf("%s: %w: %s", line, err, format.LastLine(string(output)))
	}
	b.prepared[line] = true
	return nil
}
