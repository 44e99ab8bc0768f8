package failure

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/history"
	"coup/nemesis"
	"coup/nemesis/crashfault"
)

var members = []string{"n1", "n2", "n3"}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// injected returns the events of a fault that hits nodes, of which n1 is the leader.
func injected(id int, name string, from, to float64, nodes ...string) []nemesis.Event {
	install := nemesis.Event{ID: id, Fault: name, Phase: nemesis.Install, Start: seconds(from), End: seconds(from + 0.1),
		Leaders: []string{"n1"}, Result: nemesis.ResultInstalled, Targets: nodes,
		Processes: map[string]cluster.ProcessState{}}
	for _, node := range nodes {
		switch {
		case strings.HasPrefix(name, "kill"), name == "torn-write":
			install.Processes[node] = cluster.ProcessState{State: "dead", Lost: &cluster.LostData{Appended: 9}}
		case strings.HasPrefix(name, "isolate"):
			install.Links = append(install.Links, cluster.Link{From: node, To: "n9"})
		}
	}
	return []nemesis.Event{install, {ID: id, Fault: name, Phase: nemesis.Heal, Start: seconds(to), End: seconds(to),
		Result: nemesis.ResultHealed}}
}

func events(faults ...[]nemesis.Event) (all []nemesis.Event) {
	for _, f := range faults {
		all = append(all, f...)
	}
	return all
}

func op(f history.F, key string, value history.Value, node string, at float64) history.Op {
	o := history.Op{F: f, Key: key, In: value, Node: node, Outcome: history.OK, Invoke: seconds(at),
		Return: seconds(at + 0.01)}
	if f == history.Read {
		o.In, o.Out = nil, value
	}
	return o
}

func failed(o history.Op) history.Op {
	o.Outcome = history.Fail
	return o
}

func unanswered(o history.Op) history.Op {
	o.Outcome, o.Return = history.Info, record.Never
	return o
}

// groupHistory runs the real checkers.
func groupHistory(model string, faults []nemesis.Event, ops ...history.Op) []checker.Failure {
	for i := range ops {
		ops[i].Index, ops[i].Process = int64(i), i
	}
	report := checker.Judge(context.Background(), record.Evidence{Ops: ops}, checker.Options{Model: model})
	return Group(report.Reasons, Run{Members: members, Ops: ops, Events: faults})
}

func signatures(failures []checker.Failure) (all []string) {
	for _, f := range failures {
		all = append(all, f.Signature)
	}
	return all
}

func formerSignatures(failures []checker.Failure) (all []string) {
	for _, f := range failures {
		all = append(all, f.FormerSignature)
	}
	return all
}

func TestHistoryAnomaliesAndTheirSuspects(t *testing.T) {
	one, two := history.Int(1), history.Int(2)
	missed := func(writer string, written float64, reader string, read float64) []history.Op {
		return []history.Op{op(history.Write, "k", one, "n1", 1), op(history.Write, "k", two, writer, written),
			op(history.Read, "k", one, reader, read)}
	}
	schedule := events(injected(1, "isolate-leader", 5, 7, "n1"), injected(2, "kill-node", 15, 17, "n2"),
		injected(3, "kill-all", 25, 26, members...), injected(4, "isolate-follower", 35, 36, "n3"))
	for name, c := range map[string]struct {
		model     string
		ops       []history.Op
		signature string
		suspect   int
	}{
		"deposed leader":  {"", missed("n2", 6, "n1", 6.5), "stale value after a partition or pause", 1},
		"new leader":      {"", missed("n1", 4.9, "n3", 6), "stale value after a leader change", 1},
		"restarted node":  {"", missed("n1", 16, "n2", 17.2), "stale value after a restart", 2},
		"unsynced write":  {"", missed("n1", 24.98, "n2", 27), "lost write after a crash", 3},
		"found much late": {"", missed("n1", 24.98, "n2", 50), "lost write after a crash", 3},
		"read before the recovery": {"", append(missed("n1", 24.9, "n2", 26.1), op(history.Read, "k", two, "n2", 28)),
			"stale value after a restart", 3},
		"value of a write without a response": {"", []history.Op{unanswered(op(history.Write, "k", one, "n1", 15)),
			op(history.Read, "k", one, "n1", 24), op(history.Write, "k", two, "n1", 24.98),
			op(history.Read, "k", one, "n2", 27)}, "lost write after a crash", 3},
		"before any fault": {"", missed("n1", 2, "n2", 3), "stale value", 0},
		"failed write": {"", []history.Op{failed(op(history.Write, "k", one, "n2", 6)), op(history.Read, "k", one, "n3", 30)},
			"failed write took effect", 1},
		"invented value": {"", []history.Op{op(history.Read, "k", one, "n2", 18)}, "value that nobody wrote", 2},
		"lost element": {"set", []history.Op{op(history.Add, "s", one, "n1", 24.98),
			op(history.Read, "s", history.ListOf(), "n2", 40)}, "lost write after a crash", 3},
	} {
		t.Run(name, func(t *testing.T) {
			found := groupHistory(c.model, schedule, c.ops...)
			require.Equal(t, []string{c.signature}, formerSignatures(found))
			observed, _, _ := strings.Cut(c.signature, " after ")
			require.Equal(t, observed, found[0].Signature)
			require.NoError(t, Validate([]checker.KnownFailure{{Signature: c.signature, Link: "x"}}))
			if require.Equal(t, 1, found[0].Symptoms); c.suspect == 0 {
				require.Equal(t, NoFault, found[0].Cause)
				return
			}
			require.Equal(t, c.suspect, found[0].Suspects[0].ID)
			for _, s := range found[0].Suspects {
				require.LessOrEqual(t, s.At, found[0].At, "a fault after the symptom cannot have caused it")
			}
		})
	}
}

