package consistency

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
	"coup/internal/faultspec"
)

func TestWindows(t *testing.T) {
	status := func(at time.Duration, node, role string) record.Observation {
		o := record.Observation{Asked: at * time.Second, Time: at * time.Second, Node: node, Role: role}
		if role == "" {
			o.Error = "no response"
		}
		return o
	}
	start := []record.Observation{status(1, "a", "leader"), status(1, "b", "follower")}
	then := func(later ...record.Observation) []record.Observation { return append(start[:2:2], later...) }
	fault := func(node string, e record.Effect) record.Fault {
		f := record.Fault{Name: "any", Attempt: record.Installed, Targets: []string{node}, Effect: e, Begun: 10 * time.Second,
			From: 11 * time.Second, To: 20 * time.Second, Cleared: 21 * time.Second}
		switch e.Process {
		case faultspec.ProcessKilled:
			f.Halted, f.Killed = f.Targets, f.Targets
		case faultspec.ProcessPaused:
			f.Halted = f.Targets
		}
		return f
	}
	power := record.Effect{Files: faultspec.FilesUnsynced, Process: faultspec.ProcessKilled}
	stop := record.Effect{Files: faultspec.FilesIntact, Process: faultspec.ProcessKilled}
	pause := record.Effect{Files: faultspec.FilesIntact, Process: faultspec.ProcessPaused}
	partition := record.Effect{Process: faultspec.ProcessUntouched, Network: faultspec.NetworkPartitioned}
	slowDisk := record.Fault{Attempt: record.Installed, Begun: 5 * time.Second, Cleared: 9 * time.Second,
		Effect: record.Effect{Files: faultspec.FilesDelayed, Process: faultspec.ProcessUntouched}}
	earlierSlowDisk := slowDisk
	earlierSlowDisk.Begun, earlierSlowDisk.Cleared = 1500*time.Millisecond, 4500*time.Millisecond
	fullDisk := fault("a", record.Effect{Files: faultspec.FilesRefused, Process: faultspec.ProcessMayExit})
	fullDiskAndKill, stopWithRecord := fullDisk, fault("a", stop)
	fullDiskAndKill.Killed, fullDiskAndKill.Lost, stopWithRecord.Lost = fullDisk.Targets, "lost 9 bytes", "lost nothing"
	crashed := func(node string, inRecovery record.CrashHit) []record.Fault {
		f := fault(node, power)
		inRecovery.At = f.To
		f.CrashHits = []record.CrashHit{inRecovery}
		return []record.Fault{f}
	}
	triggered := func(restarted string, f record.Fault) []record.Fault {
		f.TriggerKills = []string{restarted}
		return []record.Fault{f}
	}
	withoutRoles, custom := []record.Observation{{Node: "a"}, {Node: "b"}}, fault("a", stop)
	custom.Custom = true
	repeated := fault("a", power)
	repeated.Halted, repeated.Killed = nil, nil
	skipped := fault("a", power)
	skipped.Attempt = record.Skipped
	term, shard := status(15, "a", "leader"), status(15, "b", "leader")
	term.Term, shard.Of = 2, []string{"two"}
	first, second := start[0], term
	first.Server, second.Server = "1", "2"
	sharded := []record.Observation{status(1, "a", "leader"), shard}
	sharded[0].Of = []string{"one"}

	for name, c := range map[string]struct {
		declaration  string
		observations []record.Observation
		faults       []record.Fault
		want         string
	}{
		"a power loss":          {"unsynced-loss", start, []record.Fault{fault("a", power)}, "power loss 10s-11s"},
		"of a follower":         {"unsynced-loss", start, []record.Fault{fault("b", power)}, ""},
		"that was skipped":      {"unsynced-loss", start, []record.Fault{skipped}, ""},
		"that is not declared":  {"failover-loss", start, []record.Fault{fault("a", power)}, ""},
		"a clean stop":          {"unsynced-loss", start, []record.Fault{fault("a", stop)}, ""},
		"that records no loss":  {"unsynced-loss", start, []record.Fault{stopWithRecord}, ""},
		"a full disk":           {"unsynced-loss", start, []record.Fault{fullDisk}, ""},
		"that ends in a kill":   {"unsynced-loss=2s", start, []record.Fault{fullDiskAndKill}, "power loss 10s-11s 3s"},
		"a slow injection":      {"unsynced-loss=2s", nil, []record.Fault{fault("a", power)}, "power loss 10s-11s 3s"},
		"repeated kills":        {"unsynced-loss=2s", nil, []record.Fault{repeated}, "power loss 10s-21s 12s"},
		"a slow disk before it": {"unsynced-loss=2s", nil, []record.Fault{slowDisk, fault("a", power)}, "power loss 10s-11s 7s"},
		"a leader that returns": {"failover-loss", then(status(11, "a", ""), status(21, "a", "leader")), nil, ""},
		"a new term":            {"failover-loss", then(term), nil, ""},
		"another server":        {"failover-loss", []record.Observation{first, second}, nil, "failover 13s-17s"},
		"leaders of two shards": {"failover-loss", sharded, nil, ""},
		"a dead leader": {"failover-loss=1s", then(status(11, "a", ""), status(15, "b", "leader")),
			[]record.Fault{fault("a", power)}, "failover 13s-15s 1s"},
		"a quick failover": {"failover-loss", then(status(11, "a", ""), status(11, "b", "leader")),
			[]record.Fault{fault("a", power)}, "failover 10s-11s"},
		"a paused leader": {"failover-loss", then(status(11, "a", ""), status(15, "b", "leader"), status(22, "a", "follower")),
			[]record.Fault{fault("a", pause)}, "failover 13s-22s"},
		"an isolated leader": {"failover-loss", then(status(15, "b", "leader"), status(18, "a", "follower")),
			[]record.Fault{fault("a", partition)}, "failover 13s-18s"},
		"a lasting split brain": {"failover-loss", then(status(15, "b", "leader")), []record.Fault{fault("a", partition)},
			"failover 13s-51s"},
		"a former leader that restarts as one": {"failover-loss", then(status(11, "a", ""), status(15, "b", "leader"),
			status(21, "a", "leader"), status(25, "a", "follower"), status(40, "b", ""), status(41, "b", "leader")),
			[]record.Fault{fault("a", power)}, "failover 13s-15s, failover 19s-25s"},
		"a successor that was silent": {"failover-loss", then(status(5, "b", ""), status(9, "a", "follower"),
			status(15, "b", "leader")), nil, "failover 3s-15s"},
		"three leaders, one of them slow": {"failover-loss", then(status(15, "b", "leader"), status(16, "c", "leader"),
			status(17, "b", "follower"), status(18, "a", ""), status(19, "a", "leader"), status(30, "a", "follower")), nil,
			"failover 13s-30s"},
		"a lasting split brain and a missed status": {"failover-loss", then(status(15, "b", "leader"), status(40, "a", ""),
			status(41, "a", "leader"), status(60, "b", ""), status(61, "b", "leader")), nil, "failover 13s-45s"},
		"a former leader that fell silent at the failover": {"failover-loss", then(status(15, "b", "leader"),
			status(16, "a", ""), status(60, "a", "leader"), status(61, "a", "follower")), nil, "failover 13s-1m1s"},
		"two slow disks before it": {"unsynced-loss=2s", nil, []record.Fault{earlierSlowDisk, slowDisk, fault("a", power)},
			"power loss 10s-11s 10s"},
		"a follower's recovery": {"unsynced-loss", start, crashed("b", record.CrashHit{Node: "b"}), ""},
		"that crashes the leader": {"unsynced-loss", start, crashed("b", record.CrashHit{Node: "a"}),
			"power loss 20s-21s"},
		"that crashes all nodes, perhaps twice": {"unsynced-loss=2s", start,
			crashed("b", record.CrashHit{Node: "b", Others: true}), "power loss 20s-21s 3s"},
		"a trigger that restarts a follower": {"unsynced-loss", start, triggered("b", fault("a", pause)), ""},
		"that restarts the leader": {"unsynced-loss", start, triggered("a", fault("b", pause)),
			"power loss 10s-11s"},
		"perhaps twice": {"unsynced-loss=2s", start, triggered("a", fault("a", partition)),
			"power loss 10s-11s 3s"},
		"two nodes without roles": {"failover-loss", withoutRoles, []record.Fault{fault("a", power)},
			"assumed failover 10s-23s"},
		"one such node":          {"failover-loss", withoutRoles[:1], []record.Fault{fault("a", power)}, ""},
		"and a command of yours": {"failover-loss", withoutRoles[:1], []record.Fault{custom}, "assumed failover 10s-23s"},
		"no roles": {"failover-loss=1s,unsynced-loss", nil, []record.Fault{slowDisk, fault("a", power)},
			"assumed failover and power loss 10s-23s"},
	} {
		var found []string
		e := record.Evidence{Observations: c.observations, Faults: c.faults}
		for _, w := range Windows(e, parse(t, c.declaration), 0) {
			found = append(found, strings.TrimSuffix(fmt.Sprintf("%s %v-%v %v", w.Cause(), w.From, w.To, w.Bound), " 0s"))
		}
		require.Equal(t, c.want, strings.Join(found, ", "), name)
	}
}

