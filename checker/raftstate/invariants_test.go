package raftstate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/checkertest"
	"coup/checker/record"
	"coup/history"
)

func following(node string, term uint64, ms int) record.Observation {
	return record.Observation{Asked: at(ms), Time: at(ms + 1), Node: node, Role: "follower", Term: term}
}

// rewound marks an observation as coming from a node that was wiped.
func rewound(o record.Observation) record.Observation {
	o.Wiped = 1
	return o
}

func reigned(o record.Observation, terms ...uint64) record.Observation {
	for _, term := range terms {
		o.Reigns = append(o.Reigns, record.Leadership{Term: term, Over: true})
	}
	return o
}

func answered(op history.Op, node string, term uint64) history.Op {
	op.Node, op.Term = node, term
	return op
}

// Catches nodes whose states differ after applying the same entry, and a false alarm for states at different entries.
func TestStates(t *testing.T) {
	at := func(o record.Observation, applied, state uint64) record.Observation {
		if o.Applied = applied; state != 0 {
			o.State = record.NumericHash(state)
		}
		return o
	}
	for name, c := range map[string]struct {
		observations []record.Observation
		broken       string
		compared     string
	}{
		"nobody asked": {nil, "", "0 times"},
		"the same": {[]record.Observation{at(leading("n1", 1, 1), 4, 7), at(following("n2", 1, 2), 4, 7),
			at(following("n2", 1, 8), 4, 7)}, "", "1 time;"},
		"other entries": {[]record.Observation{at(leading("n1", 1, 1), 4, 7), at(following("n2", 1, 2), 5, 8)}, "",
			"0 times"},
		"nothing yet": {[]record.Observation{at(leading("n1", 1, 1), 0, 7), at(following("n2", 1, 2), 0, 8)}, "", "0 times"},
		"not told":    {[]record.Observation{at(leading("n1", 1, 1), 4, 7), at(following("n2", 1, 2), 4, 0)}, "", "0 times"},
		"no response": {[]record.Observation{at(leading("n1", 1, 1), 4, 7), {Node: "n2", Error: "refused", Applied: 4,
			State: "8"}},
			"", "0 times"},
		"two nodes apart": {
			[]record.Observation{at(leading("n1", 1, 1), 4, 7), at(following("n2", 1, 9), 4, 8), at(following("n2", 1, 12), 4,
				8)},
			"divergent-state n1 n2 at 10ms",
			"1 time;",
		},
		"one node, restarted": {[]record.Observation{at(leading("n1", 1, 1), 4, 7), at(following("n1", 1, 9), 4, 8)},
			"divergent-state n1 at 10ms", "0 times"},
		"the third": {[]record.Observation{at(leading("n1", 1, 1), 4, 7), at(following("n2", 1, 3), 4, 7),
			at(following("n3", 1, 9), 4, 8)}, "divergent-state n1 n3 at 10ms", "2 times"},
	} {
		t.Run(name, func(t *testing.T) {
			found := States(c.observations)
			require.Contains(t, found.Summary, c.compared)
			require.Equal(t, c.broken, checkertest.Facts(found))
		})
	}
}