func TestAFaultOfTheVotersIsASuspectForTwoLeaders(t *testing.T) {
	found := groupSentences([]record.Reason{{Verdict: record.Violation, Checker: checker.NameLeaders, At: seconds(16),
		Text: "Term 5 had two leaders: n3 at 14.000 s, and n1 at 16.000 s."}}, Run{Members: members,
		Events: events(injected(1, "kill-leader", 7, 8, "n1"), injected(2, "kill-voters", 12, 13, "n2"))})
	require.Equal(t, 2, found[0].Suspects[0].ID)
}

func TestAStallIsNotTakenForACrash(t *testing.T) {
	atPoint := injected(1, "stall-point", 5, 7, "n1")
	atPoint[0].CrashPoint = &nemesis.CrashPoint{Node: "n1", Hit: &crashpoint.Hit{Point: "fsync wal", Mode: crashpoint.Stall}}
	for _, stall := range [][]nemesis.Event{atPoint, injected(1, "stall-leader", 5, 7, "n1")} {
		found := groupHistory("", stall, op(history.Write, "k", history.Int(1), "n2", 6), op(history.Read, "k", nil, "n1", 6.5))
		require.Equal(t, []string{"stale value after a disk stall"}, formerSignatures(found))
		require.Regexp(t, "^The disk of n1.* was stalled", found[0].Suspects[0].Text)
		require.NoError(t, Validate([]checker.KnownFailure{{Signature: found[0].Signature, Link: "x"}}))
	}
}

func TestManySymptomsFormOneFailureAndAnotherBugItsOwn(t *testing.T) {
	var ops []history.Op
	for i := range 40 {
		key := fmt.Sprint("k", i)
		ops = append(ops, op(history.Write, key, history.Int(1), "n1", 9.9), op(history.Read, key, nil, members[i%3], 12))
	}
	ops = append([]history.Op{failed(op(history.Write, "a", history.Int(1), "n1", 9.9)),
		op(history.Read, "a", history.Int(1), "n1", 13)}, ops...)
	found := groupHistory("", injected(1, "kill-all", 10, 11, members...), ops...)
	require.Equal(t, []string{"lost write", "failed write took effect"}, signatures(found))
	require.Equal(t, []int{40, 1}, []int{found[0].Symptoms, found[1].Symptoms})
}

func exited(node, summary string, at float64, log ...string) record.Reason {
	return record.Reason{Verdict: record.Violation, Checker: checker.NameProcesses, At: seconds(at), Details: log,
		Text: node + " exited unexpectedly (exit status 1): " + summary +
			". It cannot restart with its own data: 3 consecutive starts failed."}
}

// Stored runs of earlier releases explain a failed restart in other words.
func TestAnEarlierWordingHasTheSameSignature(t *testing.T) {
	r := exited("n1", "panic: boom", 1)
	r.Text = strings.Replace(r.Text, "It cannot", "It had served requests, but cannot", 1)
	require.Equal(t, []string{"crash: panic: boom"}, signatures(groupSentences([]record.Reason{r}, Run{Members: members})))
}

