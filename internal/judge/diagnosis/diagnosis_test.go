package diagnosis

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
	"coup/internal/judge/actions"
)

func ms(n int) time.Duration { return time.Duration(n) * time.Millisecond }

type status = record.Observation

func leads(node string, at int, term uint64) status {
	return status{Node: node, Asked: ms(at), Time: ms(at), Role: "leader", Term: term}
}

func follows(node string, at int, term uint64) status {
	return status{Node: node, Asked: ms(at), Time: ms(at), Role: "follower", Term: term}
}

func silent(node string, at int) status { return status{Node: node, Time: ms(at), Error: "refused"} }

func withLog(o status, applied, first, last, lastTerm uint64) status {
	o.Applied, o.FirstIndex, o.LastIndex, o.LastTerm = applied, first, last, lastTerm
	return o
}

// after returns the record of a cluster in which n1 leads term 3 at first.
func after(later ...status) Record {
	return Record{Observations: append([]status{leads("n1", 0, 3), follows("n2", 0, 3), follows("n3", 0, 3)}, later...)}
}

// stale returns a read at 10 s that missed a write from 9 s.
func stale(nodes ...string) Symptom {
	return Symptom{Kind: record.AnomalyMissedWrite, Nodes: nodes, Key: "k", Since: ms(9000), At: ms(10_000)}
}

// outage returns one from 10 s to 50 s.
func outage(nodes ...string) Symptom {
	return Symptom{Kind: record.AnomalyOutage, Outage: true, Nodes: nodes, Since: ms(10_000), At: ms(50_000)}
}

func kill(node string, from, to int) actions.Action {
	return actions.Action{Name: "kill", Within: "reconfig", Nodes: []string{node}, Killed: []string{node}, Proven: true,
		Begun: ms(from), From: ms(from), To: ms(to), Cleared: ms(to)}
}

func TestRoleOfNode(t *testing.T) {
	for want, r := range map[string]Record{
		"n2 had led term 4 for 37ms.":                                           after(leads("n2", 9963, 4)),
		"n2 was just taking over: it was first seen to lead term 4 20ms later.": after(leads("n2", 10_020, 4)),
		"n2 was a follower in term 3; n1 had led term 3 for 10.0s.":             after(),
		"n2 was a follower in term 3; no node was known to lead.":               after(silent("n1", 9000)),
		"n2 had last reported that it led term 4, but n3 had led term 5 for 500ms.": after(leads("n2", 5000, 4),
			silent("n2", 8000), leads("n3", 9500, 5)),
		"n2 was a follower in term 5, and had led term 4 until 400ms earlier; n3 had led term 5 for 500ms.": after(
			leads("n2", 5000, 4), leads("n3", 9500, 5), follows("n2", 9600, 5)),
	} {
		require.Equal(t, want, roleOfNode(r, stale("n2")))
	}
	restarted := after(silent("n2", 8000))
	restarted.Actions = []actions.Action{kill("n2", 8000, 9900)}
	require.Empty(t, roleOfNode(restarted, stale("n2")), "its role is that of an earlier process")
}

func TestReturnOfNode(t *testing.T) {
	r := Record{Actions: []actions.Action{kill("n2", 1000, 2000), kill("n2", 8000, 9900), kill("n3", 9000, 9950),
		kill("n2", 9990, 11_000)}}
	require.Equal(t, "n2 had been restarted 100ms earlier.", returnOfNode(r, stale("n2")))
	r.Actions = r.Actions[:1]
	require.Empty(t, returnOfNode(r, stale("n2")))

	isolation := func(from, to int) actions.Action {
		return actions.Action{Proven: true, Severs: true, Begun: ms(from), From: ms(from), To: ms(to),
			Links: []record.Link{{From: "n2", To: "n1"}, {From: "n2", To: "n3"}}}
	}
	r.Actions = []actions.Action{isolation(8000, 9000)}
	require.Equal(t, "n2 had been reconnected 1.0s earlier.", returnOfNode(r, stale("n2")))
	r.Actions = append(r.Actions, isolation(9500, 11_000))
	require.Empty(t, returnOfNode(r, stale("n2")))
}

func TestTermOfWrite(t *testing.T) {
	require.Equal(t, "The missed write dates from when n1 led term 3, and no election followed.",
		termOfWrite(after(silent("n1", 9100), leads("n1", 9200, 3)), stale("n2")))
	require.Equal(t, "The missed write dates from when n1 led term 3.",
		termOfWrite(after(leads("n2", 9900, 4)), stale("n2")))
	require.Empty(t, termOfWrite(after(leads("n2", 9050, 4)), stale("n2")), "either leader may have committed it")
}

