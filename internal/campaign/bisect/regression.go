package bisect

import (
	"cmp"
	"slices"
	"time"

	"coup/cluster/memory"
	"coup/internal/campaign/regression"
	"coup/internal/campaign/replay"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/script"
)

// testDuration returns how long a regression test runs, given the longest time that its script has taken to fail.
func testDuration(slowest time.Duration) time.Duration {
	patience := time.Duration(patienceFactor * float64(slowest))
	return max(regression.MinDuration, (runner.Defaults().WarmUp + patience).Round(10*time.Second))
}

// AddScript adds the regression test to the summary of a result, if that is a script. system is the name of the system
// under test, or "".
func (s *Summary) AddScript(r Result, system string) {
	steps, ok := scriptOf(r)
	if !ok {
		return
	}
	run, err := replay.Load(r.Dir) // it has the settings and the build with which the steps have failed
	if err != nil {
		return
	}
	file := regression.File{System: system, Duration: testDuration(r.Slowest), Script: patient(steps),
		Settings: regression.SettingsOf(run.Options, steps),
		Title:    s.Title, Signature: s.Signature, Failed: r.Failed, Tries: r.Tries,
		Commit: run.Info.Commit}
	// The build says nothing about the code of nodes that are in memory, or that somebody else has started.
	if o := run.Options; o.Environment != memory.Name && o.Endpoints == nil && o.Pods == nil && len(o.Containers) == 0 {
		file.Build = run.Info.Build
	}
	s.Script = file.String()
	s.KeepAs = regression.SuggestedPath(s.Signature, steps.String())
}

const (
	// slowestWrite is the time for each write on a runner that is so slow that coup has lowered its rate all the way.
	slowestWrite = time.Second / 12
	// longestWait, for all waits together, keeps a playing within the overtime of a test.
	longestWait = time.Minute
)

// patient returns the script with limits within which such a runner completes its writes. A wait that gives up would
// make the test inconclusive on a correct build.
func patient(s script.Script) script.Script {
	steps := slices.Clone(s.Steps)
	writes := 0
	for _, step := range steps {
		if step.Form == script.AwaitWrites {
			writes += step.Count
		}
	}
	perWrite := min(slowestWrite, longestWait/time.Duration(max(writes, 1)))
	for i, step := range steps {
		needed := (time.Duration(step.Count) * perWrite).Round(time.Second)
		if step.Form == script.AwaitWrites && needed > cmp.Or(step.Within, defaultWait) {
			steps[i].Within = needed + defaultWait // the writes may have to wait for an election
		}
	}
	relaxed, err := script.Parse(script.Script{Steps: steps}.String())
	if err != nil { // it has become too long
		return s
	}
	return relaxed
}

// scriptOf returns the script that a result plays.
func scriptOf(r Result) (s script.Script, ok bool) {
	c := r.Smallest
	if c.isScript() {
		return c.Faults[0].Steps(), true
	}
	// An exact search merges nothing, since any change would give its seed another run.
	unscripted := func(p nemesis.Planned) bool { return p.Script == "" }
	if !r.Exact || len(c.Faults) == 0 || slices.ContainsFunc(c.Faults, unscripted) {
		return s, false
	}
	return merge(c.Faults, 0)
}