// Catches a limit on the age of lost writes that ignores for how long a node could not sync.
func TestMaxAge(t *testing.T) {
	fault := func(from, to time.Duration, files faultspec.FileEffect) record.Fault {
		return record.Fault{Attempt: record.Installed, Begun: from * time.Second, Cleared: to * time.Second,
			Effect: record.Effect{Files: files, Process: faultspec.ProcessKilled}}
	}
	e := record.Evidence{Timeline: record.Timeline{End: time.Hour}, Faults: []record.Fault{
		fault(10, 11, faultspec.FilesUnsynced), fault(20, 29, faultspec.FilesIntact),
		fault(30, 31, faultspec.FilesUnsynced)}}
	windows := Windows(e, parse(t, "unsynced-loss=2s"), 0)
	require.Equal(t, []time.Duration{2 * time.Second, 11 * time.Second},
		[]time.Duration{windows[0].MaxAge, windows[1].MaxAge})
	require.Zero(t, Windows(e, parse(t, "unsynced-loss=2s,failover-loss=2s"), 0)[0].MaxAge)
}

// Between the crashes of its recovery, a node can acknowledge writes and lose them.
func TestACrashDuringTheRecoveryIsAPowerLoss(t *testing.T) {
	f := record.Fault{Attempt: record.Installed, Targets: []string{"a"}, Killed: []string{"a"}, Begun: 10, From: 11, To: 20,
		Cleared: 21, Effect: record.Effect{Files: faultspec.FilesUnsynced, Process: faultspec.ProcessKilled}}
	spans := func(end time.Duration) (all []record.Span) {
		e := record.Evidence{Timeline: record.Timeline{End: end}, Faults: []record.Fault{f}}
		for _, w := range Windows(e, parse(t, "unsynced-loss"), 0) {
			all = append(all, w.Span)
		}
		return all
	}
	f.CrashHits = []record.CrashHit{{Node: "a", At: f.Begun}}
	require.Equal(t, []record.Span{{From: 10, To: 11}}, spans(30))
	f.CrashHits = append(f.CrashHits, record.CrashHit{Node: "a", At: f.To})
	require.Equal(t, []record.Span{{From: 10, To: 11}, {From: 20, To: 21}}, spans(30))

	f.CrashHits, f.To, f.Cleared = nil, record.Never, record.Never
	require.Equal(t, []record.Span{{From: 10, To: record.Never}}, spans(0), "the recovery may be in progress")
	require.Equal(t, []record.Span{{From: 10, To: 11}}, spans(30))
}

