package report

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/results/answers"
	"coup/internal/results/rundir"
)

// Catches a page that grows with the run until it is too large for browsers and CI artifacts.
func TestPagesStaySmall(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	run := record.Evidence{Timeline: record.Timeline{Load: time.Second, End: 101 * time.Second}}
	for i := range 100_000 {
		begun := time.Second + time.Duration(i)*time.Millisecond + time.Duration(random.IntN(1e6))
		run.Ops = append(run.Ops, history.Op{
			Process: random.IntN(1000), F: history.Write, Key: fmt.Sprint("k", random.IntN(500)),
			Node: fmt.Sprint("n", random.IntN(5)),
			In:   history.Int(random.IntN(1e9)), Invoke: begun, Return: begun + time.Duration(random.IntN(2e7)),
			Outcome: history.OK,
		})
	}
	var page strings.Builder
	require.NoError(t, writeReport(&page, t.TempDir(), rundir.Info{}, run, checker.Report{},
		drawTimeline(run, checker.Report{}),
		nil, answers.Answers{}))
	require.Less(t, page.Len(), 3<<20)

	const whole = 8 * time.Hour
	var course Course
	parts := [][]string{{"window", "verdict"}}
	for at := time.Duration(0); at < whole; at += time.Minute {
		window := record.Evidence{Ops: run.Ops[:2000], Timeline: record.Timeline{End: time.Minute}}
		window.Faults = []record.Fault{{Name: "split", Attempt: record.Installed,
			From: 10 * time.Second, To: 20 * time.Second}}
		course.Add(window, at)
		parts = append(parts, []string{fmt.Sprint(at), "pass"})
	}
	dir := t.TempDir()
	require.NoError(t, WriteSeries(dir, rundir.Info{Timeline: record.Timeline{End: whole}}, checker.Report{}, &course,
		parts))
	soak := text(t, dir, fileReport)
	require.Contains(t, soak, "7h59m0s")
	require.Less(t, len(soak), 5<<20)
}
