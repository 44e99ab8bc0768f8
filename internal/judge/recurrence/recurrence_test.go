package recurrence

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

func TestTheAnswerForEachChange(t *testing.T) {
	recorded := checker.Failure{Title: "page: errno 28", Signature: "crash: page: errno *", Kind: record.AnomalyCorruptState}
	similar := recorded
	similar.Title = "page: errno 5"
	for name, c := range map[string]struct {
		verdict  record.Verdict
		shown    []checker.Failure
		faithful bool
		want     [4]Answer // by change
	}{
		"the same": {record.Violation, []checker.Failure{similar, recorded}, false,
			[4]Answer{Reproduced, Reproduced, Reproduced, Reproduced}},
		"similar":      {record.Violation, []checker.Failure{similar}, true, [4]Answer{Other, Reproduced, Reproduced, Other}},
		"different":    {record.Unavailable, []checker.Failure{{Signature: "outage"}}, true, [4]Answer{Other, Other, Other, Other}},
		"a pass":       {record.Pass, nil, true, [4]Answer{Absent, Absent, Absent, Absent}},
		"unfaithful":   {record.Pass, nil, false, [4]Answer{Undecided, Undecided, Undecided, Undecided}},
		"inconclusive": {record.Inconclusive, nil, true, [4]Answer{Undecided, Undecided, Absent, Absent}},
		"an error":     {record.Harness, nil, true, [4]Answer{Undecided, Undecided, Undecided, Undecided}},
	} {
		run := checker.Report{Verdict: c.verdict, DistinctFailures: c.shown}
		for change, want := range c.want {
			require.Equal(t, want, Change(change).Judge(recorded, run, c.faithful), "%s, change %d", name, change)
		}
	}
}

func TestAFailureIsDueWithinTheWorkload(t *testing.T) {
	timeline := record.Timeline{Load: 10, Quiet: 70, End: 90}
	for at, want := range map[time.Duration]time.Duration{0: 60, 5: 0, 37: 27, 80: 60} {
		require.Equal(t, want, Due(checker.Failure{At: at}, timeline))
	}
}
