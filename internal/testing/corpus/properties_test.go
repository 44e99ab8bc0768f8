package main

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/excuses"
	"coup/checker/record"
	"coup/history"
	"coup/internal/campaign/soak"
	"coup/internal/judge"
	"coup/internal/results/rundir"
	"coup/nemesis"
)

var (
	seed        = flag.Uint64("seed", 1, "seed of the adverse facts that are added to passing runs")
	factsPerRun = flag.Int("facts", 2, "number of kinds of adverse facts to add to each passing run")
)

// adverseFacts each add one fact to a record, at a successful operation that no excuse covers.
var adverseFacts = map[string]func(r *rundir.Record, op *history.Op){
	"crash": exit("signal: segmentation fault"),
	"exit":  exit("exit status 1"),
	"message": func(r *rundir.Record, op *history.Op) {
		r.Info.Check.Processes.Patterns.Broken = []string{"BUG: "}
		addIncident(r, op, record.Incident{Kind: record.IncidentLogged, Log: []string{"BUG: the index is inconsistent"}})
	},
	"missed deadline": func(r *rundir.Record, op *history.Op) {
		addIncident(r, op, record.Incident{Kind: record.IncidentDeadline, Goal: "settled"})
	},
	"internal error": func(_ *rundir.Record, op *history.Op) {
		op.Outcome, op.Error = history.Info, "internal error (XX000)"
	},
	"unproven injection": func(r *rundir.Record, op *history.Op) {
		addFault(r, op, nemesis.Outcome{Result: nemesis.ResultIndeterminate, Reason: "it hung"})
	},
	"refused fault": func(r *rundir.Record, op *history.Op) {
		r.Info.Check.Proven = []string{addedFault}
		addFault(r, op, nemesis.Outcome{Result: nemesis.ResultSkipped, Refused: true, Reason: "it is locked"})
	},
	"failed image": func(r *rundir.Record, op *history.Op) {
		image := rundir.ImageFailure{Verdict: record.Violation, Signature: "lost write",
			At: op.Return, Proof: []string{"A write was lost."}}
		r.Info.ImageFailures, r.Info.Findings = append(r.Info.ImageFailures, image), append(r.Info.Findings, image.Reason())
	},
	"missing data":  func(r *rundir.Record, _ *history.Op) { r.Damage = []string{"A file has lost lines."} },
	"harness error": func(r *rundir.Record, _ *history.Op) { r.Info.Problems = []string{"A client crashed."} },
}

func exit(status string) func(*rundir.Record, *history.Op) {
	return func(r *rundir.Record, op *history.Op) {
		addIncident(r, op, record.Incident{Kind: record.IncidentExit, Exit: &record.Exit{Status: status}})
	}
}

func addIncident(r *rundir.Record, op *history.Op, i record.Incident) {
	i.Node, i.Since, i.At = op.Node, op.Invoke, op.Return
	r.Incidents = append(r.Incidents, i)
}

const addedFault = "added"

func addFault(r *rundir.Record, op *history.Op, outcome nemesis.Outcome) {
	r.Info.Plan = append(r.Info.Plan, record.Plan{Fault: addedFault, Optional: true})
	e := nemesis.Event{ID: 1 << 20, Fault: addedFault, Phase: nemesis.Install, Start: op.Invoke, End: op.Return,
		Outcome: outcome}
	if r.Faults = append(r.Faults, e); outcome.Result != nemesis.ResultSkipped {
		e.Phase, e.Start, e.Outcome = nemesis.Heal, e.End, nemesis.Outcome{Result: nemesis.ResultHealed}
		r.Faults = append(r.Faults, e)
	}
}

// calmOperations returns the later half of the successes before the first fault, except those during a stall.
func calmOperations(r rundir.Record) (calm []*history.Op) {
	end, stalls := r.Info.Timeline.Quiet, record.Evidence{Stalls: r.Info.Stalls}
	for _, e := range r.Faults {
		if !e.FirstStart {
			end = min(end, e.Start)
		}
	}
	for i, op := range r.Ops {
		if op.Outcome == history.OK && op.Return < end && stalls.Stalled(record.Span{From: op.Invoke, To: op.Return}) == 0 {
			calm = append(calm, &r.Ops[i])
		}
	}
	return calm[len(calm)/2:]
}

