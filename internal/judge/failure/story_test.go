package failure

import (
	"fmt"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/nodelog"
	"coup/history"
	"coup/history/membership"
	"coup/internal/judge/actions"
	"coup/internal/judge/diagnosis"
	"coup/nemesis"
)

func outageBetween(from, to time.Duration) record.Reason {
	return record.Anomaly{Kind: record.AnomalyOutage, Since: from * time.Second, At: to * time.Second}.
		Reason(record.Unavailable, "No operation succeeded from %d s.", from)
}

// onN1 returns the events of a fault on n1, with times in seconds.
func onN1(id int, name string, from, to time.Duration, o nemesis.Outcome) []nemesis.Event {
	o.Result, o.Targets = nemesis.ResultInstalled, []string{"n1"}
	from, to = from*time.Second, to*time.Second
	return []nemesis.Event{
		{ID: id, Fault: name, Phase: nemesis.Install, Start: from, End: from + time.Second/2, Outcome: o},
		{ID: id, Fault: name, Phase: nemesis.Heal, Start: to, End: to,
			Result: nemesis.ResultHealed},
	}
}

func killOfN1(id int, from, to time.Duration) []nemesis.Event {
	return onN1(id, "kill-node", from, to,
		nemesis.Outcome{Processes: map[string]cluster.ProcessState{"n1": {State: "dead"}}})
}

func isolationOfN1(id int, from, to time.Duration) []nemesis.Event {
	return onN1(id, "isolate-leader", from, to, nemesis.Outcome{Links: []cluster.Link{{From: "n1", To: "n2"}}})
}

func TestOutagesWithDifferentMechanismsAreTwoFailures(t *testing.T) {
	run := Run{Observations: []record.Observation{{Node: "n1", Role: "leader", Term: 2},
		{Node: "n2", Role: "follower", Term: 2}, {Node: "n1", Time: 99 * time.Second, Role: "follower", Term: 2}}}
	reasons := []record.Reason{outageBetween(10, 40), outageBetween(50, 80), outageBetween(100, 130)}
	failures := Group(reasons, run)
	require.Len(t, failures, 2)
	require.Equal(t, []string{"outage", diagnosis.StuckLeader, "outage", diagnosis.NoLeader},
		[]string{failures[0].Signature, failures[0].Mechanism, failures[1].Signature, failures[1].Mechanism})
	stored := checker.Failure{Signature: "outage", Cause: NoFault} // by a release without mechanisms
	require.Equal(t, [][]int{{0, 1}, {2}}, Distinguish(append([]checker.Failure{stored}, failures...)))

	links := func(entries ...checker.KnownFailure) (all []string) {
		require.NoError(t, Validate(entries))
		run.Known = entries
		for _, f := range Group(reasons, run) {
			all = append(all, f.Known)
		}
		return all
	}
	require.Equal(t, []string{"old", "old"}, links(checker.KnownFailure{Signature: "outage", Link: "old"}))
	require.Equal(t, []string{"old"}, links(checker.KnownFailure{Signature: "outage", Log: "from 10 s", Link: "old"}))
	offered := Offer(failures)
	require.Equal(t, []string{placeholderLink, ""}, links(offered[0]))
	require.Contains(t, Format(offered), `mechanism = "no leader"`)
	offered[0].Mechanism = "bad luck"
	require.ErrorContains(t, Validate(offered), "no outage can have the mechanism")
}

