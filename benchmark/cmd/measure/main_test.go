package main

import (
	"slices"
	"strings"
	"testing"

	"coup/benchmark/node"
)

// Catches a held-out bug that enters the runs on which coup is tuned.
func TestHeldOutBugsRunOnlyOnRequest(t *testing.T) {
	bugs, err := parseBugs("")
	if err != nil || len(bugs) != len(node.Bugs)+1 || slices.ContainsFunc(bugs, node.Bug.IsHeldOut) {
		t.Errorf("the default is %q; error: %v", bugs, err)
	}
	var want []node.Bug
	for _, c := range node.HeldOut {
		if _, err := node.ParseBug(string(c.Bug)); err != nil {
			t.Errorf("the node would not start: %v", err)
		}
		want = append(want, c.Bug)
	}
	if bugs, err = parseBugs("held-out,none"); err != nil || !slices.Equal(bugs, append(want, "")) {
		t.Errorf("held-out,none selects %q; error: %v", bugs, err)
	}
}

// Catches a sealed bug that enters another set, or whose result is shown on its own.
func TestSealedBugsRunOnlyOnRequest(t *testing.T) {
	for _, list := range []string{"", "tuning,held-out"} {
		if bugs, err := parseBugs(list); err != nil || slices.ContainsFunc(bugs, node.Bug.IsSealed) {
			t.Errorf("%q selects %q; error: %v", list, bugs, err)
		}
	}
	bugs, err := parseBugs("sealed,sealed-roles")
	if err != nil || len(bugs) != len(node.Sealed)+len(node.SealedRoles) {
		t.Fatalf("the sealed sets are %q; error: %v", bugs, err)
	}
	text := table([]*contender{{results: []result{{bug: bugs[0], verdict: "violation"}}}}, bugs, options{})
	if !strings.Contains(text, "sealed set | 1 of 1 ") || strings.Contains(text, string(bugs[0])) {
		t.Errorf("the table must show only the total:\n%s", text)
	}
	for _, bug := range bugs {
		if _, err := node.ParseBug(string(bug)); err != nil {
			t.Errorf("the node would not start: %v", err)
		}
	}
}
