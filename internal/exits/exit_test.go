package exits

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/cluster"
	"coup/nemesis"
	"coup/systems"
)

// The rows come in pairs: a real failure, and a similar case that must not raise an alarm. Catches a store that loses
// its data in a crash and is excused as a machine problem, and a node that is blamed for what a fault, the user or the
// machine did.
func TestVerdictOfExits(t *testing.T) {
	const never, later = time.Duration(0), time.Hour
	failed := func(log string) Exit {
		return Exit{Death: cluster.Death{Node: "n1", Life: 1, Exit: "exit status 1", Log: []string{log}}, at: time.Minute,
			served: true}
	}
	with := func(e Exit, change func(*Exit)) Exit { change(&e); return e }
	thrice := func(e Exit) []Exit { return []Exit{e, e, e} }
	gap := failed("the log has a gap")
	serving := with(gap, func(e *Exit) { e.answered = true })
	for name, c := range map[string]struct {
		ends     []Exit
		back     time.Duration // when the node last responded
		want     checker.Verdict
		wantText string
	}{
		"it cannot start again":        {thrice(gap), never, checker.Violation, "cannot restart with its own data"},
		"it can, at the second try":    {[]Exit{gap}, later, checker.Inconclusive, "started once more"},
		"a fault had damaged its disk": {thrice(with(gap, func(e *Exit) { e.damaged = "torn" })), never, checker.Inconclusive, "torn"},
		"a file of its own is missing": {thrice(failed("open 7.snap: no such file or directory")), never, checker.Violation,
			"7.snap"},
		"its program is missing": {[]Exit{with(failed("libz.so: cannot open shared object"),
			func(e *Exit) { e.served = false })}, never, checker.Harness, "It never served"},
		"its port is taken":   {thrice(failed("bind: address already in use")), never, checker.Harness, "already in use"},
		"its port was taken":  {[]Exit{failed("bind: address already in use")}, later, checker.Inconclusive, "already in use"},
		"a full disk":         {thrice(failed("write: no space left on device")), never, checker.Harness, "no space"},
		"too many open files": {thrice(failed("accept: too many open files")), never, checker.Harness, "open files"},
		"it ends while it serves": {[]Exit{with(serving, func(e *Exit) { e.Exit = "exit status 0" })}, later,
			checker.Violation, "(exit status 0): last log line: the log has a gap. It had been serving, and no fault was active."},
		"it ends since it is cut off": {[]Exit{with(serving, func(e *Exit) { e.under = "split" })}, later,
			checker.Inconclusive, "during split, and it served requests again"},
		"it ends again and again, and its parent starts it": {thrice(with(serving,
			func(e *Exit) { e.Again = cluster.RestartedByParent })), later, checker.Violation, "It exited 3 times"},
		"its parent may have ended it, to start it in another role": {thrice(with(serving,
			func(e *Exit) { e.Again, e.Exit = cluster.RestartedByParent, "exit status 0" })), later, checker.Pass, "may have requested the exit"},
		"its parent has restarted it, and it is still starting": {[]Exit{with(serving,
			func(e *Exit) { e.Again, e.Exit = cluster.RestartedByParent, "exit status 0" })}, never, checker.Inconclusive,
			"ended before it served again"},
		"it failed, and its parent has restarted it": {[]Exit{with(serving,
			func(e *Exit) { e.Again = cluster.RestartedByParent })}, never, checker.Violation, "no fault was active"},
		"it exits again and again without a fault, and its parent starts it": {[]Exit{with(serving, func(e *Exit) {
			e.Again, e.Exit, e.repeats = cluster.RestartedByParent, "exit status 0", maxParentRestarts
		})}, later, checker.Inconclusive, "No fault explains"},
		"it is killed, and its parent starts it": {[]Exit{with(serving,
			func(e *Exit) { e.Again, e.Exit = cluster.RestartedByParent, "signal: killed" })}, later, checker.Inconclusive, "killed"},
		"it crashes at its first start": {[]Exit{with(failed("panic: no config file"),
			func(e *Exit) { e.served, e.early = false, true })}, never, checker.Harness, "It never served"},
		"it lacks an argument at its first start": {[]Exit{with(failed(""), func(e *Exit) {
			e.served, e.early, e.Log = false, true, []string{systems.Traceback + ":", "IndexError: list index out of range"}
		})}, never, checker.Harness, "It never served"},
		"it has a runtime error at its first start": {[]Exit{with(failed("panic: runtime error: nil pointer"),
			func(e *Exit) { e.served, e.early = false, true })}, never, checker.Violation, "nil pointer"},
		"it crashes under load, and no client ever needed it": {[]Exit{with(failed("panic: gap"),
			func(e *Exit) { e.served = false })}, never, checker.Violation, "panic: gap"},
		"it finds its state broken at its first start": {[]Exit{with(failed("WARNING: DATA RACE"),
			func(e *Exit) { e.served, e.early = false, true })}, never, checker.Violation, "DATA RACE"},
		"and that parent had logged an exception": {[]Exit{with(serving, func(e *Exit) {
			e.Again, e.Exit, e.Log = cluster.RestartedByParent, "exit status 0", []string{systems.Traceback + ":", "BrokenPipeError"}
		})}, later, checker.Pass, "may have requested the exit"},
		"it ends by an exception, and its parent starts it": {[]Exit{with(serving, func(e *Exit) {
			e.Again, e.under, e.Log = cluster.RestartedByParent, "split", []string{systems.Traceback + ":", "KeyError"}
		})}, later, checker.Violation, "KeyError"},
		"it crashes since it is cut off": {[]Exit{with(serving,
			func(e *Exit) { e.under, e.Log = "split", []string{"panic: gap"} })}, later, checker.Violation, "panic: gap"},
		"it was told to stop": {[]Exit{with(serving, func(e *Exit) { e.Told = true })}, later, checker.Pass, "asked to stop"},
		"it crashed when it was told to stop": {[]Exit{with(serving,
			func(e *Exit) { e.Told, e.Log = true, []string{"panic: gap"} })}, later, checker.Violation, "panic: gap"},
		"the kernel killed it": {[]Exit{with(serving,
			func(e *Exit) { e.Exit, e.Killed = "signal: killed", "the kernel killed it for 64 MB" })}, never, checker.Harness,
			"for 64 MB"},
	} {
		t.Run(name, func(t *testing.T) {
			found := common.worst(c.ends, c.back)
			require.Equal(t, c.want, found.Verdict, found.Text)
			require.Contains(t, found.Text, c.wantText)
		})
	}
}