func TestFormerCrashSignatures(t *testing.T) {
	for want, occurrences := range map[string][]string{
		"crash: recovery failed: snapshot *.snap is damaged": {
			"2026/12/29 08:28:50 recovery failed: snapshot 0000000000000001.snap is damaged",
			"2027/01/02 11:00:07.123456 recovery failed: snapshot 00000000000003af.snap is damaged"},
		"crash: open wal: no such file or directory": {
			"[1] 29 Dec 2026 08:00:01.123 # open /tmp/coup-81/n1/data/wal: no such file or directory",
			"[77] 03 Jan 2027 18:10:11.000 # open /var/lib/store/wal: no such file or directory"},
		"crash: cannot join *: member * is unknown": {
			`{"level":"fatal","ts":"2026-12-29T08:00:00Z","msg":"cannot join 10.0.0.2:2380","error":"member 8e9e05c5 is unknown"}`,
			`time=2027-01-01T00:00:00Z level=fatal msg="cannot join 192.0.2.17:9" error="member n3 is unknown"`},
		"crash: FATAL: key * has the value *": {
			`2026-12-29 08:00:00.1 UTC [12] FATAL: key k7 has the value "\x00\x01"`,
			`2026-12-30 09:00:00.9 UTC [9] FATAL: key k112 has the value ""`},
	} {
		for i, line := range occurrences {
			found := groupSentences([]record.Reason{exited(members[i], "last log line: "+line, 3, line)}, Run{Members: members})
			require.Equal(t, []string{want}, formerSignatures(found))
			require.True(t, strings.HasPrefix(found[0].Title, members[i]+" cannot restart: "), found[0].Title)
		}
		require.NoError(t, Validate([]checker.KnownFailure{{Signature: want, Link: "x"}}))
	}
}

func TestAWrappedExceptionIsIdentifiedByItsCause(t *testing.T) {
	const outer = "java.lang.RuntimeException: Unable to run quorum server"
	because := func(node, cause string) record.Reason {
		return exited(node, outer, 3, outer+" ", "\tat org.example.Peer.start(Peer.java:1)", "Caused by: "+cause,
			"\tat java.base/java.io.Stream.readInt(Stream.java:2)", "\tat org.example.Header.read(Header.java:3)",
			"[main] exiting", "Caused by: an unrelated one")
	}
	found := groupSentences([]record.Reason{because("n1", "java.io.IOException: No snapshot found."),
		because("n2", "java.io.EOFException")}, Run{Members: members})
	require.Equal(t, []string{"crash: java.io.IOException: No snapshot found",
		"crash: java.io.EOFException in org.example.Header.read"}, formerSignatures(found))
}

func TestAFaultAfterALoggedCrashIsNoSuspect(t *testing.T) {
	logged := record.Reason{Verdict: record.Violation, Checker: checker.NameProcesses,
		Text: "n1 detected that its state was corrupt and kept running: 12 corrupted file"}
	logs := Logs{Time: func(line string) (time.Duration, bool) { return seconds(12), strings.HasPrefix(line, "12 ") }}
	found := groupSentences([]record.Reason{logged}, Run{Members: members, Logs: logs,
		Events: events(injected(1, "kill-node", 10, 11, "n1"), injected(2, "kill-node", 20, 21, "n1"))})
	require.Len(t, found[0].Suspects, 1)
	require.Equal(t, 1, found[0].Suspects[0].ID)
}

func TestAKnownStaleReadDoesNotCoverALostUpdate(t *testing.T) {
	anomaly := func(rule string) record.Reason {
		return record.Reason{Verdict: record.Violation, Checker: checker.NameObjects, Rule: rule, Text: rule + ": a cycle."}
	}
	found := groupSentences([]record.Reason{anomaly("G-single-realtime"), anomaly("lost-update"), anomaly("G2")},
		Run{Known: []checker.KnownFailure{{Signature: staleValue, Link: "x"}}})
	require.Equal(t, map[string]string{staleValue: "x", "objects: lost-update": ""}, labels(found))
}

func TestAGenericPanicIsIdentifiedByItsFunction(t *testing.T) {
	const panicked = "panic: runtime error: index out of range [3] with length 3"
	in := func(node, function string) record.Reason {
		return exited(node, panicked, 3, panicked, "", "goroutine 7 [running]:", "runtime.goPanicIndex(0x3)", "\t/go/panic.go:1",
			"example.org/store/"+function+"(0xc000, {0x1, 0x2})", "\t/src/a.go:12 +0x1d")
	}
	found := groupSentences([]record.Reason{in("n1", "wal.(*Log).replay"), in("n2", "snap.Load"), in("n3", "snap.Load")},
		Run{Members: members})
	require.Equal(t, []string{"crash: panic: runtime error: index out of range [*] with length * in wal.(*Log).replay",
		"crash: panic: runtime error: index out of range [*] with length * in snap.Load"}, formerSignatures(found))
	require.Equal(t, 2, found[1].Symptoms)
}

