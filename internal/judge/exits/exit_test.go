package exits

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/excuses"
	"coup/checker/record"
	"coup/cluster"
	"coup/history/membership"
	"coup/internal/faultspec"
	"coup/systems"
)

const (
	goPanic   = "panic: gap\n\ngoroutine 1 [running]:\nmain.apply()\n\tmain.go:7"
	nilPanic  = "panic: runtime error: invalid memory address or nil pointer dereference"
	corrupt   = "WARNING: DATA RACE"
	traceback = systems.Traceback + ":\n  File \"server.py\", line 7, in serve\n"
)

// A story builds the record of n1. Its times are in seconds, and the workload runs from 2 to 200.
type story struct {
	rules Rules
	record.Evidence
	began, responded time.Duration
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }

func fresh() *story {
	rules := common
	rules.ParentRestartTime = cluster.ParentRestartTime
	return &story{rules: rules, began: -1,
		Timeline: record.Timeline{Load: seconds(2), End: seconds(200)}}
}

func serving() *story { return fresh().serves(1) }

// restarted returns a node that had served, and that coup has killed and restarted by 15 s.
func restarted() *story { return serving().kill(10) }

func (s *story) with(change func(*story)) *story { change(s); return s }

func (s *story) add(i record.Incident) *story {
	i.Node = "n1"
	s.Incidents = append(s.Incidents, i)
	return s
}

func (s *story) serves(at int) *story {
	s.responded = seconds(at)
	return s.add(record.Incident{Kind: record.IncidentServed, Since: seconds(at), At: seconds(at)})
}

func (s *story) logs(at int, log string) *story {
	return s.add(record.Incident{Kind: record.IncidentLogged, Since: seconds(at), At: seconds(at) + time.Second/2,
		Log: strings.Split(log, "\n")})
}

// exits adds an exit, with status 1 unless e has another.
func (s *story) exits(at int, log string, e record.Exit) *story {
	if e.Responded = s.responded; e.Status == "" {
		e.Status = "exit status 1"
	}
	s.add(record.Incident{Kind: record.IncidentExit, Since: s.began, At: seconds(at), Exit: &e,
		Log: strings.Split(log, "\n")})
	s.began = seconds(at)
	return s
}

func (s *story) fails(at int, log string) *story { return s.exits(at, log, record.Exit{}) }

func (s *story) thrice(at int, log string) *story {
	return s.fails(at, log).fails(at+1, log).fails(at+2, log)
}

// fault adds a fault that lasts 5 s.
func (s *story) fault(at int, f record.Fault) *story {
	f.ID, f.Name, f.Attempt = len(s.Faults)+1, "fault", record.Installed
	f.Begun, f.From, f.To, f.Cleared = seconds(at), seconds(at), seconds(at+4), seconds(at+5)
	if f.Targets == nil {
		f.Targets = []string{"n1"}
	}
	s.Faults = append(s.Faults, f)
	return s
}

func (s *story) files(at int, e faultspec.FileEffect) *story {
	return s.fault(at, record.Fault{Effect: record.Effect{Files: e}})
}

func (s *story) custom(files faultspec.FileEffect, process faultspec.ProcessEffect) *story {
	return s.fault(10, record.Fault{Custom: true, Effect: record.Effect{Files: files, Process: process}})
}

func (s *story) kill(at int) *story {
	s.began = seconds(at + 4)
	return s.fault(at, record.Fault{Class: "process", Killed: []string{"n1"},
		Effect: record.Effect{Files: faultspec.FilesUnsynced}})
}

// skewed returns a node whose clock is wrong by 5 s from 10 to 15 s.
func skewed(limit int) *story {
	return serving().fault(10, record.Fault{Effect: record.Effect{Files: faultspec.FilesIntact},
		Clocks: []record.Clock{{Node: "n1", Rate: 1, Jump: seconds(5)}}}).
		with(func(s *story) { s.rules.MaxClockOffset = seconds(limit) })
}

