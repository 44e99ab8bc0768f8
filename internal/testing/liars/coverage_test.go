package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/run/plan"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// The store serves nothing without n1. Repeating the kill until it hits another node must not make up for that.
func TestARetryDoesNotHideMissingFailover(t *testing.T) {
	verdicts := map[time.Duration]record.Verdict{0: record.Inconclusive, time.Minute: record.Unavailable}
	for overtime, want := range verdicts {
		mixed := 0
		for seed := range uint64(6) {
			o := runner.Defaults()
			o.Environment, o.System, o.Nodes, o.Seed = "sim", system{}.Name(), 3, seed+1
			o.Duration, o.Overtime, o.Rate = 25*time.Second, overtime, 50
			m := newMemory(o.Workload, "no-failover")
			kill, _ := catalogue.Find("kill-leader")
			trial := runner.Trial{Options: o, Faults: []nemesis.Fault{kill}, World: m}
			evidence := trial.Play(t.Context())
			require.Empty(t, evidence.Problems)
			require.NotEmpty(t, evidence.Faults, evidence.Findings)
			hit := map[string]bool{}
			for _, f := range evidence.Faults {
				hit[fmt.Sprint(f.Targets)] = true
			}
			if hit["[n1]"] && len(hit) > 1 {
				mixed++
				report := trial.Judge(t.Context(), evidence)
				require.Equal(t, want, report.Verdict, "seed %d: %v", o.Seed, report.Reasons)
			}
		}
		require.NotZero(t, mixed, "no run killed both n1 and another node")
	}
}

// The store is correct, but the environment fails: one step of one injection times out. The other injections must not
// make up for it. The same run passes without the timeout.
func TestAFaultWithATimedOutStepIsNotProven(t *testing.T) {
	play := func(beforeCut func() error) checker.Report {
		o := runner.Defaults()
		o.Environment, o.System, o.Nodes, o.Seed = "sim", system{}.Name(), 3, 1
		o.Duration, o.Overtime, o.Rate = 20*time.Second, 20*time.Second, 50
		m := newMemory(o.Workload, "")
		m.beforeCut = beforeCut
		flapping, _ := catalogue.Find("flapping")
		trial := runner.Trial{Options: o, Faults: []nemesis.Fault{flapping}, World: m}
		return trial.Judge(t.Context(), trial.Play(t.Context()))
	}
	report := play(nil)
	require.Equal(t, record.Pass, report.Verdict, report.Reasons)

	calls := 0
	report = play(func() error {
		if calls++; calls == 2 { // the first call injects the fault
			return context.DeadlineExceeded
		}
		return nil
	})
	require.Equal(t, record.Inconclusive, report.Verdict, report.Reasons)
	require.Contains(t, fmt.Sprint(report.Reasons), "a later step failed")
	require.Contains(t, fmt.Sprint(report.Reasons), context.DeadlineExceeded.Error())
}

// Without roles, only a fault at every node is sure to hit the leader. A single kill is planned, and usually misses n1.
func TestALeaderFaultVisitsEveryNodeIfRolesAreUnknown(t *testing.T) {
	kill, _ := catalogue.Find("kill-leader")
	play := func(seed uint64, change func(*runner.Options)) checker.Report {
		o := runner.Defaults()
		o.Environment, o.System, o.Nodes, o.Seed = "sim", system{}.Name(), 3, seed
		o.Duration, o.Overtime, o.Rate = 10*time.Second, 30*time.Second, 20
		change(&o)
		trial := runner.Trial{Options: o, Faults: []nemesis.Fault{kill}, World: newMemory(o.Workload, "no-failover")}
		return trial.Judge(t.Context(), trial.Play(t.Context()))
	}
	missed := 0
	for seed := range uint64(5) {
		for name, change := range map[string]func(*runner.Options){
			"fixed":    func(*runner.Options) {},
			"adaptive": func(o *runner.Options) { o.Adaptive, o.Required, o.Duration = true, []string{kill.Name}, o.WarmUp+1 },
		} {
			report := play(seed, change)
			require.Equal(t, record.Unavailable, report.Verdict, "%s, seed %d: %v", name, seed, report.Reasons)
			require.Equal(t, []string{"n1", "n2", "n3"}, report.Scope.UnknownRoles[kill.Name])
		}
		report := play(seed, func(o *runner.Options) { o.Overtime = 0 })
		require.Equal(t, record.Inconclusive, report.Verdict, "seed %d: %v", seed, report.Reasons)
		require.Contains(t, fmt.Sprint(report.Reasons), "may never have hit the leader")
		require.Contains(t, fmt.Sprint(report.Scope.Notes), "do not report their roles")
		if !slices.Contains(report.Scope.UnknownRoles[kill.Name], "n1") {
			missed++
		}
	}
	require.Positive(t, missed, "without overtime, some run must miss n1")
}

// The planned overtime must suffice to reach every node and to prove an outage there, however short the run is.
func TestThePlannedOvertimeFinishesATour(t *testing.T) {
	for _, faults := range []string{"kill-leader", "kill=leader", "kill-leader,isolate-follower"} {
		for seed := range uint64(4) {
			o := runner.Defaults()
			o.Environment, o.System, o.Nodes, o.Seed = "sim", system{}.Name(), 3, seed
			o.Duration, o.Rate, o.Overlap = 10*time.Second, 20, strings.Contains(faults, ",")
			m := newMemory(o.Workload, "no-failover")
			chosen, err := catalogue.Choose(faults)
			require.NoError(t, err)
			p, err := plan.Make(plan.Request{Options: o, System: system{lie: "no-failover"}, Cluster: m.Cluster(),
				Selection: chosen, Chosen: plan.Chosen{Duration: true, Rate: true}})
			require.NoError(t, err)
			p.Options.Overtime /= 4 // a simulation gets four times as much
			trial := runner.Trial{Options: p.Options, Faults: p.Faults, World: m}
			report := trial.Judge(t.Context(), trial.Play(t.Context()))
			require.Equal(t, record.Unavailable, report.Verdict, "%s, seed %d: %v", faults, seed, report.Reasons)
		}
	}
}

// A custom fault for the leader has no stand-in: it must reach n1 itself, although a built-in leader fault tours too.
func TestACustomLeaderFaultVisitsEveryNodeIfRolesAreUnknown(t *testing.T) {
	command := func(word string) nemesis.Command { return func(cluster.Launch) []string { return []string{word} } }
	crash, err := nemesis.Own{Name: "crash", On: nemesis.RoleLeader, KeepsQuorum: true, Begin: command("kill"),
		End: command("restart"), Proof: command("state")}.Fault()
	require.NoError(t, err)
	kill, _ := catalogue.Find("kill-leader")
	for seed := range uint64(4) {
		o := runner.Defaults()
		o.Environment, o.System, o.Nodes, o.Seed = "sim", system{}.Name(), 3, seed
		o.Duration, o.Overtime, o.Rate = 15*time.Second, time.Minute, 20
		m := newMemory(o.Workload, "no-failover")
		trial := runner.Trial{Options: o, Faults: []nemesis.Fault{crash, kill}, World: m}
		report := trial.Judge(t.Context(), trial.Play(t.Context()))
		require.Equal(t, record.Unavailable, report.Verdict, "seed %d: %v", seed, report.Reasons)
		all := []string{"n1", "n2", "n3"}
		require.Equal(t, map[string][]string{"crash": all, "kill-leader": all}, report.Scope.UnknownRoles)
	}
}
