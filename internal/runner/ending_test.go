package runner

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
func TestWhatAnEndMeans(t *testing.T) {
	const never, later = time.Duration(0), time.Hour
	failed := func(log string) ending {
		return ending{Death: cluster.Death{Node: "n1", Life: 1, Exit: "exit status 1", Log: []string{log}}, at: time.Minute,
			served: true}
	}
	with := func(e ending, change func(*ending)) ending { change(&e); return e }
	thrice := func(e ending) []ending { return []ending{e, e, e} }
	gap := failed("the log has a gap")
	serving := with(gap, func(e *ending) { e.answered = true })
	for name, c := range map[string]struct {
		ends []ending
		back time.Duration // when the node last responded
		want checker.Verdict
		says string
	}{
		"it cannot start again":        {thrice(gap), never, checker.Violation, "cannot restart with its own data"},
		"it can, at the second try":    {[]ending{gap}, later, checker.Inconclusive, "started once more"},
		"a fault had damaged its disk": {thrice(with(gap, func(e *ending) { e.damaged = "torn" })), never, checker.Inconclusive, "torn"},
		"a file of its own is missing": {thrice(failed("open 7.snap: no such file or directory")), never, checker.Violation,
			"7.snap"},
		"its program is missing": {[]ending{with(failed("libz.so: cannot open shared object"),
			func(e *ending) { e.served = false })}, never, checker.Harness, "It never served"},
		"its port is taken":   {thrice(failed("bind: address already in use")), never, checker.Harness, "already in use"},
		"its port was taken":  {[]ending{failed("bind: address already in use")}, later, checker.Inconclusive, "already in use"},
		"a full disk":         {thrice(failed("write: no space left on device")), never, checker.Harness, "no space"},
		"too many open files": {thrice(failed("accept: too many open files")), never, checker.Harness, "open files"},
		"it ends while it serves": {[]ending{with(serving, func(e *ending) { e.Exit = "exit status 0" })}, later,
			checker.Violation, "(exit status 0): last log line: the log has a gap. It had been serving, and no fault was active."},
		"it ends since it is cut off": {[]ending{with(serving, func(e *ending) { e.under = "split" })}, later,
			checker.Inconclusive, "during split, and it served requests again"},
		"it ends again and again, and its parent starts it": {thrice(with(serving,
			func(e *ending) { e.Again = cluster.ItsParent })), later, checker.Violation, "It exited 3 times"},
		"its parent may have ended it, to start it in another role": {thrice(with(serving,
			func(e *ending) { e.Again, e.Exit = cluster.ItsParent, "exit status 0" })), later, checker.Pass, "may have requested the exit"},
		"it exits again and again without a fault, and its parent starts it": {[]ending{with(serving, func(e *ending) {
			e.Again, e.Exit, e.repeats = cluster.ItsParent, "exit status 0", mostOrdered
		})}, later, checker.Inconclusive, "No fault explains"},
		"it is killed, and its parent starts it": {[]ending{with(serving,
			func(e *ending) { e.Again, e.Exit = cluster.ItsParent, "signal: killed" })}, later, checker.Inconclusive, "killed"},
		"it crashes at its first start": {[]ending{with(failed("panic: no config file"),
			func(e *ending) { e.served, e.early = false, true })}, never, checker.Harness, "It never served"},
		"it lacks an argument at its first start": {[]ending{with(failed(""), func(e *ending) {
			e.served, e.early, e.Log = false, true, []string{systems.Traceback + ":", "IndexError: list index out of range"}
		})}, never, checker.Harness, "It never served"},
		"it has a runtime error at its first start": {[]ending{with(failed("panic: runtime error: nil pointer"),
			func(e *ending) { e.served, e.early = false, true })}, never, checker.Violation, "nil pointer"},
		"it crashes under load, and no client ever needed it": {[]ending{with(failed("panic: gap"),
			func(e *ending) { e.served = false })}, never, checker.Violation, "panic: gap"},
		"it finds its state broken at its first start": {[]ending{with(failed("WARNING: DATA RACE"),
			func(e *ending) { e.served, e.early = false, true })}, never, checker.Violation, "DATA RACE"},
		"and that parent had logged an exception": {[]ending{with(serving, func(e *ending) {
			e.Again, e.Exit, e.Log = cluster.ItsParent, "exit status 0", []string{systems.Traceback + ":", "BrokenPipeError"}
		})}, later, checker.Pass, "may have requested the exit"},
		"it ends by an exception, and its parent starts it": {[]ending{with(serving, func(e *ending) {
			e.Again, e.under, e.Log = cluster.ItsParent, "split", []string{systems.Traceback + ":", "KeyError"}
		})}, later, checker.Violation, "KeyError"},
		"it crashes since it is cut off": {[]ending{with(serving,
			func(e *ending) { e.under, e.Log = "split", []string{"panic: gap"} })}, later, checker.Violation, "panic: gap"},
		"it was told to stop": {[]ending{with(serving, func(e *ending) { e.Told = true })}, later, checker.Pass, "asked to stop"},
		"it crashed when it was told to stop": {[]ending{with(serving,
			func(e *ending) { e.Told, e.Log = true, []string{"panic: gap"} })}, later, checker.Violation, "panic: gap"},
		"the kernel killed it": {[]ending{with(serving,
			func(e *ending) { e.Exit, e.Killed = "signal: killed", "the kernel killed it for 64 MB" })}, never, checker.Harness,
			"for 64 MB"},
	} {
		t.Run(name, func(t *testing.T) {
			found := weigh(c.ends, c.back, Options{}, systems.CommonExitPatterns())
			require.Equal(t, c.want, found.Verdict, found.Text)
			require.Contains(t, found.Text, c.says)
		})
	}
}