// outcome lists the kinds of the violations and the other verdicts, or else the excuses of a pass.
func (s *story) outcome() string {
	var words []string
	judgment := s.rules.Judge(s.Evidence)
	for _, r := range judgment.Reasons {
		if r.Verdict == record.Violation {
			words = append(words, string(r.Anomaly.Kind))
		} else if r.Verdict != record.Pass {
			words = append(words, string(r.Verdict))
		}
	}
	if words == nil {
		for _, x := range judgment.Excuses {
			words = append(words, x.Rule)
		}
		words = slices.Compact(words)
	}
	return strings.Join(words, " ")
}

// stories holds named stories by their expected outcome.
type stories map[string]map[string]*story

func (all stories) check(t *testing.T) {
	for want, named := range all {
		for name, s := range named {
			t.Run(name, func(t *testing.T) { require.Equal(t, want, s.outcome()) })
		}
	}
}

// Catches a store that loses its data in a crash and is excused as a machine problem, and a node that is blamed for
// what a fault, the user or the machine did.
func TestVerdictOfExits(t *testing.T) {
	const gap, intact, failedCall = "the log has a gap", faultspec.FilesIntact, faultspec.FilesFailedCall
	parent := func(status string) record.Exit {
		return record.Exit{Status: status, RestartedBy: cluster.RestartedByParent}
	}
	clean, stopped, step := record.Exit{Status: cleanExit}, record.Exit{StopRequested: true}, parent(cleanExit)
	step.ScriptWentOn = true
	probed := record.Exit{Status: "exit status 2", StoppedOutside: true, RestartedBy: "the kubelet"}
	stories{
		"cannot-restart": {
			"after a kill": restarted().thrice(15, gap),
			"damage is being undone": restarted().thrice(15, gap).with(func(s *story) {
				s.fault(10, record.Fault{Targets: []string{"n2"}, Effect: record.Effect{Files: faultspec.FilesModified}})
			}),
			"its file is missing":  restarted().thrice(15, "open 7.snap: no such file or directory"),
			"a stale socket":       restarted().thrice(15, traceback+"OSError: Address already in use"),
			"whatever it says":     restarted().thrice(15, "write: no space left on device"),
			"after refused writes": serving().files(3, faultspec.FilesRefused).kill(10).thrice(15, gap),
			"long after an fsync":  serving().files(3, failedCall).kill(10).serves(16).kill(20).thrice(25, gap),
		},
		"exit": {
			"while it serves":          serving().exits(9, gap, clean).serves(10),
			"before a fault":           serving().fails(9, gap).files(20, intact),
			"its parent restarts it":   serving().exits(9, gap, parent("")).serves(10),
			"runtime error at once":    fresh().fails(1, nilPanic),
			"corrupt at once":          fresh().fails(1, corrupt),
			"no client needed it":      fresh().fails(9, goPanic),
			"crash in a partition":     serving().files(10, intact).fails(11, goPanic).serves(20),
			"exception under a parent": serving().files(10, intact).exits(11, traceback+"KeyError", parent("")).serves(20),
			"crash at a probe":         serving().files(10, intact).exits(20, goPanic, probed),
			"crash at a stop":          serving().exits(9, goPanic, stopped),
			"crash at an outside stop": serving().exits(9, goPanic, record.Exit{StoppedOutside: true}),
			"crash of a script's step": restarted().exits(15, goPanic, step),
			"crash after the workload": serving().fails(201, goPanic),
			"the same crash again":     restarted().thrice(15, goPanic),
		},
		"exit exit": {
			"two messages": serving().fails(9, goPanic).fails(10, nilPanic),
			"two places":   serving().fails(9, goPanic).fails(10, strings.ReplaceAll(goPanic, "apply", "compact")),
		},
		"inconclusive": {
			"after the workload":      serving().exits(201, "", parent(cleanExit)),
			"a probe without a fault": serving().exits(9, "", probed).serves(20),
			"second try":              restarted().fails(15, gap).serves(17),
			"after a failed fsync":    serving().files(3, failedCall).serves(9).kill(10).thrice(15, gap),
			"after modified files":    serving().files(3, faultspec.FilesModified).kill(10).serves(16).kill(20).thrice(25, gap),
			"its port was taken":      restarted().fails(15, "bind: address already in use").serves(17),
			"in a partition":          serving().files(10, intact).fails(11, gap).serves(20),
			"a fault blocks a parent": serving().exits(9, "", clean).files(20, intact),
			"still starting":          serving().exits(9, "", parent(cleanExit)),
			"killed under a parent":   serving().exits(9, "", parent("signal: killed")).serves(10),
			"a step that served":      serving().exits(9, "", step),
			"too many restarts": serving().exits(5, "", parent(cleanExit)).exits(6, "", parent(cleanExit)).
				exits(7, "", parent(cleanExit)).serves(8),
		},
		"harness": {
			"no library":        fresh().fails(1, "libz.so: cannot open shared object"),
			"no configuration":  fresh().fails(1, "panic: no config file"),
			"no argument":       fresh().fails(1, traceback+"IndexError: list index out of range"),
			"no argument in Go": fresh().fails(1, "panic: runtime error: index out of range\n\ngoroutine 1 [running]:"),
			"a full disk":       serving().fails(9, "write: no space left on device"),
			"out of memory":     serving().exits(9, "", record.Exit{Status: "signal: killed", KilledBy: "the kernel"}),
		},
		excuses.ParentRestart: {
			"SIGTERM":                serving().exits(9, "", parent("signal: terminated")).serves(20),
			"the parent's exception": serving().exits(9, traceback+"BrokenPipeError", parent(cleanExit)).serves(10),
		},
		excuses.ProbeRestart: {"a probe": serving().files(10, intact).exits(20, "", probed)},
		"exit inconclusive":  {"two problems": serving().files(10, intact).fails(11, gap).serves(20).fails(30, goPanic)},
		excuses.UncleanStop:  {"asked to stop": serving().exits(9, gap, stopped)},
		excuses.OutsideStop:  {"stopped from outside": serving().exits(9, "", record.Exit{StoppedOutside: true})},
		excuses.ScriptStep:   {"a script's step": fresh().exits(1, "", step)},
	}.check(t)
}