func TestAFaultMayRestartItsTargetAfterElectingIt(t *testing.T) {
	e := record.Evidence{Timeline: record.Timeline{End: 30}, Faults: []record.Fault{{Attempt: record.Installed,
		Targets: []string{"a"}, Restarted: []string{"a"}, Begun: 10, From: 11, To: 20, Cleared: 21,
		Effect: record.Effect{Files: faultspec.FilesUnsynced, Process: faultspec.ProcessKilled}}},
		Observations: []record.Observation{{Node: "a", Role: "follower", Time: 1}, {Node: "b", Role: "leader", Time: 1}}}
	require.Empty(t, Windows(e, parse(t, "unsynced-loss"), 0))
	e.Observations = append(e.Observations, record.Observation{Node: "a", Role: "leader", Time: 15})
	require.Len(t, Windows(e, parse(t, "unsynced-loss"), 0), 1)
}

// Catches a loss that is excused while a node with a broken disk still serves, and one that is not after it has failed.
func TestAPowerLossFollowsTheLastResponse(t *testing.T) {
	f := record.Fault{Attempt: record.Installed, Targets: []string{"a"}, Killed: []string{"a"}, Lost: "lost 9 bytes",
		Begun: 10, From: 20, To: 30, Cleared: 31, Effect: record.Effect{Files: faultspec.FilesRefused}}
	op := func(at time.Duration, node string, outcome history.Type) history.Op {
		return history.Op{Invoke: at, Return: at + 1, Node: node, F: history.Read, Outcome: outcome}
	}
	e := record.Evidence{Faults: []record.Fault{f}, Ops: []history.Op{op(5, "a", history.Fail), op(11, "b", history.Fail),
		op(13, "a", history.OK), op(14, "b", history.OK), op(15, "a", history.Fail), op(17, "a", history.OK)}}
	g := parse(t, "unsynced-loss")
	require.Equal(t, record.Span{From: 13, To: 20}, Windows(e, g, 0)[0].Span)
	e.Faults[0].Effect.Files = faultspec.FilesUnsynced // such a fault may kill the node several times
	require.Equal(t, record.Span{From: 10, To: 20}, Windows(e, g, 0)[0].Span)
}

