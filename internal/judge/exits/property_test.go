package exits_test

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/internal/judge"
	"coup/internal/judge/exits"
	"coup/internal/random"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/systems"
	"coup/systems/raftnode"
)

var members = []string{"n1", "n2", "n3"}

// The fault of a passing record, and the end of its workload.
const injected, healed, quiet = 20 * time.Second, 30 * time.Second, 70 * time.Second

// passing returns the record of a correct cluster in which a fault hits n1.
func passing(f nemesis.Fault) record.Evidence {
	event := nemesis.Event{ID: 1, Fault: f.Name, Kind: catalogue.KindOf(f), Effect: f.Declared(), Phase: nemesis.Install,
		Start: injected, End: injected + time.Second,
		Result: nemesis.ResultInstalled, Targets: members[:1]}
	if f.Class == nemesis.ClassClock {
		event.Clocks = map[string]cluster.ClockFaults{"n1": {Jump: time.Minute}}
	}
	fault := judge.Installed(event)
	fault.To, fault.Cleared, fault.Healing = healed-time.Second, healed, record.Healed
	e := record.Evidence{Faults: []record.Fault{fault},
		Timeline: record.Timeline{Load: time.Second, Quiet: quiet, Again: quiet, Final: quiet + 29*time.Second,
			End: quiet + 30*time.Second}}
	for _, node := range members {
		e.Observations = append(e.Observations, record.Observation{Node: node})
		e.Incidents = append(e.Incidents, record.Incident{Kind: record.IncidentServed, Node: node, Since: 1, At: 1})
	}
	e.Incidents = append(e.Incidents, record.Incident{Kind: record.IncidentServed, Node: "n1", Since: healed, At: healed})
	var written history.Int
	for i, at := 0, time.Second; at < e.Timeline.End; i, at = i+1, at+400*time.Millisecond {
		reads := i%2 == 1 || at >= e.Timeline.Final
		if !reads {
			written++
		}
		op := history.Op{Process: i % 3, F: history.Write, Key: "k", In: written, Out: written,
			Outcome: history.OK, Asked: members[i%3], Node: members[i%3], Invoke: at, Return: at + time.Millisecond}
		if reads {
			op.F, op.In = history.Read, nil
		}
		e.Ops = append(e.Ops, op)
	}
	return e
}

func addLine(line string) func(*record.Evidence, string, time.Duration) {
	return func(e *record.Evidence, node string, at time.Duration) {
		e.Incidents = append(e.Incidents, record.Incident{Kind: record.IncidentLogged, Node: node, Since: at, At: at,
			Log: []string{line}})
	}
}

// addCrash gives a crash the most lenient circumstances: a fault's permit, and a parent that restarts the server.
func addCrash(e *record.Evidence, node string, at time.Duration) {
	e.Incidents = append(e.Incidents, record.Incident{Kind: record.IncidentExit, Node: node, At: at,
		Exit: &record.Exit{Status: "signal: segmentation fault", Permit: cluster.AnyExit, Responded: at - 1,
			RestartedBy: cluster.RestartedByParent}},
		record.Incident{Kind: record.IncidentServed, Node: node, Since: at + 1, At: at + 1})
}

// addDeath makes a node stop responding for good, although it is not seen to exit.
func addDeath(e *record.Evidence, node string, at time.Duration) {
	e.Observations = append(e.Observations, record.Observation{Node: node, Asked: at, Time: at, Error: "refused"})
	e.Incidents = slices.DeleteFunc(e.Incidents, func(i record.Incident) bool { return i.Node == node && i.At > at })
	for i := range e.Ops {
		if op := &e.Ops[i]; op.Asked == node && op.Invoke >= at {
			op.Outcome, op.Out, op.Error = history.Fail, nil, "refused"
		}
	}
}

// Catches a fault that hides what happens before it, after it or to another node, one that hides a crash although it
// breaks no disk, and an excuse that the verdict does not list.
func TestNoDefectPassesOutsideAListedExcuse(t *testing.T) {
	const seed = 1
	breaksDisks := []string{"fail-fsync", "fail-write", "full-disk", "no-space", "fail-read", "flip-bits",
		"truncate-file", "old-copy"}
	atPoints, err := catalogue.Parse("kill@fsync wal,stall@fsync wal,pause@fsync wal,isolate@fsync wal")
	require.NoError(t, err)
	faults := slices.Concat(catalogue.Every(), raftnode.System{}.Faults(), atPoints, []nemesis.Fault{{Name: "undeclared"}})
	rules := exits.Rules{Patterns: exits.Patterns(systems.CommonExitPatterns()), MaxClockOffset: time.Second}
	judge := func(e record.Evidence) checker.Report {
		rules.Apply(&e)
		return checker.Judge(t.Context(), e, checker.Options{Members: members, AllowNoFaults: true, Workers: 1, MinBefore: 10,
			SkipCrossCheck: true, Operations: []history.F{history.Read, history.Write}})
	}
	var excusing []string
	for _, f := range faults {
		require.Empty(t, judge(passing(f)).Reasons, f.Name)
		for name, add := range map[string]func(*record.Evidence, string, time.Duration){"crash": addCrash,
			"logged crash": addLine("panic: gap"), "broken": addLine("WARNING: DATA RACE"), "dead node": addDeath} {
			rng := random.Stream(seed, f.Name+name)
			for _, c := range []struct {
				node     string
				from, to time.Duration
			}{{"", 5 * time.Second, healed}, {"n1", injected, healed}, {"n1", healed + 1, quiet}} {
				node := cmp.Or(c.node, members[rng.IntN(len(members))])
				e, at := passing(f), c.from+time.Duration(rng.Int64N(int64(c.to-c.from)))
				add(&e, node, at)
				if result := judge(e); result.Verdict == record.Pass {
					listed := slices.ContainsFunc(result.Scope.Excuses,
						func(x record.Excuse) bool { return x.Node == node && x.From <= at && at <= x.To })
					require.True(t, listed && name != "dead node" && node == "n1" && injected <= at && at <= healed,
						"seed %d: %s passes with %s on %s at %v", seed, f.Name, name, node, at)
					excusing = append(excusing, f.Name)
				}
			}
		}
	}
	require.ElementsMatch(t, breaksDisks, slices.Compact(slices.Sorted(slices.Values(excusing))))
}
