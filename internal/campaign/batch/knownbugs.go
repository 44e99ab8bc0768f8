package batch

import (
	"time"

	"coup/internal/campaign/knownbugs"
)

// expectation returns what a cell that reproduces a known bug expects.
func expectation(b knownbugs.Bug) Known {
	return Known{Expect: b.Verdict, Link: b.Link, Bug: !b.Documented, Checkers: b.Checkers,
		ReasonPattern: b.ReasonPattern}
}

// knownBugCells returns a cell for each known bug that is marked for the campaign. The cells run in network namespaces,
// where every node can lose power, and for longer than the track record's runs.
func knownBugCells() (cells []Cell, err error) {
	for _, b := range knownbugs.All() {
		if b.Campaign == "" {
			continue
		}
		command := b.Spec().Unset("duration").With("env", "netns")
		c := Cell{Name: "run " + b.ID, Command: command.Args(), Known: expectation(b)}
		if c.Lasts, err = time.ParseDuration(b.Campaign); err != nil {
			return nil, err
		}
		cells = append(cells, c)
	}
	return cells, nil
}