func TestAnOutageBelongsOnlyToAnEarlierCrashOfItsNode(t *testing.T) {
	outage := func(text string, at float64) record.Reason {
		return record.Reason{Verdict: record.Unavailable, Checker: checker.NameAvailability, Text: text, At: seconds(at)}
	}
	found := groupSentences([]record.Reason{exited("n2", "panic: boom", 22),
		outage("n2 stopped serving after 21.000 s, although no fault was active.", 0),
		outage("No operation succeeded from 20.500 s to 31.000 s although a quorum was healthy.", 31),
		outage("No operation succeeded from 2.000 s to 13.000 s although a quorum was healthy.", 13),
		outage("n3 stopped serving after 21.000 s, although no fault was active.", 0),
	}, Run{Members: members, Events: injected(1, "kill-node", 20, 21, "n2")})
	require.Equal(t, []string{"outage", "node does not recover", "crash: panic: boom"}, signatures(found))
	require.ElementsMatch(t, []int{0, 1, 2}, found[2].Reasons)
}

// Catches an entry for an early outage that also excuses a node which falls behind minutes later.
func TestAnOutageThatEndedDoesNotExplainTheEndOfTheRun(t *testing.T) {
	reasons := []record.Reason{
		{Verdict: record.Unavailable, Checker: checker.NameAvailability, At: seconds(50),
			Text: "No operation succeeded from 20.000 s to 50.000 s although a quorum was healthy."},
		{Verdict: record.Unavailable, Checker: "run", Text: "The cluster did not settle within 35s of healing: n1 is behind."},
	}
	lastSuccessAt := func(at float64) []string {
		return signatures(groupSentences(reasons, Run{Members: members, Ops: []history.Op{op(history.Read, "k", nil, "n2", at)}}))
	}
	require.Equal(t, []string{"outage"}, lastSuccessAt(19))
	require.Equal(t, []string{"outage", "node does not recover"}, lastSuccessAt(200))
}

func TestASuspectSaysWhatWasLostAndWhatWasLogged(t *testing.T) {
	faults := events(injected(1, "kill-node", 5, 6, "n1"), injected(2, crashfault.SearchName, 10, 11, "n1"),
		injected(3, "isolate-follower", 11.5, 12, "n3"))
	lost := &cluster.LostData{}
	lost.AddFile(cluster.LostFile{Path: "meta/id", Outcome: cluster.FileEmptied})
	faults[2].Processes["n1"] = cluster.ProcessState{State: "dead", Lost: lost}
	faults[2].CrashPoint = &nemesis.CrashPoint{Node: "n1",
		Hit: &crashpoint.Hit{Point: "create meta/id", Mode: crashpoint.Names}}
	const healthy = "warning: listening on port 1 without TLS\n"
	logs := Logs{Sizes: map[int]map[string]int64{2: {"nodes/n1/node.log": int64(len(healthy))}}, Dir: fstest.MapFS{
		"nodes/n1/node.log": {Data: []byte(healthy + "warning: listening on port 2 without TLS\nwarning: peer 3 is slow\n" +
			"starting afresh, since /data/meta/id is empty\n")},
		"nodes/n2/node.log": {Data: []byte("warning: peer 1 is slow\n")}}}
	found := groupSentences([]record.Reason{exited("n1", "panic: boom", 12)}, Run{Members: members, Events: faults, Logs: logs})
	first := found[0].Suspects[0]
	require.Equal(t, 2, first.ID)
	require.Contains(t, first.Text, "n1 lost power just after `create meta/id`")
	require.Contains(t, first.Text, "`meta/id` is now empty")
	require.Equal(t, []string{"n1: starting afresh, since /data/meta/id is empty"}, first.Log)
	require.Len(t, first.Repeat, 1)
}

func TestAnEntryDoesNotHideAnotherCause(t *testing.T) {
	crash := []record.Reason{exited("n1", "panic: tocommit(9) is out of range", 12)}
	plain := groupSentences(crash, Run{Members: members, Events: injected(2, "kill-node", 10, 11, "n1")})
	torn := groupSentences(crash, Run{Members: members,
		Events: events(injected(1, "torn-write", 8, 9, "n1"), injected(2, "kill-node", 10, 11, "n1"))})
	require.Equal(t, plain[0].Signature, torn[0].Signature)
	require.Equal(t, "torn-write, then power loss", torn[0].Cause)

	known := offered(t, plain)
	both := append(plain, torn...)
	Label(both, known)
	require.Equal(t, []string{placeholderLink, ""}, []string{both[0].Known, both[1].Known})
	require.Contains(t, NearMisses(both, known)[0], `add "torn-write, then power loss" to its causes`)

	known[0].Causes = []string{"torn-write..."}
	require.True(t, Matches(known[0], torn[0]))
	known[0].Signature = "crash: panic: tocommit..."
	require.True(t, Matches(known[0], torn[0]))
	known[0].Log = "checksum"
	require.False(t, Matches(known[0], torn[0]))
}

