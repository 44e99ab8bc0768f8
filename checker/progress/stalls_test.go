package progress

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// throttle returns the evidence with coup stalled for a share of every 100 ms, as under a CPU quota.
func throttle(e record.Evidence, percent int) record.Evidence {
	for from := time.Duration(0); from < e.Timeline.End; from += at(100) {
		e.Stalls = append(e.Stalls, record.Span{From: from, To: from + time.Duration(percent)*time.Millisecond})
	}
	return e
}

// Catches a run that served as required and is inconclusive because of its stalls, and a real delay that they hide.
func TestStallsNeitherCancelSuccessesNorHideDelays(t *testing.T) {
	for want, change := range map[string]func(*record.Evidence){
		"": func(*record.Evidence) {},
		"notified too late": func(e *record.Evidence) {
			e.Ops = append(e.Ops, history.Op{F: history.Watch, Key: "w", Outcome: history.Fail, Invoke: at(50_000),
				Return: at(56_000), Error: history.ErrorLate + ": revision 4"})
		},
		"for the next final read": func(e *record.Evidence) { e.Timeline.End += time.Minute },
	} {
		for _, percent := range []int{30, 90} {
			e := again()
			change(&e)
			found := Availability(throttle(e, percent), Options{})
			require.Empty(t, found.Broken)
			if want == "" {
				require.Empty(t, found.Unknown)
				continue
			}
			require.Len(t, found.Unknown, 1, want)
			require.Contains(t, found.Unknown[0], want)
			require.Contains(t, found.Unknown[0], "coup was stalled")
		}
	}
}

func TestThrottlingDoesNotHideASlowStepOfARecipe(t *testing.T) {
	e := throttle(record.Evidence{Timeline: record.Timeline{End: time.Minute}}, 90)
	step := func(outage time.Duration) Step {
		span := record.Span{From: time.Second, To: time.Second + outage}
		return Step{Name: outage.String(), Unavailable: span, Stalled: e.Stalled(span)}
	}
	r := Recipe{ElectionTimeout: time.Second, Steps: []Step{step(time.Second), step(9 * time.Second)}}
	require.Empty(t, lateSteps(r))
	require.Len(t, ExcusedSteps(e, r), 1)
	require.Contains(t, ExcusedSteps(e, r)[0], "During 9s")
}