func TestWriteAtDeposedLeader(t *testing.T) {
	r := after(leads("n3", 8000, 4), follows("n1", 8900, 4))
	require.Equal(t, "The newer value came from n1, which had just led term 3, when n3 already led term 4.",
		writeAtDeposedLeader(r, stale("n2", "n1")))
	require.Empty(t, writeAtDeposedLeader(r, stale("n2", "n3")))
	require.Empty(t, writeAtDeposedLeader(after(leads("n3", 2000, 4), follows("n1", 2000, 4)), stale("n2", "n1")))
}

func TestElectionWithOlderLog(t *testing.T) {
	elected := func(last uint64) Record {
		return after(withLog(follows("n3", 9100, 3), 900, 1, 905, 3), withLog(leads("n2", 9500, 4), 0, 1, last, 4))
	}
	require.Equal(t, "n2 won term 4 with a log that ended at index 812 of term 4, although n3 had applied index 900.",
		electionWithOlderLog(elected(812), stale("n2")))
	require.Empty(t, electionWithOlderLog(elected(900), stale("n2")))
}

func TestRestartsBetweenLeaders(t *testing.T) {
	r := after(leads("n2", 5000, 4), leads("n1", 10_000, 4))
	r.Actions = []actions.Action{kill("n1", 1000, 2000), kill("n3", 6000, 7000)}
	require.Equal(t, []string{"n3 restarted between the two elections."},
		r.Facts(Symptom{Kind: record.AnomalyTwoLeaders, Nodes: []string{"n1", "n2"}, At: ms(10_000)}))
}

func write(at int, value int64, outcome history.Type) history.Op {
	op := history.Op{F: history.Write, Key: "k", In: history.Int(value), Invoke: ms(at - 1), Return: ms(at),
		Outcome: outcome}
	if outcome == history.Info {
		op.Return = history.Never
	}
	return op
}

func read(node string, at int, value int64) history.Op {
	return history.Op{F: history.Read, Key: "k", Node: node, Out: history.Int(value), Invoke: ms(at - 1), Return: ms(at),
		Outcome: history.OK}
}

// overwritten returns a history in which 1 is read, overwritten by 2, and read again at n2.
func overwritten(outcome history.Type, later ...history.Op) Record {
	return Record{Ops: append([]history.Op{write(7000, 1, outcome), read("n1", 8000, 1), write(9000, 2, history.OK),
		read("n2", 10_000, 1)}, later...)}
}

func TestRepeatedWrite(t *testing.T) {
	require.Contains(t, repeatedWrite(overwritten(history.Info, read("n1", 10_100, 1)), stale("n2")),
		"The write of 1 took effect twice")
	for why, r := range map[string]Record{
		"it was acknowledged":  overwritten(history.OK, read("n1", 10_100, 1)),
		"no other node agrees": overwritten(history.Info, read("n2", 10_100, 1)),
		"a replica lags":       overwritten(history.Info, read("n3", 10_100, 1), read("n1", 10_200, 2)),
	} {
		require.Empty(t, repeatedWrite(r, stale("n2")), why)
	}
}

func TestLaterReads(t *testing.T) {
	for want, later := range map[string][]history.Op{
		"A newer value still existed: n2 returned it afterward.":               {read("n2", 10_100, 2)},
		"Afterward, n1 returned the old value too, and no node the newer one.": {read("n1", 10_100, 1)},
		"Afterward, n2 kept returning the old value, and n1 returned a newer one.": {read("n1", 10_100, 2),
			read("n2", 10_200, 1)},
		"": {write(10_050, 3, history.OK), read("n1", 10_100, 3)},
	} {
		require.Equal(t, want, laterReads(overwritten(history.OK, later...), stale("n2")))
	}
}

func TestMechanismsOfOutages(t *testing.T) {
	lost := silent("n1", 10_000)
	loyal := after(status{Node: "n2", Role: "follower", Term: 3, Leader: "n1"},
		status{Node: "n3", Role: "follower", Term: 3, Leader: "n1"}, lost)
	for _, c := range []struct {
		Record
		mechanism, fact string
	}{
		{after(), StuckLeader, "n1 kept leading term 3, and no node began a later term."},
		{after(withLog(leads("n1", 30_000, 3), 812, 1, 1400, 3)), StuckLeader,
			"n1 kept leading term 3, and no node began a later term; its log reached index 1,400, but it had applied only 812."},
		{loyal, StuckLeader, "n1 did not respond to status requests, but n2 and n3 kept following it in term 3."},
		{Record{Observations: loyal.Observations, Actions: []actions.Action{kill("n1", 10_000, 60_000)}}, NoLeader,
			"No node led, and none went beyond term 3."},
		{after(lost), NoLeader, "No node led, and none went beyond term 3."},
		{after(lost, follows("n2", 12_000, 4), follows("n3", 25_000, 5), follows("n2", 35_000, 7)), FailedElections,
			"4 terms passed without a leader, up to term 7."},
		{after(lost, silent("n2", 11_000)), Unresponsive, "n1 and n2 did not respond to status requests."},
		{after(leads("n2", 21_000, 4), leads("n3", 22_000, 5), leads("n2", 23_000, 6)), UnstableLeader,
			"The leader changed 3 times in 20.0s."},
		{after(lost, leads("n2", 30_000, 4)), "", ""},
		{Record{Observations: []status{{Node: "n1"}, {Node: "n2"}}}, "", ""},
		{Record{Observations: []status{{Node: "n1", Role: "leader", Of: []string{"a"}}, {Node: "n2"}}}, "", ""},
	} {
		require.Equal(t, c.mechanism, c.Mechanism(outage()))
		require.Equal(t, c.fact, leadershipInOutage(c.withoutShards(), outage()))
	}
}

