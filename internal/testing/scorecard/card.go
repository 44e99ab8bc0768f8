package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/internal/campaign/knownbugs"
)

// A card lists the bugs of one product, and the searches that should find them.
type card struct {
	Control string `toml:"control"` // the system on which a replay must not show a bug
	// Corrupting is an optional operation of the workload that damages the data of every release under test.
	Corrupting string   `toml:"corrupting"`
	Searches   []search `toml:"search"`
	Bugs       []bug    `toml:"bug"`
}

type search struct {
	ID    string  `toml:"id"`
	Run   string  `toml:"run"`   // the arguments of "coup run" that describe the system and the clients
	Share float64 `toml:"share"` // of the time for its release
}

type bug struct {
	knownbugs.Bug          // only its ID, Signatures, Causes and Log
	Searches      []string `toml:"searches"` // those in which the symptom points to this bug; empty for all
	// Suspects holds prefixes, of which the name of the failure's culprit must have one. Without any, the culprit of a
	// bug with Causes must not involve maintenance.
	Suspects []string `toml:"suspects"`
	NodeLog  string   `toml:"node_log"` // a regular expression that must match the log of the failure's first node
	// NotInNodeLog is a regular expression that must not match that log.
	NotInNodeLog string `toml:"not_in_node_log"`
	// LastWrites means that only writes may be missing which were acknowledged as the first suspect struck. Earlier
	// faults do not matter then.
	LastWrites bool `toml:"last_writes"`
	// Unambiguous means that damaged data cannot cause the symptom. Any other bug counts only in a cluster without the
	// corrupting operation, and before any other sign of damage.
	Unambiguous bool   `toml:"unambiguous"`
	Unfixed     bool   `toml:"unfixed"` // the control has the bug too
	Needs       string `toml:"needs"`   // what a search must do to show it
}

// A sighting is a failure of one cluster of a search.
type sighting struct {
	checker.Failure
	search  string
	dir     string        // of the cluster's run
	number  int           // among the failures of that run, from 1
	after   time.Duration // since the search began
	tainted bool          // the cluster's data may have been damaged before
	since   time.Duration // the earliest last good observation of its symptoms
	nodeLog func() []byte
	control string // the result of the replay on card.Control
	// together holds the other symptoms of the same damage. They count for one bug at most.
	together []sighting
}

// The results of a control.
const (
	controlPassed    = "pass"
	controlFailed    = "same failure"
	controlUnrelated = "unrelated failure"
)

// decided reports whether the control has confirmed or refuted the sighting.
func (s sighting) decided() bool { return s.control == controlPassed || s.control == controlFailed }

// culprit returns the fault that caused the failure, or the one before it whose damage it revealed.
func (s sighting) culprit() string {
	switch {
	case len(s.Suspects) > 1 && s.Suspects[1].Latent:
		return s.Suspects[1].Fault
	case len(s.Suspects) > 0:
		return s.Suspects[0].Fault
	}
	return ""
}

// lastMoment is how close to the start of a crash a write counts as one of the last.
const lastMoment = 100 * time.Millisecond

func (b bug) matches(s sighting) bool {
	suspected := slices.ContainsFunc(b.Suspects, func(name string) bool { return strings.HasPrefix(s.culprit(), name) })
	if len(b.Suspects) == 0 {
		suspected = len(b.Causes) == 0 || !strings.Contains(s.culprit(), "+")
	}
	if b.LastWrites {
		suspected = len(s.Suspects) > 0 && !strings.Contains(s.Suspects[0].Fault, "+") &&
			(s.since-s.Suspects[0].At).Abs() < lastMoment
	}
	s.FormerSignature, s.FormerCause, s.Alias = "", "", "" // they are broader
	return b.Is(s.Failure) && suspected && (len(b.Searches) == 0 || slices.Contains(b.Searches, s.search)) &&
		(b.NodeLog == "" || regexp.MustCompile(b.NodeLog).Match(s.nodeLog())) &&
		(b.NotInNodeLog == "" || !regexp.MustCompile(b.NotInNodeLog).Match(s.nodeLog()))
}

// identify returns the bug that a sighting shows, or why it counts for none.
func (c card) identify(s sighting) (id string, err error) {
	matching := slices.DeleteFunc(slices.Clone(c.Bugs), func(b bug) bool { return !b.matches(s) })
	switch {
	case len(matching) == 0:
		return "", fmt.Errorf("no bug has the signature %q with the cause %q", s.Signature, s.Cause)
	case len(matching) > 1:
		return "", fmt.Errorf("%q may be %s or %s", s.Signature, matching[0].ID, matching[1].ID)
	case s.tainted && !matching[0].Unambiguous:
		return "", fmt.Errorf("%q may be %s, or follow from earlier damage", s.Signature, matching[0].ID)
	}
	found := matching[0]
	for _, b := range c.Bugs {
		if b.ID != found.ID && !found.Unambiguous && slices.ContainsFunc(s.together, b.matches) {
			return "", fmt.Errorf("%q may be %s, or another symptom of %s", s.Signature, found.ID, b.ID)
		}
	}
	return found.ID, nil
}

// score returns a table of the bugs, and the number that were found and confirmed by their control.
func (c card) score(found map[string]sighting) (table string, count int) {
	rows := []string{"| bug | search | found after | control | signature and cause, or what it needs |",
		"|---|---|---|---|---|"}
	for _, b := range c.Bugs {
		s, seen := found[b.ID]
		if !seen {
			rows = append(rows, fmt.Sprintf("| %s | | not found | | needs %s |", b.ID, b.Needs))
			continue
		}
		if s.control == controlPassed || b.Unfixed {
			count++
		}
		rows = append(rows, fmt.Sprintf("| %s | %s | %s | %s | %s; %s |", b.ID, s.search, s.after.Round(time.Second),
			s.control, s.Signature, s.Cause))
	}
	return strings.Join(rows, "\n"), count
}

// undecided returns the bugs that were seen, and that only lack the result of a control.
func (c card) undecided(found map[string]sighting) (ids []string) {
	for _, b := range c.Bugs {
		if s, seen := found[b.ID]; seen && !s.decided() && !b.Unfixed {
			ids = append(ids, b.ID)
		}
	}
	return ids
}