// Catches a run that gives up on a node after one failed start, and one that retries forever.
func TestANodeThatDoesNotStartIsTriedAgain(t *testing.T) {
	for fails, verdict := range map[int]checker.Verdict{1: checker.Inconclusive, 100: checker.Violation} {
		w := newFakeWorld()
		w.failed, w.fails = "n3", fails
		w.events = map[time.Duration]func(){5 * time.Second: func() {
			w.dead["n3"] = true // killed by a fault
			require.NoError(t, fakeCluster{w}.Restart(t.Context(), "n3"))
		}}
		l, _ := play(t, w, testOptions(), nil)
		require.Len(t, l.deaths, min(fails, mostStarts))
		require.Equal(t, fails > 1, l.dead)
		require.Equal(t, fails == 1, l.timeline.Final > 0, "the run came to its end")
		answered, _ := l.lives.last("n3", checker.Never)
		require.Equal(t, verdict, weigh(l.deaths, answered, l.options, l.signs).Verdict)
	}
}

// Catches a server that was asked to stop, and is blamed for not returning while a later fault blocks its parent.
func TestALaterFaultExplainsOnlyAnOrderlyEnd(t *testing.T) {
	l, _ := play(t, newFakeWorld(), testOptions(), nil)
	minuteAgo := cluster.Death{Node: "n2", Exit: orderly, At: time.Now().Add(-time.Minute)}
	l.lives.hit["n3"] = strike{"isolate-leader", l.world.Now() - 30*time.Second}
	require.Equal(t, "isolate-leader", l.ending(minuteAgo).under)
	require.Empty(t, l.ending(cluster.Death{Node: "n2", Exit: orderly, At: time.Now()}).under)
	minuteAgo.Exit = "exit status 1"
	require.Empty(t, l.ending(minuteAgo).under)
}

// Catches a node that cannot start with its own files, and is excused by corruption that has already been reverted.
func TestDamageThatIsBeingHealedExplainsNoDeath(t *testing.T) {
	damage := &activeFault{planned: nemesis.Planned{Fault: "flip-bits"}, targets: []string{"n1"}}
	damage.event.Damage = new(nemesis.Damage)
	s := &nemesisScheduler{lanes: []*lane{{current: damage}}}
	require.Equal(t, "flip-bits", s.acting("n2"))
	damage.healing = true
	require.Empty(t, s.acting("n2"))
	damage.event.Damage = nil // a partition may last until it is proven healed
	require.NotEmpty(t, s.acting("n2"))
}

// Catches a node that failed to start but counts as having served, because its next process responded before the exit
// was noticed. It also catches a node that had served but counts as not having done so, because runs poll often.
func TestANodesNextLifeAnswersForNoOther(t *testing.T) {
	l := lives{}.since(time.Now())
	for at := time.Duration(0); at < time.Minute; at += 10 * time.Millisecond {
		if at < 50*time.Second || at > 55*time.Second {
			l.heard("n1", at)
		}
		l.forget(at)
		require.Less(t, len(l.answered["n1"]), 3000)
	}
	l.heard("n1", 58*time.Second) // its response took longer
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
		l.struck(nemesis.Event{Fault: fault, Phase: nemesis.Install, Outcome: nemesis.Outcome{Result: nemesis.ResultInstalled,
			Targets: []string{"n1"}}}, f.Class)
		require.Equal(t, damages, l.damaged["n1"] != "", fault)
	}
}

// A failed fsync excuses a node that cannot start only until the node has shown that its files are intact.
func TestAFailedCallStopsExcusingANode(t *testing.T) {
	l := newLives()
	strike := func(fault string, at time.Duration, damage *nemesis.Damage) {
		f, _ := nemesis.Find(fault)
		l.struck(nemesis.Event{Fault: fault, Phase: nemesis.Install, Start: at, End: at, Outcome: nemesis.Outcome{
			Result: nemesis.ResultInstalled, Targets: []string{"n1"}, Damage: damage,
			Processes: map[string]cluster.ProcessState{"n1": {State: "dead"}}}}, f.Class)
	}
	strike("fail-fsync", 10, nil)
	l.heard("n1", 11)
	require.Equal(t, "fail-fsync", l.suspectDisk("n1"), "the page cache may hide the damage")
	strike("kill-node", 20, nil)
	l.heard("n1", 19)
	require.Equal(t, "fail-fsync", l.suspectDisk("n1"), "that request preceded the power loss")
	l.heard("n1", 21)
	require.Empty(t, l.suspectDisk("n1"))

	strike("flip-bits", 30, &nemesis.Damage{})
	strike("fail-write", 40, nil)
	strike("kill-node", 50, nil)
	l.heard("n1", 51)
	require.NotEmpty(t, l.suspectDisk("n1"), "the node may not have read the flipped bits yet")
}
