package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/internal/testing/knownbugs"
)

// A card lists the bugs of one product, and the searches that should find them.
type card struct {
	Control  string   `toml:"control"` // the system on which a replay must not show a bug
	Searches []search `toml:"search"`
	Bugs     []bug    `toml:"bug"`
}

type search struct {
	ID    string  `toml:"id"`
	Run   string  `toml:"run"`   // the arguments of "coup run" that describe the system and the clients
	Share float64 `toml:"share"` // of the time for its release
}

type bug struct {
	knownbugs.Bug          // only its ID, Signatures, Causes and Log
	Suspect       string   `toml:"suspect"`  // the maintenance operation that the first suspect must be aimed at
	Searches      []string `toml:"searches"` // those in which the symptom points to this bug; empty for all
	Unfixed       bool     `toml:"unfixed"`  // the control has the bug too
	Needs         string   `toml:"needs"`    // what a search must do to show it
}

// A sighting is a failure of one cluster of a search.
type sighting struct {
	checker.Failure
	search  string
	dir     string        // of the cluster's run
	number  int           // among the failures of that run, from 1
	after   time.Duration // since the search began
	control string        // the result of the replay on card.Control
}

// The results of a control.
const (
	controlPassed = "pass"
	controlFailed = "same failure"
)

// identify returns the first bug that matches a sighting, so that no failure counts for two.
func (c card) identify(s sighting) (id string, known bool) {
	for _, b := range c.Bugs {
		suspected := b.Suspect == "" || len(s.Suspects) > 0 && strings.HasPrefix(s.Suspects[0].Fault, b.Suspect+"+")
		if b.Is(s.Failure) && suspected && (len(b.Searches) == 0 || slices.Contains(b.Searches, s.search)) {
			return b.ID, true
		}
	}
	return "", false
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
