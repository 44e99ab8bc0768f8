package failurerecord

import (
	"cmp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/results/rundir"
)

func buildOf(key string) Build {
	digest, commit, _ := strings.Cut(key, " ")
	return Build{Digest: digest, Commit: commit}
}

func TestAnEntryNamesTheCommitsAroundItsBug(t *testing.T) {
	r := new(Record)
	pass := func(n int, build string, settings ...string) []State {
		test := result(n, build, nil)
		test.Passed = buildOf(build)
		test.Settings = settings
		return finish(r, test)
	}
	pass(1, "script good")
	pass(2, "script other", "--consistency=eventual")
	pass(3, "script bad")
	r.Observe(result(4, "script bad", nil, crash))
	e := r.Entries[0]
	e.Reproducer.Dir = "kept"
	replay(r, 4, "script bad", Reproduced, 20)
	replay(r, 5, "script fix", Passed, 1)
	replay(r, 6, "script later", Passed, 2)
	require.Equal(t, []State{Fixed}, pass(6, "script later"))
	require.Equal(t, "good", e.LastGood.Commit)
	require.Equal(t, "bad", e.First.Commit)
	require.Equal(t, "fix", e.Reproducer.FirstPass.Commit)

	r.Observe(result(7, "script relapse", nil, crash))
	require.Equal(t, "later", e.LastGood.Commit)
}

func TestAnUnknownCommitIsNoChange(t *testing.T) {
	r := found(20, 0)
	replay(r, 2, "old first", Passed, 1)
	require.Zero(t, r.Entries[0].Reproducer.Passes)
	replay(r, 2, "old first", Reproduced, 1)
	replay(r, 3, "old", Passed, 1)
	require.Zero(t, r.Entries[0].Reproducer.Passes)
	replay(r, 3, "old second", Passed, 1)
	require.Equal(t, 1, r.Entries[0].Reproducer.Passes)
}

func TestTheLastGoodBuildCouldHaveShownTheFailure(t *testing.T) {
	registers := []history.F{"read", "write"}
	kill := checker.Suspect{Fault: "kill"}
	for _, c := range []struct {
		name         string
		suspect      checker.Suspect
		needsNoFault bool
		operations   []history.F
		want         string
	}{
		{"a later pass lacked the suspect", kill, false, registers, "first"},
		{"the suspect is innocent", kill, true, registers, "second"},
		{"the suspect is part of a round", checker.Suspect{Fault: "pause", Within: "combination"}, false, nil, "first"},
		{"no pass had the suspect", checker.Suspect{Fault: "split"}, false, registers, ""},
		{"no pass had the workload", kill, true, []history.F{"read", "add"}, ""},
	} {
		r := new(Record)
		pass := func(n int, build string, faults ...string) {
			test := result(n, build, nil)
			test.AddRun("", checker.Report{Scope: &record.Scope{Injected: faults, Operations: registers}})
			test.Passed = buildOf(build)
			r.Observe(test)
		}
		pass(1, "script first", "kill", "combination")
		pass(2, "script first")
		pass(3, "script second")
		f := crash
		f.Suspects = []checker.Suspect{c.suspect}
		f.NeedsNoFault = c.needsNoFault
		failed := result(4, "script third", nil, f)
		failed.AddRun("", checker.Report{Scope: &record.Scope{Operations: c.operations}})
		r.Observe(failed)
		require.Equal(t, c.want, cmp.Or(r.Entries[0].LastGood, new(Moment)).Commit, c.name)
	}
}

// Catches a run that blames the commits since a pass which merely missed a rare failure.
func TestPassesNameTheFailuresThatTheyMissed(t *testing.T) {
	r := new(Record)
	pass := func(n int, build string, settings ...string) {
		test := result(n, build, nil)
		test.Passed = buildOf(build)
		test.Settings = settings
		r.Observe(test)
	}
	pass(1, "script good")
	pass(2, "script other", "--consistency=eventual")
	pass(3, "script")
	failed := result(4, "script bad", nil, crash)
	r.Observe(failed)
	pass(5, "script lucky")
	require.Equal(t, []rundir.Pass{{Commit: "good"}, {Commit: "lucky", Unfixed: []string{crash.Signature}}},
		r.Passes(failed.Subject))
}