// Catches two leaders in one term, however late the evidence arrives, and false alarms.
func TestLeaders(t *testing.T) {
	for name, c := range map[string]struct {
		evidence record.Evidence
		broken   string
	}{
		"nobody ever led": {record.Evidence{Observations: []record.Observation{following("n1", 1, 1)}}, ""},
		"a leader after another": {record.Evidence{Observations: []record.Observation{
			leading("n1", 1, 1), leading("n2", 2, 2), leading("n1", 1, 2), reigned(leading("n1", 3, 9), 1),
		}}, ""},
		"two at once": {record.Evidence{Observations: []record.Observation{leading("n1", 4, 1), leading("n2", 4, 50)}},
			"two-leaders n1 n2 at 51ms"},
		"one told only later": {record.Evidence{Observations: []record.Observation{leading("n1", 4, 1),
			reigned(following("n3", 9, 90), 2, 4)}},
			"two-leaders n1 n3 at 91ms"},
		"a leader falls back": {record.Evidence{Observations: []record.Observation{leading("n1", 4, 1),
			following("n1", 3, 50)}},
			"term-went-back n1 at 51ms"},
		"a leader falls back, as a response shows": {record.Evidence{
			Observations: []record.Observation{leading("n1", 4, 1)}, Ops: []history.Op{answered(write(1, 50, 51, 1), "n1", 3)},
		}, "term-went-back n1 at 51ms"},
		"an old response that came late": {record.Evidence{Observations: []record.Observation{
			leading("n1", 4, 10), {Asked: at(5), Time: at(20), Node: "n1", Role: "follower", Term: 3},
		}}, ""},
		"a leader that was removed and wiped": {record.Evidence{Observations: []record.Observation{leading("n1", 4, 1),
			rewound(following("n1", 0, 50))}}, ""},
		"one that falls back after that": {record.Evidence{Observations: []record.Observation{rewound(leading("n1", 4, 1)),
			rewound(following("n1", 0, 50))}},
			"term-went-back n1 at 51ms"},
		"a leader that forgets a term that was not on disk": {record.Evidence{Observations: []record.Observation{
			{Asked: at(1), Time: at(2), Node: "n1", Role: "leader", Term: 4, Unsaved: true}, following("n1", 3, 50),
			{Asked: at(60), Time: at(61), Node: "n1", Unsaved: true},
		}}, ""},
		"silence is no term 0": {record.Evidence{Observations: []record.Observation{leading("n1", 4, 1),
			{Asked: at(9), Time: at(10), Node: "n1", Error: "refused"}}}, ""},
		"a deposed leader answers from its successor's term": {record.Evidence{
			Observations: []record.Observation{leading("n2", 5, 1)}, Ops: []history.Op{answered(write(1, 50, 51, 1), "n1", 5)},
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			finding := Leaders(c.evidence)
			require.Equal(t, c.broken, checkertest.Facts(finding))
		})
	}
}

func numbered(op history.Op, revision uint64) history.Op {
	op.Revision = revision
	return op
}

// Catches nodes that contradict themselves about which write has which revision.
func TestRevisions(t *testing.T) {
	for name, c := range map[string]struct {
		ops    []history.Op
		broken string
	}{
		"in order": {[]history.Op{
			readNothing(1, 0, 1), numbered(write(1, 2, 3, 1), 5), numbered(read(2, 4, 5, 1), 5), numbered(cas(1, 6, 7, 1, 2), 9),
			numbered(read(2, 8, 9, 2), 9),
		}, ""},
		"concurrent, in either order": {[]history.Op{numbered(write(1, 1, 9, 1), 6), numbered(write(2, 1, 9, 2), 5),
			numbered(read(3, 2, 8, 2), 5)}, ""},
		"keys apart": {[]history.Op{numbered(write(1, 1, 2, 1), 6), numbered(on(write(2, 3, 4, 1), "l"), 5)},
			""},
		"none known": {[]history.Op{write(1, 1, 2, 1), write(1, 3, 4, 2), read(1, 5, 6, 2)}, ""},
		"a value written again": {[]history.Op{numbered(write(1, 1, 2, 1), 5), numbered(write(1, 3, 4, 1), 6),
			numbered(read(2, 5, 6, 1), 6)}, ""},
		"two registers at one": {[]history.Op{numbered(write(1, 1, 2, 1), 5), numbered(on(write(2, 1, 2, 1), "l"), 5)}, ""},
		"two writes at one": {[]history.Op{numbered(write(1, 1, 3, 1), 5), numbered(write(2, 1, 4, 1), 5)},
			"revisions k at 4ms"},
		"a read of another": {[]history.Op{numbered(write(1, 1, 7, 1), 5), numbered(read(2, 2, 8, 2), 5)},
			"revisions k at 8ms"},
		"back in time": {[]history.Op{numbered(write(1, 1, 2, 1), 5), numbered(write(1, 3, 4, 2), 4)},
			"revisions k at 4ms"},
		"a refusal from the past": {[]history.Op{numbered(write(1, 1, 2, 1), 5), numbered(refusedCAS(2, 3, 4, 7, 8), 3)},
			"revisions k at 4ms"},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.broken, checkertest.Facts(Revisions(c.ops)))
		})
	}
}

// Catches a verdict that suspects a fault at one of the replicas that agree.
func TestADivergenceConcernsOnlyTheOddNode(t *testing.T) {
	var observations []record.Observation
	for i, node := range []string{"n2", "n1", "n3"} {
		o := following(node, 1, 1)
		o.Applied, o.State = 4, record.NumericHash(uint64(7+min(i, 1)))
		observations = append(observations, o)
	}
	finding := States(observations)
	require.Len(t, finding.Broken, 2)
	for i, text := range finding.Broken {
		require.Equal(t, []string{"n2"}, finding.Anomalies[i].Nodes)
		require.Contains(t, text, "differ only from n2")
	}
}