// nearOutsideFault reports whether a run that only watched saw signs of somebody else's fault around an operation.
func nearOutsideFault(r rundir.Record, op *history.Op) bool {
	e := record.Evidence{Endpoints: r.Info.Endpoints, Plan: r.Info.Plan, Ops: r.Ops, Observations: r.Observations}
	span := record.Span{From: op.Invoke, To: op.Return}
	return len(excuses.Build(e, excuses.Limits{}).Excuses(excuses.AvoidInternalErrors, op.Asked, span)) > 0
}

// checkProperties adds adverse facts to the passing run in dir. None may leave a pass, and nothing that passes may
// then restore it.
func checkProperties(t *testing.T, dir string, passed checker.Report) {
	random := rand.New(rand.NewPCG(*seed, uint64(crc32.ChecksumIEEE([]byte(t.Name())))))
	kinds := slices.Sorted(maps.Keys(adverseFacts))
	for _, i := range random.Perm(len(kinds))[:min(*factsPerRun, len(kinds))] {
		r, err := rundir.Read(dir)
		require.NoError(t, err)
		calm := calmOperations(r)
		require.NotEmpty(t, calm)
		op := calm[random.IntN(len(calm))]
		if kinds[i] == "internal error" && nearOutsideFault(r, op) {
			continue
		}
		t.Run(fmt.Sprintf("%s, seed %d", kinds[i], *seed), func(t *testing.T) {
			adverseFacts[kinds[i]](&r, op)
			failed := judge.Verdict(t.Context(), r, judge.Options{Quick: true}).Report
			require.True(t, slices.ContainsFunc(failed.Reasons, judge.Adverse), "%s: %+v", failed.Verdict, failed.Reasons)
			require.NotEqual(t, record.Pass, failed.Verdict)
			requireNoPassInASoak(t, r.Info, passed, failed, random)
			requireSameVerdictInAnyCluster(t, failed)

			r.Info.Known = append(r.Info.Known, checker.KnownFailure{Signature: "crash: another bug", Link: "issue"})
			r.Info.Scope.CrashImages, r.Info.AddedScope = &record.CrashImages{Checked: 1, WithData: 1}, passed.Scope
			again := judge.Verdict(t.Context(), r, judge.Options{Quick: true}).Report
			require.Equal(t, failed.Verdict, again.Verdict)
			for _, f := range again.DistinctFailures {
				require.NotEqual(t, "issue", f.Known)
			}
		})
	}
}

// requireNoPassInASoak puts a failed run among passing windows, with and without a resumption after it.
func requireNoPassInASoak(t *testing.T, info rundir.Info, passed, failed checker.Report, random *rand.Rand) {
	type object = map[string]any
	windows := 2 + random.IntN(3)
	failing := 1 + random.IntN(windows-1)
	verdict := func(report checker.Report, resumed bool) record.Verdict {
		var records bytes.Buffer
		add := func(kind string, content object) {
			require.NoError(t, json.NewEncoder(&records).Encode(object{"schema": 2, kind: content}))
		}
		add("begun", object{"info": info})
		for n := 1; n <= windows; n++ {
			window := object{"number": n, "plan": info.Plan, "report": passed, "suicides": 1}
			if n == failing {
				window["report"], window["early"] = report, resumed
			}
			if add("window", window); n == failing && resumed {
				add("resumed", object{})
			}
		}
		add("ended", object{"windows": windows})
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, rundir.FileWindows), records.Bytes(), 0o644))
		soaked, err := soak.Check(t.Context(), dir)
		require.NoError(t, err)
		return soaked.Verdict
	}
	for _, resumed := range []bool{false, true} {
		require.Equal(t, record.Pass, verdict(passed, resumed), "the control")
		require.NotEqual(t, record.Pass, verdict(failed, resumed), "resumed: %v", resumed)
	}
}