func TestNodeInOutage(t *testing.T) {
	require.Equal(t, "n3 did not respond to status requests.", nodeInOutage(after(silent("n3", 9000)), outage("n3")))
	require.Equal(t, "n3 stayed a follower in term 3.", nodeInOutage(after(leads("n2", 9000, 4)), outage("n3")))
	require.Equal(t, "n3 went on to term 9.", nodeInOutage(after(follows("n3", 30_000, 9)), outage("n3")))
	require.Empty(t, nodeInOutage(after(), outage("n3")))
}

func TestLaggingNode(t *testing.T) {
	at := func(first, last uint64) Record {
		return after(withLog(follows("n3", 9000, 3), first, 1, first, 2),
			withLog(leads("n1", 50_000, 3), 1400, 1000, 1400, 3),
			withLog(follows("n3", 50_000, 3), last, 1, last, 2))
	}
	require.Equal(t, "n3 stayed at index 812 while the leader reached 1,400; its log ended at index 812 of term 2, so it "+
		"needed a snapshot.", laggingNode(at(812, 812), outage()))
	require.Equal(t, "n3 was at index 1,399 when the leader had reached 1,400; its log ended at index 1,399 of term 2.",
		laggingNode(at(812, 1399), outage("n3")))
	require.Empty(t, laggingNode(at(812, 1399), outage()))
	require.Empty(t, laggingNode(at(812, 1400), outage("n3")))
}

func TestLogsWithoutLeader(t *testing.T) {
	logs := []status{withLog(follows("n2", 11_000, 4), 0, 1, 812, 3), withLog(follows("n3", 11_000, 4), 0, 1, 900, 2)}
	require.Equal(t, "The logs ended: n2 at index 812 of term 3, n3 at index 900 of term 2.",
		logsWithoutLeader(after(append(logs, silent("n1", 11_000))...), outage()))
	require.Empty(t, logsWithoutLeader(after(logs...), outage()))
}

func TestTriggerBeganBeforeTheSymptom(t *testing.T) {
	remove := func(at int, refused bool) actions.Action {
		return actions.Action{Name: "remove", Within: "reconfig", Nodes: []string{"n3"}, Detail: "sent to n1: ok",
			Begun: ms(at), Cleared: ms(at), Proven: true, Request: true, Refused: refused}
	}
	describe := func(s Symptom, parts ...actions.Action) string {
		trigger, found := Trigger(parts, s)
		require.True(t, found)
		return after().Describe(trigger)
	}
	const killed = "n1, the leader, was killed at 8.0s (kill, in reconfig)."
	const removed = "`remove n3` was requested at 9.0s (sent to n1: ok; in reconfig)."
	parts := []actions.Action{kill("n1", 8000, 9000), remove(9000, false), remove(9500, true), kill("n2", 10_500, 11_000)}
	require.Equal(t, killed, describe(stale("n2"), parts...))
	require.Equal(t, killed, describe(outage(), parts...))
	require.Equal(t, removed, describe(Symptom{Kind: record.AnomalyMembership, At: ms(10_000)}, parts...))
	require.Equal(t, removed, describe(stale("n2"), kill("n1", 1000, 2000), parts[1]), "the kill was long over")
	_, found := Trigger(parts[3:], stale("n2"))
	require.False(t, found)
}

func TestSeparatedNodesAreNotSaidToHaveLostTheOthers(t *testing.T) {
	a := actions.Action{Name: "split", Within: "reconfig", Nodes: []string{"n1", "n3"}, Begun: ms(8000), Severs: true,
		Links: []record.Link{{From: "n1", To: "n3"}, {From: "n3", To: "n1"}}}
	require.Equal(t, "n1 and n3 were partitioned from each other at 8.0s (split, in reconfig).", after().Describe(a))
	a.Links = append(a.Links, record.Link{From: "n1", To: "n2"})
	require.Contains(t, after().Describe(a), "were partitioned from other nodes")
}