// Catches an accusation of a parent whose restart a fault has interrupted, and a changed verdict for a stored run that
// had given up on the parent before that fault.
func TestALaterFaultMayPreventARestartForAsLongAsTheRunWaited(t *testing.T) {
	stopped := func(waited int) *story {
		return serving().exits(9, "", record.Exit{Status: cleanExit}).kill(100).serves(110).
			with(func(s *story) { s.rules.Start, s.rules.ParentRestartTime = seconds(300), seconds(waited) })
	}
	stories{"inconclusive": {"five minutes": stopped(300)}, "exit": {"one minute": stopped(60)}}.check(t)
}

// Catches a crash that is mistaken for the exit that a fault was meant to cause, and an exit that is still excused
// after the fault has ended.
func TestExitsThatAFaultAllows(t *testing.T) {
	const failed = "store: injected: fsync: input/output error"
	words, anyhow := record.Exit{Permit: "injected: fsync"}, record.Exit{Permit: cluster.AnyExit, Starts: 1}
	disk := func() *story { return serving().files(10, faultspec.FilesFailedCall) }
	upgrade := func() *story { return serving().files(10, faultspec.FilesIntact) }
	stories{
		excuses.AnnouncedExit: {
			"the message":       disk().exits(11, failed, words),
			"a panic with it":   disk().exits(11, "panic: "+failed, words),
			"refused downgrade": upgrade().exits(11, "newer format", anyhow),
		},
		excuses.DiskErrorExit: {
			"any crash":       disk().exits(11, goPanic, anyhow),
			"declared damage": serving().custom(faultspec.FilesModified, faultspec.ProcessMayExit).fails(11, corrupt),
		},
		excuses.DeclaredExit:   {"declared": serving().custom(faultspec.FilesIntact, faultspec.ProcessMayExit).fails(11, "")},
		excuses.FirstStartExit: {"no peer": fresh().exits(1, traceback+"ConnectionRefusedError", anyhow)},
		"exit": {
			"a later crash":        disk().exits(11, failed+"\nserving\n"+goPanic, words),
			"a later signal":       disk().exits(11, failed+"\nserving", record.Exit{Permit: words.Permit, Status: "exit status 139"}),
			"a broken invariant":   disk().exits(11, corrupt+"\n"+failed, words),
			"a forgotten permit":   serving().exits(90, "removed", record.Exit{Permit: "removed"}),
			"no permit":            disk().fails(11, goPanic),
			"may exit, not crash":  serving().custom(faultspec.FilesIntact, faultspec.ProcessMayExit).fails(11, goPanic),
			"first start: panic":   fresh().exits(1, goPanic, anyhow),
			"first start: a bug":   fresh().exits(1, traceback+"KeyError: 7", anyhow),
			"first start: silence": fresh().exits(1, "", record.Exit{Permit: cluster.AnyExit, Status: "signal: aborted"}),
		},
		"inconclusive": {
			"crashed downgrade": upgrade().exits(11, goPanic, anyhow),
			"undeclared":        serving().custom("", "").fails(11, "").serves(20),
		},
	}.check(t)
}

