package stats

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/checkertest"
	"coup/checker/record"
	"coup/history"
)

// reports returns the status of an endpoint at a time in milliseconds. The role "down" stands for no response.
func reports(ms int, node, role, address, server string) record.Observation {
	o := record.Observation{Asked: checkertest.At(ms), Time: checkertest.At(ms + 1), Node: node}
	if role == "down" {
		o.Error = "unreachable"
	} else {
		o.Role, o.Address, o.Server = role, address, server
	}
	return o
}

var twoWritersAndAReader = []record.Endpoint{{Node: "n1"}, {Node: "n2"}, {Node: "n3", Reader: true}}

// Catches a failover that is missed or counted twice, and a restart or a reader's new address that is taken for one.
func TestPrimaryChanges(t *testing.T) {
	first := reports(0, "n1", "leader", "a", "1")
	for name, c := range map[string]struct {
		then []record.Observation
		want []string
	}{
		"two promotions to the same timeline": {[]record.Observation{reports(0, "n2", "follower", "b", ""),
			reports(5, "n1", "follower", "a", ""), reports(6, "n2", "leader", "b", "2"), reports(8, "n2", "down", "", ""),
			reports(9, "n1", "leader", "a", "2")}, []string{"n1 -> n2", "n2 -> n1"}},
		"promotion": {[]record.Observation{reports(0, "n2", "follower", "b", ""), reports(5, "n1", "down", "", ""),
			reports(9, "n2", "leader", "b", "2")}, []string{"n1 -> n2"}},
		"promotion of a node that was down": {[]record.Observation{reports(0, "n2", "down", "", ""),
			reports(5, "n1", "down", "", ""), reports(9, "n2", "leader", "b", "2")}, []string{"n1 -> n2"}},
		"DNS":   {[]record.Observation{reports(9, "n1", "leader", "b", "2")}, []string{"n1 at a -> n1 at b"}},
		"proxy": {[]record.Observation{reports(9, "n1", "leader", "a", "2")}, []string{"n1 (1) -> n1 (2)"}},
		"a name and the address": {[]record.Observation{reports(0, "n2", "follower", "b", ""),
			reports(8, "n2", "leader", "b", "2"), reports(9, "n1", "leader", "b", "2")}, []string{"n1 -> n2"}},
		"failback to a node that was never seen as a replica": {[]record.Observation{reports(0, "n2", "follower", "b", ""),
			reports(5, "n1", "down", "", ""), reports(9, "n2", "leader", "b", "2"), reports(20, "n1", "leader", "a", "1"),
			reports(20, "n2", "down", "", "")}, []string{"n1 -> n2", "n2 -> n1"}},
		"read-only for a while": {[]record.Observation{reports(5, "n1", "follower", "a", ""),
			reports(9, "n1", "leader", "a", "1")}, nil},
		"failback": {[]record.Observation{reports(0, "n2", "follower", "b", ""), reports(5, "n1", "follower", "a", ""),
			reports(9, "n2", "leader", "b", "2"), reports(15, "n2", "follower", "b", ""),
			reports(20, "n1", "leader", "a", "1")}, []string{"n1 -> n2", "n2 -> n1"}},
		"restart":                            {[]record.Observation{reports(5, "n1", "down", "", ""), reports(9, "n1", "leader", "a", "1")}, nil},
		"another address of the same server": {[]record.Observation{reports(9, "n1", "leader", "b", "1")}, nil},
		"a second primary from the start":    {[]record.Observation{reports(0, "n2", "leader", "b", "2")}, nil},
		"reader":                             {[]record.Observation{reports(0, "n3", "", "b", ""), reports(9, "n3", "", "c", "")}, nil},
	} {
		e := record.Evidence{Endpoints: twoWritersAndAReader, Observations: append([]record.Observation{first}, c.then...)}
		var got []string
		for _, f := range Failovers(e, "set") {
			got = append(got, f.From+" -> "+f.To)
		}
		require.Equal(t, c.want, got, name)
	}
}

// twoFailovers returns a run that adds an element every 100 ms, except during outages of 2 s at 5 s and 1 s at 10 s. A
// command causes the first. The final read lacks the given elements, which are named by their times.
func twoFailovers(lost ...int) record.Evidence {
	e := record.Evidence{Endpoints: twoWritersAndAReader,
		Timeline: record.Timeline{Load: 1, Quiet: checkertest.At(15_000), Final: checkertest.At(16_000)},
		Faults:   []record.Fault{checkertest.HealedFault("failover", 4900, 8000)},
		Observations: []record.Observation{reports(0, "n1", "leader", "a", "1"), reports(5000, "n1", "down", "", ""),
			reports(6900, "n1", "leader", "b", "2"), reports(10_000, "n1", "down", "", ""),
			reports(10_900, "n1", "leader", "a", "3")}}
	e.Faults[0].Custom = true
	var kept []history.Value
	for ms := 0; ms < 15_000; ms += 100 {
		add := checkertest.Operation(ms, ms, ms+10, history.Add, history.Int(ms), nil, history.OK)
		if ms >= 5000 && ms < 6900 || ms >= 10_000 && ms < 10_900 {
			add.Outcome = history.Fail
		} else if len(lost) > 0 && lost[0] == ms {
			lost = lost[1:]
		} else {
			kept = append(kept, add.In)
		}
		e.Ops = append(e.Ops, add)
	}
	e.Ops = append(e.Ops, checkertest.Operation(1, 16_000, 16_010, history.Read, nil, history.ListOf(kept...), history.OK))
	return e
}

