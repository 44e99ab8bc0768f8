package shard

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/campaign/batch"
	"coup/internal/results/failurerecord"
)

// Catches a failure that a merge loses, or counts twice because its shard shares the directory or is merged again.
func TestAMergeCountsEachShardOnce(t *testing.T) {
	var all []Record
	for range 2 {
		r := Record{Began: time.Now(), results: t.TempDir()}
		r.Test = failurerecord.NewTest(failurerecord.Subject{System: failurerecord.System{Name: "store"}}, r.Began, "")
		r.Test.AddSimulation(record.Violation,
			[]failurerecord.Seed{{Verdict: record.Violation, Check: "I4", Command: []string{"sweep"}}})
		require.NoError(t, failurerecord.Update(r.results, func(record *failurerecord.Record) { record.Observe(r.Test) }))
		all = append(all, r)
	}
	for _, results := range []string{all[1].results, all[1].results, t.TempDir()} {
		require.NoError(t, MergeFailures(all, results))
		record, err := failurerecord.Load(results)
		require.NoError(t, err)
		require.Len(t, record.Entries, 1)
		require.Equal(t, 2, record.Entries[0].Runs)
		require.Equal(t, failurerecord.New, record.State(record.Entries[0], time.Time{}))
	}
}

func TestAFixNeedsTheCellsOfAllShards(t *testing.T) {
	subject, tonight := failurerecord.Subject{System: failurerecord.System{Name: "store"}}, time.Now()
	failing := func(at time.Time) *failurerecord.Test {
		test := failurerecord.NewTest(subject, at, "")
		test.At = at
		test.AddSimulation(record.Violation, []failurerecord.Seed{{Verdict: record.Violation, Check: "I4"}})
		return test
	}
	for name, c := range map[string]struct {
		test  *failurerecord.Test // of the second shard
		ended bool
		want  failurerecord.State
	}{
		"passed":    {failurerecord.NewTest(subject, tonight, ""), true, failurerecord.Fixed},
		"killed":    {failurerecord.NewTest(subject, tonight, ""), false, failurerecord.Open},
		"no result": {nil, true, failurerecord.Open},
		"showed it": {failing(tonight), true, failurerecord.Open},
	} {
		results := t.TempDir()
		require.NoError(t, failurerecord.Update(results, func(r *failurerecord.Record) {
			r.Observe(failing(tonight.Add(-time.Hour)))
			r.Entries[0].Fixed = &failurerecord.Moment{At: tonight}
		}))
		cells := &batch.Report{Cells: []batch.Result{{Subject: subject, Test: c.test}}}
		all := []Record{{Shard: Shard{1, 2}, Command: []string{"batch"}, Began: tonight, Ended: true, results: results},
			{Shard: Shard{2, 2}, Began: tonight, Ended: c.ended, Cells: cells}}
		for _, into := range []string{t.TempDir(), results} {
			require.NoError(t, MergeFailures(all, into))
			record, err := failurerecord.Load(into)
			require.NoError(t, err)
			require.Equal(t, c.want, record.State(record.Entries[0], tonight), name)
		}
	}
}

func TestAnOutdatedShardIsMissing(t *testing.T) {
	results, began := t.TempDir(), time.Now()
	finish := func(number int, first, second string) {
		r := Record{Shard: Shard{number, 2}, Command: []string{"batch"}, Began: began, Ended: true, Seeds: 1}
		r.Share([]batch.Cell{{Command: []string{first}}, {Command: []string{second}}}, number-1)
		require.NoError(t, r.Write(results))
	}
	missing := func() []Shard {
		all, _, err := Read([]string{results})
		require.NoError(t, err)
		return Missing(all)
	}
	finish(1, "run", "soak")
	finish(2, "soak", "run")
	require.Len(t, missing(), 1, "neither has run the soak")
	finish(2, "run", "soak")
	require.Empty(t, missing())
	FailedToStart(results, "batch", Shard{2, 2}, began.Add(time.Hour))
	require.Equal(t, []Shard{{2, 2}}, missing())
}