// Catches a crash that passes as an orderly exit, and an orderly exit that is blamed on a handled exception.
func TestErrorsBeforeAnOrderlyExit(t *testing.T) {
	const bug, reset = traceback + "KeyError: 7", traceback + "ConnectionResetError"
	const noMemory = "fatal error: out of memory"
	stopped := record.Exit{StopRequested: true}
	restart := record.Exit{Status: cleanExit, RestartedBy: cluster.RestartedByParent}
	declared := func() *story { return serving().custom(faultspec.FilesIntact, faultspec.ProcessMayExit) }
	stories{
		"inconclusive": {
			"a long cleanup":        serving().exits(9, bug+strings.Repeat("\nclosed", 30), stopped),
			"code 0 under a parent": serving().exits(9, bug, restart).serves(10),
			"no memory at a stop":   serving().logs(9, noMemory).exits(9, noMemory, stopped),
			"no memory in a fault":  declared().logs(11, noMemory).fails(11, noMemory),
		},
		"exit": {
			"it dies of a reset":  serving().exits(9, reset, stopped),
			"a bug, then a reset": serving().exits(9, bug+"\n"+reset+"\nbye", stopped),
		},
		excuses.UncleanStop:  {"a handled reset": serving().exits(9, reset+"\nbye", stopped)},
		excuses.DeclaredExit: {"a reset, then code 0": declared().exits(11, reset+"\nbye", record.Exit{Status: cleanExit})},
	}.check(t)
}

func TestADriftExcusesAnExitOnlyBeyondTheLimit(t *testing.T) {
	twiceAsFast := func(s *story) { s.Faults[0].Clocks[0] = record.Clock{Node: "n1", Rate: 2} }
	stories{
		excuses.ClockGuard: {"beyond": skewed(1).with(twiceAsFast).fails(14, "panic: clock drift")},
		"exit":             {"within": skewed(60).with(twiceAsFast).fails(14, "panic: clock drift")},
	}.check(t)
}

func TestRefusedWritesExcuseNoDamage(t *testing.T) {
	refused := func() *story { return serving().files(10, faultspec.FilesRefused) }
	anyhow, signal := record.Exit{Permit: cluster.AnyExit}, record.Exit{Permit: cluster.AnyExit, Status: "exit status 139"}
	stories{
		"inconclusive": {
			"a signal":              refused().exits(11, "write: input/output error", signal),
			"a nil pointer":         refused().logs(11, nilPanic).exits(11, nilPanic, anyhow),
			"a message":             refused().logs(11, corrupt),
			"a message and an exit": refused().logs(11, corrupt).exits(11, corrupt, anyhow),
		},
		excuses.DiskErrorExit: {
			"a panic":        refused().exits(11, goPanic, anyhow),
			"modified files": serving().files(10, faultspec.FilesModified).exits(11, "", signal),
		},
		excuses.DiskErrorLog: {"it names the error": refused().logs(11, corrupt+": No space left on device")},
	}.check(t)
}

