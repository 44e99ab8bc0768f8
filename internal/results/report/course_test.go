package report

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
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

// window returns one minute of a soak, with one operation per second, a fault, and two leaders.
func window() record.Evidence {
	e := record.Evidence{Timeline: record.Timeline{Load: 0, Quiet: 50 * time.Second, Final: 55 * time.Second,
		End: time.Minute}}
	for i := range 60 {
		at := time.Duration(i) * time.Second
		e.Ops = append(e.Ops, history.Op{Invoke: at, Return: at + ms(10), Outcome: history.OK})
	}
	e.Ops = append(e.Ops, history.Op{Invoke: 30 * time.Second, Return: history.Never, Outcome: history.Info})
	e.Faults = []record.Fault{
		{Name: "split", Attempt: record.Installed, From: 10 * time.Second, To: 25 * time.Second},
		{Name: "split", Attempt: record.Skipped, To: record.Never},
		{Name: "kill-all", Attempt: record.Installed, From: 50 * time.Second, To: record.Never},
	}
	e.Observations = []record.Observation{
		{Node: "n10", Time: 0, Role: "leader", Term: 1}, {Node: "n2", Time: 0, Role: "follower"},
		{Node: "n10", Time: 20 * time.Second, Error: "dead"}, {Node: "n2", Time: 30 * time.Second, Role: "leader", Term: 2},
	}
	return e
}

// Catches operations and times that are lost or counted twice when intervals are merged, and a course that grows with
// the length of the soak.
func TestACourseAddsUpAndStaysSmall(t *testing.T) {
	for _, windows := range []int{1, 5, 480, 3000} {
		var c Course
		for n := range windows {
			c.Add(window(), time.Duration(n)*time.Minute)
		}
		require.LessOrEqual(t, len(c.Stretches), mostStretches)
		require.Greater(t, len(c.Stretches)*5, mostStretches)
		ok, info := 0, 0
		var held [4]map[string]time.Duration
		for i := range held {
			held[i] = map[string]time.Duration{}
		}
		for _, s := range c.Stretches {
			ok, info = ok+s.Ended[0], info+s.Ended[2]
			for what, all := range s.Held {
				for name, d := range all {
					require.LessOrEqual(t, d, c.Width)
					held[what][name] += d
				}
			}
		}
		each := func(seconds int) time.Duration { return time.Duration(windows*seconds) * time.Second }
		require.Equal(t, 55*windows, ok, "final reads are none of the load")
		require.Equal(t, windows, info)
		require.Equal(t, [4]map[string]time.Duration{
			active: {"split": each(15), "kill-all": each(10)}, leading: {"n10": each(20), "n2": each(30)},
			silent: {"n10": each(40)}, restarting: {},
		}, held)
		require.Equal(t, []string{"n2", "n10"}, c.names(maxNodeLanes, leading, silent))

		dir := t.TempDir()
		require.NoError(t, c.Store(dir))
		loaded, err := LoadCourse(dir)
		require.NoError(t, err)
		require.Equal(t, c, loaded, "a soak that goes on must not lose what it drew")

		var page bytes.Buffer
		end := each(60)
		about := rundir.Info{Timeline: record.Timeline{End: end}}
		broken := checker.Report{Reasons: []record.Reason{{Verdict: record.Violation, Text: "k1 is not.", At: end / 2}}}
		require.NoError(t, writeReport(&page, t.TempDir(), about, record.Evidence{}, broken, drawCourse(&c, broken, end),
			[][]string{{"window"}}, answers.Answers{}))
		require.Less(t, page.Len(), 1<<20)
		for _, want := range []string{"kill-all was active for", "n2 was the leader for", "n10 was unresponsive for",
			`<g class="broken" data-reason="reason-0" `} {
			require.Contains(t, page.String(), want)
		}
		require.False(t, strings.Contains(page.String(), "coup diagram"), "there is no action log of all windows")
	}
}

// Catches latencies that are reported as far too short or too long.
func TestLatenciesAreCountedByTheirLength(t *testing.T) {
	var none, some took
	require.Zero(t, none.share(0.5))
	for i := range 1000 {
		some.add(bucketOf(time.Duration(i+1)*time.Millisecond), 1)
	}
	require.InEpsilon(t, ms(500), some.share(0.5), 0.08)
	require.InEpsilon(t, ms(990), some.share(0.99), 0.08)
	some = took{}
	some.add(bucketOf(time.Hour), 1)
	some.add(bucketOf(0), 1)
	require.Greater(t, some.share(1), time.Minute)
}

// Catches a soak that loses its measurements without a word, or overwrites those of a later release.
func TestAnUnreadableCourseIsNotDroppedSilently(t *testing.T) {
	dir := t.TempDir()
	load := func(text string) (Course, error) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, fileCourse), []byte(text), 0o644))
		return LoadCourse(dir)
	}
	c, err := load(`{"width_ns": 1000000000, "stretches": [{}]}`)
	require.NoError(t, err)
	require.Len(t, c.Stretches, 1)
	_, err = load(`{"schema": 99}`)
	require.ErrorContains(t, err, "upgrade coup")
	var scope record.Scope
	NoteDamagedCourse(dir, &scope)
	require.Zero(t, scope)
	_, err = load(`{"width_ns": 10`)
	require.NoError(t, err)
	require.FileExists(t, filepath.Join(dir, fileDamagedCourse))
	NoteDamagedCourse(dir, &scope)
	require.Contains(t, fmt.Sprint(scope), "course.json was damaged")
}