// Catches a loss or an outage that is charged to the wrong failover, and a lagging reader that is taken for a loss.
func TestFailoversHaveTheirOwnOutagesAndLosses(t *testing.T) {
	e := twoFailovers(4700, 4800, 4900, 9900)
	lagging := checkertest.Operation(2, 16_100, 16_110, history.Read, nil, history.ListOf(), history.OK)
	lagging.Node = "n3"
	e.Ops = append(e.Ops, lagging)
	at := checkertest.At
	require.Equal(t, []Failover{
		{At: at(4900), Fault: "failover", From: "n1 at a", To: "n1 at b", Outage: at(2000), Lost: 3, LostSpan: at(200),
			Counted: CountedAll},
		{At: at(10_000), From: "n1 at b", To: "n1 at a", Outage: at(1000), Lost: 1, Counted: CountedAll},
	}, Failovers(e, "set"))
}

// Catches a count of zero that is presented as complete although nobody looked.
func TestUncountedLosses(t *testing.T) {
	e := twoFailovers(4900)
	require.Equal(t, CountedNone, Failovers(e, "counter")[0].Counted)
	e.Ops = e.Ops[:len(e.Ops)-1]
	require.Equal(t, countedSome, Failovers(e, "set")[0].Counted)
	e.Endpoints = nil
	require.Nil(t, Failovers(e, "set"))
}

// Catches an outage that is listed only if a role changes, and a pause between rare writes that is taken for one.
func TestOutagesWithoutAChange(t *testing.T) {
	e := twoFailovers()
	e.Faults, e.Observations = nil, nil
	require.Len(t, Failovers(e, "set"), 2)
	e.Ops = checkertest.Without(e.Ops, func(op history.Op) bool { return op.Outcome == history.Fail })
	require.Empty(t, Failovers(e, "set"))
}

// Catches an overwritten, concurrent or indeterminate write that is counted as lost.
func TestLostWritesToRegisters(t *testing.T) {
	w, r := checkertest.Write, checkertest.Read
	for name, c := range map[string]struct {
		ops  []history.Op
		lost int
	}{
		"older value":  {[]history.Op{w(1, 1, 2, 1), w(1, 3, 4, 2), w(1, 5, 6, 3), r(2, 8, 9, 1)}, 2},
		"absent":       {[]history.Op{w(1, 1, 2, 1), checkertest.ReadNothing(2, 8, 9)}, 1},
		"overwritten":  {[]history.Op{w(1, 1, 2, 1), w(1, 3, 4, 2), r(2, 8, 9, 2)}, 0},
		"concurrent":   {[]history.Op{w(1, 1, 4, 1), w(2, 3, 5, 2), r(2, 8, 9, 1)}, 0},
		"late effect":  {[]history.Op{checkertest.MaybeWrite(1, 1, 1), w(2, 3, 4, 2), r(2, 8, 9, 1)}, 0},
		"unknown":      {[]history.Op{w(1, 1, 2, 1), checkertest.MaybeWrite(2, 3, 2), r(1, 8, 9, 1)}, 0},
		"only a delay": {[]history.Op{w(1, 1, 2, 1), w(1, 3, 4, 2), r(2, 6, 7, 1), r(2, 8, 9, 2)}, 0},
	} {
		require.Len(t, lostWrites(record.Evidence{Ops: c.ops}), c.lost, name)
	}
}

// Catches a lost row that only a scan shows, by lacking it.
func TestScansShowLostCommits(t *testing.T) {
	txn := func(ms int, f, key string, value history.Value) history.Op {
		parts := history.ListOf(history.ListOf(history.Text(f), history.Text(key), value))
		return checkertest.Operation(ms, ms, ms+10, history.Txn, parts, parts, history.OK)
	}
	kept := history.ListOf(history.Text("g/1"), history.ListOf(history.Int(1)))
	e := record.Evidence{Timeline: record.Timeline{Final: checkertest.At(900)}, Ops: []history.Op{
		txn(100, "append", "g/1", history.Int(1)), txn(200, "append", "g/1", history.Int(2)),
		txn(300, "append", "g/2", history.Int(1)), txn(400, "r", "g/2", history.ListOf(history.Int(1))),
		txn(1000, "scan", "g/", history.ListOf(kept))}}
	lost, counted := lostCommits(e, "transactions")
	require.Equal(t, []loss{{checkertest.At(210), checkertest.At(1010)}, {checkertest.At(310), checkertest.At(1010)}},
		lost)
	require.Equal(t, CountedAll, counted)
}

// Catches a table that shows no lost commit if a failover has lost those of the previous window of a soak.
func TestLostCommitsOfThePreviousWindow(t *testing.T) {
	add := func(n int) history.Event {
		return history.Event{F: history.Add, Value: history.Int(n), Time: checkertest.At(n)}
	}
	read := func(elements ...history.Value) history.Event {
		return history.Event{Type: history.OK, F: history.Read, Value: history.ListOf(elements...), Time: checkertest.At(900)}
	}
	look := record.Look{Clock: checkertest.At(10), Again: read(history.Int(1)),
		Read: read(history.Int(1), history.Int(2)), Makers: []history.Event{add(1), add(2), add(3)}}
	lost, _ := lostCommits(record.Evidence{Looks: []record.Look{look, look}}, "set")
	require.Equal(t, []loss{{checkertest.At(2) - checkertest.At(10), checkertest.At(900)}}, lost)
}