func TestAMessageDoesNotHideTheCrashAfterIt(t *testing.T) {
	warned := func() *story { return serving().logs(9, corrupt) }
	stories{
		"exit exit": {
			"a panic":      warned().logs(9, nilPanic).fails(9, corrupt+"\n"+nilPanic),
			"an exception": warned().fails(9, corrupt+"\n"+traceback+"KeyError: 7"),
			"a signal":     warned().exits(9, corrupt, record.Exit{Status: "signal: segmentation fault"}),
		},
		"exit": {
			"a panic with the message": warned().fails(9, corrupt+"\npanic: "+corrupt),
			"an abort":                 warned().exits(9, corrupt, record.Exit{Status: "signal: aborted"}),
		},
	}.check(t)
}

func TestPlannedExits(t *testing.T) {
	leader := func() *story { return serving().with(func(s *story) { s.rules.Leadership = seconds(5) }) }
	planned := record.Exit{Planned: true}
	stories{
		excuses.PlannedExit: {
			"on time":      leader().exits(9, "", planned),
			"a fast clock": skewed(0).with(func(s *story) { s.rules.Leadership = time.Minute }).exits(12, "", planned),
		},
		"early-exit": {
			"a follower":   leader().exits(9, "", record.Exit{Planned: true, Followed: seconds(8)}),
			"at its start": leader().exits(9, "", planned).exits(10, "", planned),
		},
		"exit": {"after a panic": leader().exits(9, goPanic, planned)},
	}.check(t)
}

func TestAnExitAfterAClockJump(t *testing.T) {
	const guard, banner = "panic: the clock has jumped", "monotonic clock: POSIX clock_gettime"
	abort := record.Exit{Status: "signal: aborted"}
	stories{
		excuses.ClockGuard: {
			"a panic":  skewed(1).logs(11, guard).fails(11, guard),
			"an abort": skewed(1).exits(11, "FATAL: clock offset is 5s", abort).logs(11, "Aborted"),
		},
		"inconclusive": {
			"a silent exit":      skewed(1).fails(11, ""),
			"undeclared":         skewed(0).fails(11, guard),
			"just after healing": skewed(0).fails(20, guard),
			"another reason":     skewed(1).fails(11, banner+"\nFATAL: the index is inconsistent"),
			"in other words":     skewed(1).fails(11, "entry 41 is older than entry 40"),
			"another panic":      skewed(1).fails(11, banner+"\n"+goPanic),
		},
		"exit": {
			"within the limit":    skewed(9).fails(11, guard),
			"Go":                  skewed(1).fails(11, "the clock has jumped\n"+nilPanic),
			"Python":              skewed(1).fails(11, traceback+"IndexError: list index out of range"),
			"Java":                skewed(1).fails(11, "java.lang.NullPointerException: clock\n\tat a.B.c(B.java:1)"),
			"Rust":                skewed(1).fails(11, "thread 'main' (7) panicked at clock.rs:1:1:\nattempt to subtract with overflow"),
			"SIGSEGV":             skewed(1).exits(11, "the clock has jumped", record.Exit{Status: "exit status 139"}),
			"a silent abort":      skewed(1).exits(11, banner, abort),
			"it has no guard":     skewed(0).with(func(s *story) { s.rules.NoClockGuard = true }).fails(11, guard),
			"another node":        skewed(1).with(func(s *story) { s.Faults[0].Clocks[0].Node = "n2" }).fails(11, guard),
			"before the fault":    skewed(1).fails(9, guard),
			"long after it":       skewed(1).fails(40, guard),
			"later, and no clock": skewed(1).fails(20, banner+"\n"+goPanic),
		},
	}.check(t)

	// The exit may be noticed before the fault is recorded.
	s := serving().fails(11, guard)
	s.Timeline.End = 0
	require.True(t, s.rules.React(s.Evidence).EndsRun)
	s.Incidents[1].Injecting = []record.Injection{{ID: 1, Fault: "jump-clock", Class: "clock"}}
	require.True(t, s.rules.React(s.Evidence).Restart)
}