func TestAFaultThatCameTooLateIsNoSuspect(t *testing.T) {
	write := func(at time.Duration, outcome history.Type) history.Op {
		return history.Op{F: history.Write, Invoke: at * time.Second, Return: at * time.Second, Outcome: outcome}
	}
	staleRead := record.Anomaly{Kind: record.AnomalyMissedWrite, Nodes: []string{"n1"}, Since: 29 * time.Second,
		At: 30*time.Second + time.Millisecond}.Reason(record.Violation, "A read is stale.")
	for name, c := range map[string]struct {
		reason record.Reason
		ops    []history.Op
		cause  string
	}{
		"kill at the end of an outage": {outageBetween(20, 31), nil, Partition},
		"stuck before the kill": {outageBetween(31, 60), []history.Op{write(2, history.OK), write(8, history.Fail)},
			Partition},
		"served until the kill":    {outageBetween(31, 60), []history.Op{write(8, history.Fail), write(29, history.OK)}, Kill},
		"response before the kill": {staleRead, nil, Partition},
	} {
		run := Run{Members: []string{"n1", "n2", "n3"}, Ops: c.ops,
			Events: append(isolationOfN1(1, 2, 4), killOfN1(2, 30, 31)...)}
		require.Equal(t, c.cause, Group([]record.Reason{c.reason}, run)[0].Cause, name)
		signature := Group([]record.Reason{c.reason}, run)[0].Signature
		for _, entry := range []checker.KnownFailure{{Causes: []string{c.cause}}, {Causes: []string{Kill}, Log: "was killed"}} {
			entry.Signature, entry.Strict, entry.Link = signature, true, "link"
			run.Known = []checker.KnownFailure{entry}
			require.Equal(t, "link", Group([]record.Reason{c.reason}, run)[0].Known, "%s: %v", name, entry)
		}
	}
}

func TestAFailureDescribesOneSymptomAndOneAction(t *testing.T) {
	stale := func(node string, at time.Duration, operations int) record.Reason {
		r := record.Anomaly{Kind: record.AnomalyMissedWrite, Nodes: []string{node}, At: at * time.Second}.
			Reason(record.Violation, "%s is stale.", node)
		r.Proof = make([]record.Operation, operations)
		return r
	}
	killed := func(node string, at time.Duration) actions.Action {
		return actions.Action{Name: "kill", Within: "concurrent-reconfig", FaultID: 1, Nodes: []string{node},
			Killed: []string{node}, Proven: true, Begun: at * time.Second, To: record.Never, Cleared: record.Never}
	}
	run := Run{Events: onN1(1, "concurrent-reconfig", 5, 70, nemesis.Outcome{Membership: new(membership.History)}),
		Actions: []actions.Action{killed("n1", 9), killed("n2", 39), killed("n3", 60)},
		Observations: []record.Observation{{Node: "n1"},
			{Node: "n3", Time: 40*time.Second - 37*time.Millisecond, Role: "leader", Term: 4}}}
	f := Group([]record.Reason{stale("n2", 10, 5), stale("n3", 40, 2)}, run)[0]
	require.Equal(t, []any{"n3 returned a stale value", "n3 is stale.", 40 * time.Second, 10 * time.Second},
		[]any{f.Title, f.Proof[0], f.Moment, f.At})
	require.Equal(t, []string{"n3 had led term 4 for 37ms."}, f.Observed)
	require.Equal(t, "n2 was killed at 39.0s (kill, in concurrent-reconfig).", SuspectText(f.Suspects[0]))
	require.True(t, Matches(checker.KnownFailure{Signature: staleValue, Log: "membership was changed"}, f))
}

func TestTheTitleOfAWrongCASDoesNotClaimAStaleValue(t *testing.T) {
	reason := record.Anomaly{Kind: record.AnomalyMissedWrite, Nodes: []string{"n2"}, Key: "k", At: time.Second}.
		Reason(record.Violation, "k is not linearizable.")
	for title, op := range map[string]history.Op{
		"n2 returned a stale value":             {F: history.Read, Outcome: history.OK},
		"n2 wrongly accepted a compare-and-set": {F: history.CAS, Outcome: history.OK},
		"n2 wrongly rejected a compare-and-set": {F: history.CAS, Outcome: history.Fail},
	} {
		op.Node, op.Key, op.Return, op.In = "n2", "k", time.Second, history.Pair{1, 2}
		f := Group([]record.Reason{reason}, Run{Ops: []history.Op{op}})[0]
		require.Equal(t, title, f.Title)
		require.Equal(t, staleValue, f.Signature)
	}
}