// A run in progress may have recorded a loss, but not yet the failover that explains it.
func TestTheEndOfAnUnfinishedRunMayBeAFailover(t *testing.T) {
	in, g := script(t, "failover-loss", "1 p0 x write 1; 9 p1 x read"), parse(t, "failover-loss")
	e := record.Evidence{Ops: in.Registers}
	in.Windows = Windows(e, g, 0)
	require.Empty(t, Check(t.Context(), in, g).Told)
	e.Timeline.End = 10 * time.Second
	in.Windows = Windows(e, g, 0)
	require.Len(t, Check(t.Context(), in, g).Told, 1)
}

func TestASurvivorOfAPowerLossOfAllNodesIsSynced(t *testing.T) {
	g := parse(t, "unsynced-loss")
	for killed, violations := range map[string]int{"a": 0, "a b": 1} {
		e := record.Evidence{Observations: []record.Observation{{Node: "a"}, {Node: "b"}}}
		for _, at := range []time.Duration{3 * time.Second, 9 * time.Second} {
			e.Faults = append(e.Faults, record.Fault{Attempt: record.Installed, Targets: strings.Fields(killed),
				Killed: strings.Fields(killed), Effect: record.Effect{Files: faultspec.FilesUnsynced}, Lost: "lost nothing",
				Begun: at, From: at + 1, To: at + 2, Cleared: at + 3})
		}
		in := script(t, "unsynced-loss", "1 p0 s add 1; 6 p1 s read [1]; 11 p1 s read []")
		in.Windows = Windows(e, g, 0)
		require.Len(t, Check(t.Context(), in, g).Told, violations, killed)
	}
}

func TestALossAtAnAssumedFailoverNeedsAnotherWriter(t *testing.T) {
	for writer, doubts := range map[string]int{"a": 1, "b": 0} {
		in := script(t, "failover-loss", "1 p0 s add 1; 3-4 loss; 6 p1 s add 2; 8 p1 s read [2]")
		in.Windows[0].Assumed, in.Sets[0].Node, in.Sets[1].Node = true, "a", writer
		require.Len(t, Check(t.Context(), in, parse(t, "failover-loss")).Unknown, doubts, writer)
	}
}

func TestAPowerLossInARoundSyncsItsSurvivors(t *testing.T) {
	kill := func(at time.Duration) record.Fault {
		return record.Fault{Attempt: record.Installed, Targets: []string{"a"}, Killed: []string{"a"}, Lost: "nothing",
			Begun: at, From: at + 1, To: at + 2, Cleared: at + 3, Effect: record.Effect{Files: faultspec.FilesUnsynced}}
	}
	e := record.Evidence{Observations: []record.Observation{{Node: "a"}},
		Faults: []record.Fault{{Actions: []record.Fault{kill(10), kill(20)}}}}
	require.EqualValues(t, 10, Windows(e, parse(t, "unsynced-loss"), 0)[1].Synced)
	e.Faults[0].Actions[0].CrashHits = []record.CrashHit{{Node: "a", ProcessOnly: true}}
	require.Zero(t, Windows(e, parse(t, "unsynced-loss"), 0)[1].Synced)
}

func TestAFollowersPowerLossCountsIfItsLeaderCommitsNothingMore(t *testing.T) {
	const s = time.Second
	windows := func(followed, invoked, acknowledged time.Duration) []Window {
		return Windows(record.Evidence{
			Faults: []record.Fault{{Attempt: record.Installed, Targets: []string{"b"}, Killed: []string{"b"},
				Begun: 10 * s, From: 11 * s, Effect: record.Effect{Files: faultspec.FilesUnsynced}}},
			Observations: []record.Observation{{Node: "a", Role: "leader"}, {Node: "b", Role: "follower"},
				{Node: "c", Role: "follower", Asked: followed, Time: followed}, {Node: "c", Role: "leader", Time: 20 * s}},
			Ops: []history.Op{{F: history.Write, Outcome: history.OK, Invoke: invoked, Return: acknowledged}},
		}, parse(t, "unsynced-loss"), 0)
	}
	require.Equal(t, record.Span{From: 10 * s, To: 20 * s}, windows(19*s, 12*s, 20*s)[0].Span)
	require.Len(t, windows(19*s, 9*s, 12*s), 1, "the follower may have had that write too")
	require.Empty(t, windows(19*s, 12*s, 19*s))
	require.Empty(t, windows(0, 12*s, 13*s), "the successor was silent")
}