// Catches a log that is excused by a fault that came later, touched no file, or ended long ago, and one that an exit
// hides.
func TestVerdictOfLogLines(t *testing.T) {
	disk := func() *story { return serving().files(10, faultspec.FilesFailedCall) }
	restart := record.Exit{Status: cleanExit, RestartedBy: cluster.RestartedByParent}
	stories{
		"corrupt-state": {
			"no fault":        fresh().logs(1, corrupt),
			"repeated":        serving().logs(5, corrupt+" 1").logs(6, corrupt+" 2"),
			"after a restart": serving().exits(5, "", restart).serves(6).logs(6, corrupt),
			"in an upgrade":   serving().files(10, faultspec.FilesIntact).logs(11, corrupt),
		},
		"logged-crash": {
			"before a disk fault":    disk().logs(9, goPanic),
			"before an excused exit": disk().logs(9, goPanic).exits(10, goPanic, record.Exit{Permit: cluster.AnyExit}),
			"after the recovery":     disk().serves(16).logs(16, goPanic),
			"never seen to recover":  disk().logs(90, goPanic),
			"runtime error at once":  fresh().logs(1, nilPanic),
		},
		"corrupt-state logged-crash": {"two symptoms": serving().logs(5, corrupt).logs(6, goPanic)},
		"exit":                       {"the exit's own": serving().logs(5, goPanic).fails(9, goPanic).logs(9, "Aborted")},
		"exit logged-crash": {
			"a crash after a message": serving().logs(3, corrupt).logs(9, goPanic).fails(9, corrupt+"\n"+goPanic),
		},
		excuses.DiskErrorLog: {
			"during a disk fault": disk().logs(11, corrupt),
			"in the recovery":     disk().logs(17, goPanic).serves(20),
		},
		"inconclusive": {
			"undeclared":          serving().custom("", "").logs(11, corrupt),
			"damage is read late": serving().custom(faultspec.FilesModified, "").serves(16).logs(90, corrupt),
			"the next power loss": disk().serves(16).kill(20).logs(25, corrupt).serves(26),
			"a restart in a combination": disk().serves(16).fault(20, record.Fault{Restarted: []string{"n1"},
				Effect: record.Effect{Files: faultspec.FilesUnsynced}}).logs(22, corrupt),
			"an earlier window": fresh().logs(5, corrupt).with(func(s *story) {
				s.rules.Past = common.After(serving().custom("", "").Evidence, []string{"n1"})
			}),
		},
		"harness": {"it never served": fresh().logs(1, goPanic)},
		"":        {"a denied resource at first": serving().logs(1, "panic: listen: address already in use")},
	}.check(t)
	require.Equal(t, "inconclusive", serving().logs(5, "panic: listen: address already in use").outcome())

	undeclared := common.Judge(serving().custom("", "").logs(11, corrupt).Evidence)
	require.Contains(t, undeclared.Reasons[0].Text, `effect = { files = "modified", process = "may-exit" }`)
}

func TestAFirstStartThatFormsNoCluster(t *testing.T) {
	round := func(hits int, logs ...string) *story {
		s := fresh()
		s.Timeline.Load = time.Minute
		for i, log := range logs {
			if s.exits(i+1, log, record.Exit{Permit: cluster.AnyExit, Starts: 1}); isPanic(log) {
				s.logs(i+1, log)
			}
		}
		return s.add(record.Incident{Kind: record.IncidentNotFormed, At: seconds(9), Hits: make([]record.CrashHit, hits)})
	}
	stalled := func(s *story) *story {
		s.Incidents[len(s.Incidents)-1].Stalled = seconds(5)
		return s
	}
	stories{
		"unavailable": {"it hangs": round(1), "it exits": round(1, "gap", "gap", "gap", "gap"),
			"it exits on a slow machine": stalled(round(1, "gap", "gap", "gap", "gap"))},
		"cannot-restart":      {"it panics": round(1, goPanic, goPanic, goPanic, goPanic)},
		"cannot-restart exit": {"two bugs": round(1, nilPanic, goPanic, goPanic, goPanic)},
		"inconclusive":        {"no fault": round(0), "it hangs on a slow machine": stalled(round(1))},
	}.check(t)
}