func TestASnapshotIsRecognizedByItsEffect(t *testing.T) {
	installed := func(leaderFirst, firstAfter uint64) bool {
		var w SnapshotWatch
		w.Observe([]status{withLog(leads("n1", 0, 3), 0, 1, 100, 3), withLog(follows("n2", 0, 3), 0, 1, 100, 3)})
		leader := withLog(leads("n1", 0, 3), 0, leaderFirst, 900, 3)
		w.Observe([]status{leader, silent("n2", 0)})
		round := []status{leader, withLog(follows("n2", 0, 3), 0, firstAfter, 900, 3)}
		w.Observe(round)
		require.Equal(t, []bool{false, w.Installed}, []bool{round[0].Restored, round[1].Restored})
		return w.Installed
	}
	require.True(t, installed(800, 850))
	require.False(t, installed(101, 850), "the leader still had the entries, and the follower compacted its own log")
	require.False(t, installed(800, 1), "the follower has the entries")
}

func TestLeadersWithoutTerms(t *testing.T) {
	r := Record{Observations: []status{leads("n1", 0, 0), follows("n2", 0, 0), silent("n1", 8000), leads("n1", 9500, 0)}}
	require.Equal(t, "n1 had led the cluster for 500ms.", roleOfNode(r, stale("n1")))
	require.Empty(t, r.Elections())
	alone := Record{Observations: []status{leads("n1", 0, 1)}}
	require.Empty(t, alone.Facts(stale("n1")))
	require.Empty(t, alone.Mechanism(outage()))
}

func TestChangesBefore(t *testing.T) {
	request := func(name, node string, at int) actions.Action {
		return actions.Action{Name: name, Nodes: []string{node}, Request: true, Proven: true, Begun: ms(at), Cleared: ms(at)}
	}
	refused := request("remove", "n1", 9500)
	refused.Refused = true
	r := Record{Actions: []actions.Action{request("add", "n5", 1000), request("add-learner", "n4", 6000),
		kill("n4", 7000, 9000), request("promote", "n4", 8000), refused, request("remove", "n2", 11_000)}}
	require.Equal(t, "The last requests before it were `add-learner n4` at 6.0s and `promote n4` at 8.0s "+
		"(while n4 was down).", changesBefore(r, outage()))
	early := Record{Actions: r.Actions[:1]}
	require.Empty(t, changesBefore(early, outage()))
	require.Equal(t, "The last request before it was `add n5` at 1.0s.", changesBefore(early, outage("n5")))
}

// Catches a verdict that blames a follower's disk, and omits the failed transfer after which the leader refuses writes.
func TestAFailedTransferOfAScriptIsNamedOnce(t *testing.T) {
	since := outage().Since
	step := actions.Action{Name: "transfer-leadership", Within: "combination", FaultID: 1, Nodes: []string{"n3"},
		Begun: since - 6*time.Second, Cleared: since - time.Second}
	require.Equal(t, "The last request before it was `transfer-leadership n3` from 4.0s to 9.0s, which was not seen "+
		"to succeed.",
		changesBefore(Record{Actions: []actions.Action{step}}, outage()))

	request := step
	request.Name, request.Request, request.Proven = "transfer", true, true
	require.Equal(t, "The last request before it was `transfer n3` from 4.0s to 9.0s.",
		changesBefore(Record{Actions: []actions.Action{step, request}}, outage()))
}

func TestARemovedNodeWithAnEmptyDiskIsMentionedFirst(t *testing.T) {
	action := func(name string, fault, at int) actions.Action {
		return actions.Action{Name: name, FaultID: fault, Nodes: []string{"n2"}, Begun: ms(at), Request: true}
	}
	remove := action("remove", 1, 1000)
	for name, test := range map[string]struct {
		wiped   int
		actions []actions.Action
		want    string
	}{
		"outside": {2000, []actions.Action{remove},
			"n2 had been removed at 1.0s and restarted with an empty disk, and had not been added again."},
		"just added": {8000, []actions.Action{remove, action("add", 1, 8500)},
			"n2 had been removed at 1.0s and restarted with an empty disk."},
		"added long ago":          {2000, []actions.Action{remove, action("add", 1, 2500)}, ""},
		"wiped later":             {11_000, []actions.Action{remove}, ""},
		"never removed":           {8000, nil, ""},
		"copied by another fault": {8000, []actions.Action{remove, action("old-copy", 2, 7000)}, ""},
	} {
		wiped := leads("n2", test.wiped, 1)
		wiped.Wiped = 1
		r := after(wiped)
		r.Actions = test.actions
		if facts := r.Facts(stale("n2")); test.want != "" {
			require.Equal(t, test.want, facts[0], name)
		} else {
			require.NotContains(t, strings.Join(facts, " "), "empty disk", name)
		}
	}
}