func TestAKnownFirstStartDoesNotCoverAnother(t *testing.T) {
	var reasons []record.Reason
	var faults []nemesis.Event
	for i, point := range []string{"create a", "create b"} {
		hit := injected(i+1, crashfault.SearchName, float64(10*i+1), float64(10*i+2), "n1")
		hit[0].FirstStart, hit[0].CrashPoint = true, &nemesis.CrashPoint{Node: "n1", Hit: &crashpoint.Hit{Point: point}}
		faults = append(faults, hit...)
		reasons = append(reasons, record.Reason{Verdict: record.Unavailable, Checker: checker.NameCrashPoints,
			At: seconds(float64(10*i + 5)), Text: fmt.Sprintf("n1 crashed at %q during the first start. The cluster did not "+
				"recover: n1 exits each time it is started (n1: exit status 1; last log line: bad data). To repeat", point)})
	}
	run := Run{Members: members, Events: faults}
	require.Equal(t, []string{"crash: bad data"}, signatures(groupSentences(reasons, run)))
	run.Known = []checker.KnownFailure{{Signature: "crash: bad data", Causes: []string{"crash point create a"}, Link: "x"}}
	found := groupSentences(reasons, run)
	require.Len(t, found, 2)
	require.Equal(t, []string{"x", ""}, []string{found[0].Known, found[1].Known})
}

func TestAnEntryDoesNotHideAnotherCauseInTheSameRun(t *testing.T) {
	const panicked = "panic: tocommit(9) is out of range"
	violation := func(text string, at float64) record.Reason {
		return record.Reason{Verdict: record.Violation, Checker: checker.NameObjects, Text: text, At: seconds(at)}
	}
	faults := events(injected(1, "kill-node", 10, 11, "n1"), injected(2, "kill-node", 30, 31, "n2"),
		injected(3, "isolate-follower", 50, 51, "n3"))
	for name, symptom := range map[string]func(node string, at float64) record.Reason{
		"the same signature": func(node string, at float64) record.Reason { return exited(node, panicked, at) },
		"an unclassified anomaly": func(node string, at float64) record.Reason {
			if node == "n1" {
				return violation("A write through n1 had failed, but took effect.", at)
			}
			return violation("For a read through "+node+", no ordering of the earlier operations fits.", at)
		},
	} {
		t.Run(name, func(t *testing.T) {
			reasons := []record.Reason{symptom("n1", 11), symptom("n2", 31), symptom("n3", 51)}
			run := Run{Members: members, Events: faults}
			found := groupSentences(reasons, run)
			require.Len(t, found, 1)
			run.Known = []checker.KnownFailure{{Signature: found[0].Signature, Causes: []string{PowerLoss}, Link: "x"}}
			found = groupSentences(reasons, run)
			require.Len(t, found, 2)
			require.Equal(t, []string{"x", ""}, []string{found[0].Known, found[1].Known})
			require.Equal(t, []int{0, 1}, found[0].Reasons, "another power loss belongs to the known failure")
			require.Equal(t, Partition, found[1].Cause)

			run.Known[0].Causes = append(run.Known[0].Causes, Partition)
			require.Len(t, groupSentences(reasons, run), 1)
		})
	}
}

func TestInvalidEntries(t *testing.T) {
	for want, entry := range map[string]checker.KnownFailure{
		"signature is missing":       {Link: "x"},
		"link is missing":            {Signature: "outage"},
		"no failure can have":        {Signature: "n2 cannot restart: boom", Link: "x"},
		"come from another release":  {Signature: "stale read", Link: "x"},
		"copy the entry":             {Signature: "crash: index 7 is out of range", Link: "x"},
		"would hide unrelated":       {Signature: "crash: ...", Link: "x"},
		"not a regular expression":   {Signature: "outage", Log: "(", Link: "x"},
		"causes has an empty string": {Signature: "outage", Causes: []string{""}, Link: "x"},
	} {
		require.ErrorContains(t, Validate([]checker.KnownFailure{entry}), want)
	}
}

func TestLogPatternHasALimit(t *testing.T) {
	known := []checker.KnownFailure{{Signature: "lost write", Link: "x", Log: strings.Repeat("a", maxLogPattern)}}
	require.NoError(t, Validate(known))
	known[0].Log += "a"
	require.Error(t, Validate(known))
}
