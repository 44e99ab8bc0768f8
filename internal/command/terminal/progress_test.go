package terminal

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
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
	var out strings.Builder
	log := &Terminal{Out: &out, Brief: true, Width: func() int { return 100 }}
	log.Progress(runner.Progress{Now: 12 * time.Second})
	log.Failure(checker.Failure{Title: "n2 crashed"})
	log.Failure(checker.Failure{Title: "n3 crashed", At: 7 * time.Second})
	require.Contains(t, out.String(), "12.0s  FAILED n2 crashed")
	require.Contains(t, out.String(), "7.0s  FAILED n3 crashed")
}
