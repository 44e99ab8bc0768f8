package failure

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/history"
	"coup/nemesis"
	"coup/nemesis/crashfault"
)

// logOf returns the log of n1, in which part i follows the fault with the ID i.
func logOf(parts ...string) Logs {
	const name = "nodes/n1/node.log"
	sizes, text := map[int]map[string]int64{}, ""
	for id, part := range parts {
		sizes[id] = map[string]int64{name: int64(len(text))}
		text += "starting\n" + part + "\n"
	}
	return Logs{Sizes: sizes, Dir: fstest.MapFS{name: {Data: []byte(text)}}}
}

func TestDamageIsFollowedBackToItsFault(t *testing.T) {
	const warning = `[WRN] Missing checksum file "/data/streams/meta.sum"`
	faults := events(injected(1, crashfault.SearchName, 2, 3, "n1"), injected(2, "kill-node", 5, 6, "n1"),
		injected(3, "kill-all", 30, 31, members...))
	faults[0].Processes["n1"] = cluster.ProcessState{State: "dead", Lost: &cluster.LostData{}}
	for _, file := range []string{"d.blk", "c.blk", "b.blk", "a.blk", "meta.sum.tmp"} {
		faults[0].CrashPoint = &nemesis.CrashPoint{Node: "n1", Then: faults[0].CrashPoint,
			Hit: &crashpoint.Hit{Point: "write streams/" + file}}
	}
	ops := []history.Op{write("k", 1, "n1", 20), op(history.Read, "k", nil, "n1", 32)}
	reasons := append(judge("", ops), record.Anomaly{Kind: record.AnomalyOperationOutage, Since: seconds(31)}.
		Reason(record.Unavailable, "No write succeeded."))
	group := func(logs Logs, known ...checker.KnownFailure) []checker.Failure {
		return groupSentences(reasons, Run{Members: members, Ops: ops, Events: faults, Logs: logs, Known: known})
	}
	damaged := logOf("", warning, warning, warning)
	found := group(damaged)
	require.Equal(t, []string{lostWrite}, signatures(found), "the outage follows from the loss")
	first := found[0].Suspects[0]
	require.Equal(t, []int{1, 3}, []int{first.ID, found[0].Suspects[1].ID})
	require.Equal(t, "power loss damaged meta.sum", found[0].Cause)
	require.Equal(t, []string{"n1: " + warning}, first.Log)
	require.Len(t, first.Repeat, 1)
	require.True(t, Explains(first, []int{1, 1, 3}))
	require.False(t, Explains(found[0].Suspects[1], []int{1, 3}))

	known := offered(t, found)
	require.Empty(t, Warnings(known))
	require.Equal(t, map[string]string{lostWrite: placeholderLink}, labels(group(damaged, known...)))
	require.Len(t, group(damaged, known[0]), 2, "an entry for the loss does not cover the outage")

	for name, logs := range map[string]Logs{"repaired": logOf("", warning, "", ""),
		"always logged": logOf(warning, warning, warning, warning)} {
		f := group(logs, known...)[0]
		require.Equal(t, 3, f.Suspects[0].ID, name)
		require.Empty(t, f.Known, name)
	}
}

func TestALineOfEveryRestartIsNoSignOfDamage(t *testing.T) {
	const line = "starting initial corruption check"
	faults := events(injected(1, crashfault.SearchName, 2, 3, "n1"), injected(2, "kill-node", 5, 6, "n2"),
		injected(3, "kill-all", 30, 31, members...))
	faults[0].CrashPoint = &nemesis.CrashPoint{Node: "n1", Hit: &crashpoint.Hit{Point: "create snapshot"}}
	ops := []history.Op{write("k", 1, "n1", 20), op(history.Read, "k", nil, "n1", 32)}
	suspect := func(ofOtherNode string) int {
		const other = "nodes/n2/node.log"
		logs := logOf("", line, "", line)
		logs.Dir.(fstest.MapFS)[other] = &fstest.MapFile{Data: []byte("starting\n" + ofOtherNode + "\n")}
		for id, size := range []int{0, 9, 9, 10 + len(ofOtherNode)} {
			logs.Sizes[id][other] = int64(size)
		}
		return groupSentences(judge("", ops), Run{Members: members, Ops: ops, Events: faults, Logs: logs})[0].Suspects[0].ID
	}
	require.Equal(t, 1, suspect("starting"))
	require.Equal(t, 3, suspect(line))
}

func TestALineWithoutATimeIsDatedByItsPosition(t *testing.T) {
	const line = "ERROR: bad statistics"
	logged := record.Anomaly{Kind: record.AnomalyCorruptState, Nodes: []string{"n1"}, Crash: &record.Crash{Line: line}}
	run := Run{Members: members, Logs: logOf("", line, ""),
		Events: events(injected(1, "kill-node", 2, 3, "n1"), injected(2, "jump-clock", 8, 9, "n1"))}
	f := groupSentences([]record.Reason{logged.Reason(record.Violation, "")}, run)[0]
	require.Equal(t, []string{PowerLoss, wrongClock}, []string{f.Cause, f.FormerCause})
}

func TestAnIncompleteFileSinglesOutItsHit(t *testing.T) {
	faults := injected(1, crashfault.SearchName, 2, 3, "n1")
	for _, file := range []string{"last", "LOCK", "gone", "../../../../outside", "id"} {
		faults[0].CrashPoint = &nemesis.CrashPoint{Node: "n1", Then: faults[0].CrashPoint,
			Hit: &crashpoint.Hit{Point: "create " + file}}
	}
	exit := record.Anomaly{Kind: record.AnomalyCannotRestart, Nodes: []string{"n1"}, At: seconds(4), Crash: &record.Crash{}}
	group := func(id string) checker.Failure {
		files := fstest.MapFS{}
		for dir, id := range map[string]string{"n1/kept": id, "n2/data": "abcd", "n3/data": "efgh"} {
			for name, content := range map[string]string{"id": id, "LOCK": "", "last": "x"} {
				files["nodes/"+dir+"/"+name] = &fstest.MapFile{Data: []byte(content)}
			}
		}
		return groupSentences([]record.Reason{exit.Reason(record.Violation, "")}, Run{Members: members, Events: faults,
			Logs: Logs{Dir: files}, Data: func(record.Reason) []string { return []string{"nodes/n1/kept"} }})[0]
	}
	for content, state := range map[string]string{"": "was empty", "\x00\x00": "began with zeros", "ab": "had 2 bytes"} {
		f := group(content)
		require.Equal(t, []string{"crash point create id", "crash point create last"}, []string{f.Cause, f.FormerCause})
		require.Contains(t, f.Suspects[0].Text, "`id` "+state)
		require.Len(t, f.Suspects[0].Repeat, 1)
	}
	require.Equal(t, "crash point create last", group("ijkl").Cause)
}
