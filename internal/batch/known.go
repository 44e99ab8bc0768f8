package batch

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/internal/format"
	"coup/internal/process"
)

// Known is what a profile says of a cell beside its command.
type Known struct {
	// Expect is the verdict to which the cell comes because of something that is known; empty where nothing is.
	Expect checker.Verdict `json:"expect,omitempty"`
	Link   string          `json:"link,omitempty"` // where that was documented or published
	Bug    bool            `json:"bug,omitempty"`  // it was published as a bug; else the makers document it
	// Checkers are those that see it; any may when there is none. What another one finds is news.
	Checkers []string `json:"checkers,omitempty"`
	// Prepare is a command that must have been done once, before the first cell that names it.
	Prepare []string `json:"prepare,omitempty"`
	// Lasts is how long it runs; 0 for an equal share of what the others leave of the budget.
	Lasts time.Duration `json:"lasts_ns,omitempty"`
}

// readKnown takes the keys of a cell that are no flags of its command.
func readKnown(keys map[string]any) (k Known, err error) {
	text := func(name string) string {
		value, is := keys[name].(string)
		if keys[name] != nil && (!is || value == "") {
			err = fmt.Errorf("%s: write one text", name)
		}
		delete(keys, name)
		return value
	}
	k.Expect, k.Link = checker.Verdict(text("expect")), text("link")
	texts := func(name string) (all []string) {
		values, is := keys[name].([]any)
		for _, value := range values {
			text, _ := value.(string)
			all = append(all, text)
		}
		if keys[name] != nil && (!is || len(all) == 0 || slices.Contains(all, "")) {
			err = fmt.Errorf(`%s: write a list of texts, such as ["a", "b"]`, name)
		}
		delete(keys, name)
		return all
	}
	k.Checkers, k.Prepare = texts("checkers"), texts("prepare")
	if lasts := text("lasts"); lasts != "" {
		if k.Lasts, _ = time.ParseDuration(lasts); k.Lasts <= 0 {
			err = fmt.Errorf("lasts = %q: write a time such as 10m", lasts)
		}
	}
	if bug, said := keys["bug"]; said {
		if k.Bug, said = bug.(bool); !said {
			err = errors.New("bug: write true or false")
		}
		delete(keys, "bug")
	}
	switch {
	case err != nil:
		return k, err
	case k.Expect != "" && !slices.Contains([]checker.Verdict{checker.Violation, checker.Unavailable}, k.Expect):
		return k, fmt.Errorf("expect = %q: use %s or %s", k.Expect, checker.Violation, checker.Unavailable)
	case (k.Expect == "") != (k.Link == "") || k.Expect == "" && (k.Checkers != nil || k.Bug):
		return k, fmt.Errorf("expect and link belong together: what is known, and where it was documented or published")
	}
	return k, nil
}

// AsExpected reports whether a cell came to what is known of it: that is no news.
func (r Result) AsExpected() bool {
	other := func(name string) bool { return !slices.Contains(r.Checkers, name) }
	return r.Expect != "" && r.Verdict == r.Expect && (r.Checkers == nil || !slices.ContainsFunc(r.SeenBy, other))
}

// known says what is known of a cell, and whether it showed.
func (r Result) known() string {
	switch {
	case r.Expect == "":
		return ""
	case r.AsExpected():
		return "known: " + r.Link
	case r.Verdict == checker.Pass:
		return "known, and did not show: " + r.Link
	}
	return "something else is known: " + r.Link
}

// prepare does what must have been done before a cell, unless an earlier one had it done.
func (b Batch) prepare(ctx context.Context, c Cell, done map[string]bool) error {
	line := strings.Join(c.Prepare, " ")
	if line == "" || done[line] {
		return nil
	}
	said, err := process.CombinedTail(exec.CommandContext(ctx, c.Prepare[0], c.Prepare[1:]...))
	if err != nil {
		return fmt.Errorf("%s: %w: %s", line, err, format.LastLine(string(said)))
	}
	done[line] = true
	return nil
}