// Catches a node that failed to start but counts as having served, because its next process responded before the exit
// was noticed. It also catches a node that had served but counts as not having done so, because runs poll often.
func TestResponsesCountOnlyForTheirOwnProcess(t *testing.T) {
	l := Lives{}.Rebase(time.Now())
	for at := time.Duration(0); at < time.Minute; at += 10 * time.Millisecond {
		if at < 50*time.Second || at > 55*time.Second {
			l.Responded("n1", at)
		}
		l.Prune(at)
		require.Less(t, len(l.answered["n1"]), 3000)
	}
	l.Responded("n1", 58*time.Second) // its response took longer
	for before, want := range map[time.Duration]time.Duration{
		52 * time.Second: 49990 * time.Millisecond,
		58 * time.Second: 57990 * time.Millisecond,
		checker.Never:    59990 * time.Millisecond,
	} {
		asked, known := l.last("n1", before)
		require.True(t, known)
		require.Equal(t, want, asked)
	}
	asked, known := l.last("n2", checker.Never)
	require.False(t, known)
	require.Less(t, asked, -time.Hour, "no answer comes after any death, those before the run's clock began included")
}

// Catches a node that is excused from restarting after a power loss, as if a fault had corrupted its files.
func TestOnlyDamageExcusesANode(t *testing.T) {
	for fault, damages := range map[string]bool{"power-off": false, "torn-join": false, "kill-all": false, "flip-bits": true,
		"fail-fsync": true, "slow-fsync": false, "torn-write": false, "fail-write": false, "full-disk": false} {
		f, known := nemesis.Find(fault)
		require.True(t, known)
		l := newLives()
		l.RecordFault(nemesis.Event{Fault: fault, Phase: nemesis.Install,
			Outcome: nemesis.Outcome{Result: nemesis.ResultInstalled,
				Targets: []string{"n1"}}}, f.Class)
		require.Equal(t, damages, l.damaged["n1"] != "", fault)
	}
}