func TestAMissedDeadlineIsExplainedByItsWait(t *testing.T) {
	run := Run{
		Observations: []record.Observation{{Node: "n1", Role: "leader", Term: 3}, {Node: "n2", Role: "follower", Term: 3}},
		Incidents: []record.Incident{{Kind: record.IncidentDeadline, Goal: progress.GoalMajority, Since: 10 * time.Second,
			At: 30 * time.Second, Limit: 20 * time.Second, Detail: "every write failed"}}}
	missed := record.Anomaly{Kind: record.AnomalyOutage}.Reason(record.Unavailable, "No write was acknowledged.")
	f := Group([]record.Reason{missed}, run)[0]
	require.Equal(t, []any{diagnosis.StuckLeader, 10 * time.Second}, []any{f.Mechanism, f.Moment})
	require.Equal(t, []string{"n1 kept leading term 3, and no node began a later term."}, f.Observed)
}

func TestAnOutageIsExplainedByTheExitOfAMember(t *testing.T) {
	run := Run{Members: []string{"n1", "n2", "n3"}, Events: isolationOfN1(1, 10, 50)}
	reasons := []record.Reason{outageBetween(10, 40)}
	without := Group(reasons, run)[0]
	run.Incidents = []record.Incident{{Kind: record.IncidentExit, Node: "n3", At: 6 * time.Second,
		Exit: &record.Exit{Status: "exit status 0"}}}
	f := Group(reasons, run)[0]
	const exit = "n3 exited by itself at 6.0s (exit status 0) and stayed down."
	require.Equal(t, exit+" "+SuspectText(without.Suspects[0]), SuspectText(f.Suspects[0]))
	require.Equal(t, identityOf(without), identityOf(f))
	run.Events = nil
	require.Equal(t, []string{exit}, Group(reasons, run)[0].Observed)
}

func TestOnlyASnapshotBeforeTheSymptomIsQuoted(t *testing.T) {
	clock := time.Unix(1000, 0)
	line := func(at time.Duration, index int) string {
		return fmt.Sprintf("%d\t1\tnode.log\tinstalled snapshot %d\n", clock.Add(at*time.Second).UnixMicro(), index)
	}
	logs := fstest.MapFS{
		"nodes/n1/" + nodelog.StreamFile: {Data: []byte(line(8, 1))},
		"nodes/n2/" + nodelog.StreamFile: {Data: []byte(line(7, 2) + line(11, 3))},
	}
	reason := record.Anomaly{Kind: record.AnomalyMissedWrite, Nodes: []string{"n2"}, Since: 5 * time.Second,
		At: 10 * time.Second}.Reason(record.Violation, "A read is stale.")
	f := Group([]record.Reason{reason}, Run{Logs: Logs{Dir: logs, Clock: clock}})[0]
	require.Equal(t, []string{"n2 had logged `installed snapshot 2` 3.0s earlier."}, f.Observed)
}

func TestAnUnprovenFaultIsMentionedButIsNoCause(t *testing.T) {
	join := membership.Request{Op: membership.Join, Member: "n4", Node: "n4", Invoke: 6 * time.Second,
		Return: 8 * time.Second, Result: membership.Unknown}
	h := &membership.History{Requests: []membership.Request{join}}
	run := Run{Events: []nemesis.Event{{ID: 1, Fault: "concurrent-reconfig", Phase: nemesis.Install,
		Start: 5 * time.Second, End: time.Minute, Result: nemesis.ResultIndeterminate, Targets: []string{"n4"},
		Membership: h}}}
	run.Actions = []actions.Action{{Name: "join", Within: "concurrent-reconfig", FaultID: 1, Nodes: []string{"n4"},
		Detail: "unknown", Begun: join.Invoke, Cleared: join.Return, Proven: true, Request: true}}
	exit := record.Anomaly{Kind: record.AnomalyExit, Nodes: []string{"n2"}, At: 10 * time.Second}
	f := Group([]record.Reason{exit.Reason(record.Violation, "n2 exited.")}, run)[0]
	require.Equal(t, NoFault, f.Cause)
	require.Contains(t, f.Observed, "`join n4` was requested at 6.0s (unknown; in concurrent-reconfig).")

	f = Group([]record.Reason{outageBetween(10, 40)}, run)[0]
	require.Contains(t, f.Observed, "coup began to inject concurrent-reconfig at 5.0s.")
	require.Empty(t, Group([]record.Reason{outageBetween(1, 4)}, run)[0].Observed, "the fault came later")
}