// Catches a kill that is suspected although the node had already failed to start in the same way.
func TestAFailedStartIsDatedByItsFirstOccurrence(t *testing.T) {
	for first, want := range map[string]int{"fatal: bad JSON": 16, "fatal: no peers": 26} {
		s := restarted().fails(16, first).kill(20).fails(26, "fatal: bad JSON").fails(27, "fatal: bad JSON").
			fails(28, "fatal: bad JSON").fails(29, "fatal: bad JSON")
		reasons := s.rules.Judge(s.Evidence).Reasons
		i := slices.IndexFunc(reasons, func(r record.Reason) bool { return r.Verdict == record.Violation })
		require.Equal(t, seconds(want), reasons[i].Anomaly.At, first)
	}
}

func TestAnExitWithoutAQuorumNeedsItsDeclaration(t *testing.T) {
	without := func(down, declared, log string) string {
		s := serving().fault(10, record.Fault{Targets: strings.Fields(down), Down: strings.Fields(down),
			Effect: record.Effect{Files: faultspec.FilesIntact}})
		s.rules.Members = []string{"n1", "n2", "n3"}
		s.rules.QuorumLossExit = declared
		return s.fails(12, log).serves(20).outcome()
	}
	require.Equal(t, excuses.QuorumLossExit, without("n2 n3", "no quorum", "no quorum, exiting"))
	require.Equal(t, "inconclusive", without("n2 n3", "", "no quorum"))
	require.Equal(t, "inconclusive", without("n2 n3", "no quorum", "bye"))
	require.Equal(t, "inconclusive", without("n2", "no quorum", "no quorum"))
	require.Equal(t, string(record.AnomalyExit), without("n2 n3", "no quorum", "no quorum\n"+goPanic))
}

// Catches a suggested declaration that matches no log line, or only that of one exit.
func TestTheSuggestedDeclarationCoversTheNextExitWithoutAQuorum(t *testing.T) {
	exits := func(log string) *story {
		down := []string{"n2", "n3"}
		intact := record.Effect{Files: faultspec.FilesIntact}
		s := serving().fault(10, record.Fault{Targets: down, Down: down, Effect: intact})
		s.rules.Members = []string{"n1", "n2", "n3"}
		return s.fails(12, log).serves(20)
	}
	for _, line := range []string{
		"2027/01/03 09:41:0%[1]d n%[1]d: lost the quorum in term %[1]d",
		`{"time":"09:41:0%d","level":"warn","msg":"lost the quorum"}`,
		"\x1b[33mWARN\x1b[0m lost the quorum (%d s)",
	} {
		first := exits(fmt.Sprintf(line, 1))
		_, declared, found := strings.Cut(first.rules.Judge(first.Evidence).Reasons[0].Text, `quorum_loss_exit = "`)
		require.True(t, found, line)
		next := exits(fmt.Sprintf(line, 2))
		next.rules.QuorumLossExit, _, _ = strings.Cut(declared, `"`)
		require.Contains(t, next.rules.QuorumLossExit, "lost the quorum")
		require.Equal(t, excuses.QuorumLossExit, next.outcome(), declared)
	}
}

// Catches a node that cannot restart and is hidden behind the membership change that it blocks.
func TestAMemberThatCannotRestartOutranksTheChangeThatItBlocks(t *testing.T) {
	blocked := func(voters ...string) *story {
		listing := membership.Request{Op: membership.List, Result: membership.OK, Listed: &membership.Config{Voters: voters}}
		s := serving().fault(10, record.Fault{Class: "membership", Healing: record.NotHealed, Targets: []string{"n2"},
			Membership: &membership.History{Requests: []membership.Request{listing}}})
		s.Faults[0].Cleared = record.Never
		s.began = seconds(12)
		return s.thrice(15, "failed to load any snapshot")
	}
	stories{
		"cannot-restart": {"a member": blocked("n1", "n2")},
		"inconclusive":   {"a removed node": blocked("n2", "n3")},
	}.check(t)
}