// A failed fsync excuses a node that cannot start only until the node has shown that its files are intact.
func TestAFailedCallStopsExcusingANode(t *testing.T) {
	l := newLives()
	faultHit := func(fault string, at time.Duration, damage *nemesis.Damage) {
		f, _ := nemesis.Find(fault)
		l.RecordFault(nemesis.Event{Fault: fault, Phase: nemesis.Install, Start: at, End: at, Outcome: nemesis.Outcome{
			Result: nemesis.ResultInstalled, Targets: []string{"n1"}, Damage: damage,
			Processes: map[string]cluster.ProcessState{"n1": {State: "dead"}}}}, f.Class)
	}
	faultHit("fail-fsync", 10, nil)
	l.Responded("n1", 11)
	require.Equal(t, "fail-fsync", l.suspectDisk("n1"), "the page cache may hide the damage")
	faultHit("kill-node", 20, nil)
	l.Responded("n1", 19)
	require.Equal(t, "fail-fsync", l.suspectDisk("n1"), "that request preceded the power loss")
	l.Responded("n1", 21)
	require.Empty(t, l.suspectDisk("n1"))

	faultHit("flip-bits", 30, &nemesis.Damage{})
	faultHit("fail-write", 40, nil)
	faultHit("kill-node", 50, nil)
	l.Responded("n1", 51)
	require.NotEmpty(t, l.suspectDisk("n1"), "the node may not have read the flipped bits yet")
}

// Catches a server that was asked to stop, and is blamed for not returning while a later fault blocks its parent.
func TestALaterFaultExplainsOnlyACleanExit(t *testing.T) {
	l := newLives()
	l.hit["n3"] = faultHit{"isolate-leader", 90 * time.Second}
	under := func(status string, at time.Duration) string {
		return l.Exit(cluster.Death{Node: "n2", Exit: status}, Context{At: at}).under
	}
	require.Equal(t, "isolate-leader", under(cleanExit, time.Minute))
	require.Empty(t, under(cleanExit, 2*time.Minute))
	require.Empty(t, under("exit status 1", time.Minute))
}

// Catches a recovery step that is reported as a server's exit, and a real exit that is dismissed as such a step.
func TestOnlyAQuietProcessThatNeverServedIsASetupStep(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Exit)
		want   bool
	}{
		"a clean exit":      {func(*Exit) {}, true},
		"an unknown status": {func(e *Exit) { e.Exit = cluster.UnknownExit }, true},
		"the same command":  {func(e *Exit) { e.Setup = false }, false},
		"it served":         {func(e *Exit) { e.answered = true }, false},
		"it failed":         {func(e *Exit) { e.Exit = "exit status 1" }, false},
		"it crashed":        {func(e *Exit) { e.Exit, e.Log = cluster.UnknownExit, []string{"panic: gap"} }, false},
	} {
		e := Exit{Death: cluster.Death{Node: "n1", Exit: cleanExit, Again: cluster.RestartedByParent, Setup: true}}
		c.change(&e)
		require.Equal(t, c.want, common.IsSetup(e), name)
	}
}

// Catches a fault of the default run, or one at a crash point, that hides the later crashes of its targets.
func TestOnlyAFailedCallDamagesADiskInTheDefaultRun(t *testing.T) {
	faults, err := nemesis.Parse("default,kill@fsync wal,stall@fsync wal,pause@fsync wal,isolate@fsync wal")
	require.NoError(t, err)
	var damaging []string
	for _, f := range faults {
		l := newLives()
		l.RecordFault(nemesis.Event{Fault: f.Name, Phase: nemesis.Install,
			Outcome: nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: []string{"n1"}}}, f.Class)
		if l.damaged["n1"] != "" {
			damaging = append(damaging, f.Name)
		}
	}
	require.Equal(t, []string{"fail-fsync"}, damaging)
}
