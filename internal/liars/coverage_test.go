package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/internal/runner"
	"coup/nemesis"
)

// The store serves nothing without n1. Repeating the kill until it hits another node must not make up for that.
func TestARetryDoesNotHideMissingFailover(t *testing.T) {
	verdicts := map[time.Duration]checker.Verdict{0: checker.Inconclusive, time.Minute: checker.Unavailable}
	for overtime, want := range verdicts {
		mixed := 0
		for seed := range uint64(6) {
			o := runner.Defaults()
			o.Environment, o.System, o.Nodes, o.Seed = "sim", system{}.Name(), 3, seed+1
			o.Duration, o.Overtime, o.Rate = 25*time.Second, overtime, 50
			m := newMemory(o.Workload, "")
			m.anonymous = true
			kill, _ := nemesis.Find("kill-leader")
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
