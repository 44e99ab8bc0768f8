package report

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/growth"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/internal/results/rundir"
)

// writeLongSoak writes the reports of a made-up soak of three days, with 30 fault types, ever new members and a leak.
func writeLongSoak(t *testing.T, dir string) {
	const whole = 72 * time.Hour
	rng, monitor := rand.New(rand.NewPCG(1, 2)), growth.NewMonitor(growth.Log{})
	var course Course
	parts := [][]string{{"window", "verdict"}}
	for n := range int(whole / time.Minute) {
		at, run := time.Duration(n)*time.Minute, window()
		run.Faults[0].Name = fmt.Sprint("fault-", n%30)
		run.Observations = append(run.Observations, record.Observation{Node: fmt.Sprint("n", 11+n), Time: 59 * time.Second,
			Error: "refused"})
		run.Incidents = []record.Incident{{Node: "n2", At: 30 * time.Second, Exit: &record.Exit{Planned: true}}}
		course.Add(run, at)
		monitor.Observe(at+5*time.Second, []growth.Process{{Node: "n1", Began: at, Use: map[growth.Metric]float64{
			growth.Memory: float64(40+n/20+rng.IntN(30)) * (1 << 20), growth.Files: 30, growth.Threads: 9}}})
		monitor.Add(growth.Data, at, float64(10+n%400)*(1<<18))
		monitor.Add(growth.Failover, at, 0.4+rng.Float64()/2)
		if n < 1000 {
			parts = append(parts, []string{fmt.Sprint(n + 1), "pass"})
		}
	}
	course.Growth = monitor.Log()
	checked := checker.Report{Verdict: record.Pass, Scope: &record.Scope{Keys: 9, LinearizableOps: 90,
		Disruptions: &record.Disruptions{LeaderExits: 4320, Failovers: map[int64]int{500: 4319, 1000: 1}}},
		Checkers: []checker.Result{{Name: checker.NameLinearizability, Verdict: record.Pass}},
		Recovery: []stats.Recovery{{Fault: stats.LeaderExit, Count: 4320, Median: time.Second / 2, Longest: time.Second}}}
	info := rundir.Info{Name: "soak", Timeline: record.Timeline{End: whole}}
	require.NoError(t, WriteSeries(dir, info, checked, &course, parts))
}

func TestThePageOfASoakAnswersFirst(t *testing.T) {
	dir := t.TempDir()
	writeLongSoak(t, dir)
	text, err := os.ReadFile(Page(dir))
	require.NoError(t, err)
	require.Less(t, len(text), 5_000_000)
	_, rest, _ := strings.Cut(string(text), `id="answers"`)
	for _, next := range []string{">linearizable: ", "4,320 planned leader exits", "median 500ms, longest 1.0s",
		"an hour across restarts", "<svg", ">leader exits<", ">faults<", ">node memory<", ">data size<", ">failover time<"} {
		var found bool
		_, rest, found = strings.Cut(rest, next)
		require.True(t, found, next)
	}
	for _, absent := range []string{"data size grew", ">start time<", ">fault-7<", ">n500<"} {
		require.False(t, strings.Contains(string(text), absent), absent)
	}
}

func TestAPlannedExitDoesNotLookLikeAnError(t *testing.T) {
	run := record.Evidence{Timeline: record.Timeline{End: 9 * time.Second},
		Incidents: []record.Incident{{Node: "n1", At: time.Second, Exit: &record.Exit{Planned: true}},
			{Node: "n2", At: time.Second, Exit: &record.Exit{Status: "exit status 2"}}},
		Observations: []record.Observation{{Node: "n1", Time: time.Second, Error: "refused"},
			{Node: "n2", Time: time.Second, Error: "refused"}}}
	down := downtimes(run, nil)
	require.Equal(t, []string{"down", "exited"}, []string{down[0].Class, down[1].Class})
	var c Course
	c.Add(run, 0)
	require.Equal(t, []string{"n1"}, c.names(maxNodeLanes, restarting))
	require.Equal(t, []string{"n2"}, c.names(maxNodeLanes, silent))
}
