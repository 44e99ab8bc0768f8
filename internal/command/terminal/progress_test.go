package terminal

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/internal/judge/clusters"
	"coup/internal/run/runner"
)

func TestALogExplainsOvertimeAndAStopOnce(t *testing.T) {
	var out strings.Builder
	log := &Terminal{Out: &out, Brief: true, Width: func() int { return 100 }}
	for second := range 40 {
		p := runner.Progress{Now: time.Duration(second) * time.Second}
		if second > 25 {
			p.Overtime = "to finish split"
		}
		if second > 35 {
			p.Failure, p.Stopping = "n2 crashed", true
		}
		log.Progress(p)
	}
	require.Equal(t, 1, strings.Count(out.String(), "overtime to finish split"), out.String())
	require.Equal(t, 1, strings.Count(out.String(), "because n2 crashed"), out.String())
}

func TestAFailureWithoutATimeIsPrintedWithTheCurrentOne(t *testing.T) {
	for _, brief := range []bool{true, false} {
		for _, role := range []clusters.Role{clusters.Planned, clusters.Additional} {
			for workers := 1; workers <= 2; workers++ {
				var out strings.Builder
				log := &Terminal{Out: &out, Brief: brief, Width: func() int { return 100 }}
				observer := log.Clusters(workers)(clusters.Facts{Number: 1, Role: role})
				observer.Progress(runner.Progress{Now: 12 * time.Second})
				observer.(runner.FailureObserver).Failure(checker.Failure{Title: "n2 crashed"})
				observer.(runner.FailureObserver).Failure(checker.Failure{Title: "n3 crashed", At: 7 * time.Second})
				require.Contains(t, out.String(), "12.0s  FAILED n2 crashed")
				require.Contains(t, out.String(), "7.0s  FAILED n3 crashed")
			}
		}
	}
}
