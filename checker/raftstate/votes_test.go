package raftstate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/checkertest"
	"coup/checker/record"
)

func TestVotes(t *testing.T) {
	at := func(seconds int, node string, term uint64, vote string) record.Observation {
		return record.Observation{
			Asked: time.Duration(seconds) * time.Second, Time: time.Duration(seconds)*time.Second + time.Millisecond,
			Node: node, Role: "follower", Term: term, Vote: vote,
		}
	}
	late := at(1, "n1", 1, "")
	late.Asked, late.Time = 500*time.Millisecond, 3*time.Second
	wiped, wipedLater := at(2, "n1", 1, ""), at(4, "n1", 0, "")
	wiped.Wiped, wipedLater.Wiped = 1, 1
	unsaved := at(1, "n1", 5, "n2")
	unsaved.Unsaved = true
	unreported := record.Observation{Asked: 2 * time.Second, Time: 2 * time.Second, Node: "n1", Role: "follower",
		Unsaved: true}
	for _, c := range []struct {
		name   string
		seen   []record.Observation
		broken string // the expected anomaly; empty for a correct sequence
	}{
		{"votes in later terms", []record.Observation{at(1, "n1", 1, "n2"), at(2, "n1", 2, ""), at(3, "n1", 2, "n3")}, ""},
		{"each node for another", []record.Observation{at(1, "n1", 1, "n2"), at(2, "n2", 1, "n3")}, ""},
		{"silence between", []record.Observation{at(1, "n1", 1, "n2"), {Node: "n1", Error: "no response"},
			at(3, "n1", 1, "n2")}, ""},
		{"a response that was under way", []record.Observation{at(1, "n1", 1, "n2"), late}, ""},
		{"a forgotten vote in a restart", []record.Observation{at(1, "n1", 4, "n2"), at(2, "n1", 4, "")},
			"vote-changed n1 n2 at 2.001s"},
		{"two votes in a term", []record.Observation{at(1, "n1", 4, "n2"), at(2, "n1", 4, "n3")},
			"vote-changed n1 n2 n3 at 2.001s"},
		{"a node that was wiped", []record.Observation{at(1, "n1", 4, "n2"), wiped}, ""},
		{"one that forgot after it was wiped", []record.Observation{wiped, at(3, "n1", 4, "n2"), wipedLater},
			"term-went-back n1 at 4.001s"},
		{"a term forgotten", []record.Observation{at(1, "n1", 4, "n2"), at(2, "n1", 3, "n2")},
			"term-went-back n1 at 2.001s"},
		{"a term and a vote that were lost before they were on disk", []record.Observation{unsaved, at(2, "n1", 4, "n1"),
			at(3, "n1", 5, "n3")}, ""},
		{"a vote that an unsaved one contradicts", []record.Observation{at(0, "n1", 5, "n3"), unsaved},
			"vote-changed n1 n3 n2 at 1.001s"},
		{"a node that does not say its term for a moment", []record.Observation{at(1, "n1", 5, "n2"), unreported,
			at(3, "n1", 5, "n2")},
			""},
	} {
		t.Run(c.name, func(t *testing.T) {
			finding := Votes(c.seen)
			require.Equal(t, c.broken, checkertest.Facts(finding))
		})
	}
}
