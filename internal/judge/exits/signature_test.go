package exits

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/judge/failure"
)

// recordedSignature returns the signature and the identity of an exit after a long life.
func recordedSignature(status, output string) (signature, identity string) {
	output = strings.Repeat("INFO served a request\n", keptLines) + strings.TrimRight(output, "\n")
	i := common.Incident(cluster.Death{Node: "n1", Exit: status, Log: strings.Split(output, "\n")}, atZero)
	d := diagnose(*i.Exit, i.Log, common.Patterns.once(true))
	anomaly := record.Anomaly{Kind: record.AnomalyExit, Nodes: []string{"n1"}, Crash: &d.said}
	found := failure.Group([]record.Reason{accuse(violation(""), anomaly, "n1 exited.", d.excerpt)}, failure.Run{})
	return strings.TrimPrefix(found[0].Signature, "crash: "), d.identity()
}

func TestIncidentsKeepTheSignaturesOfRealCrashes(t *testing.T) {
	paths, _ := filepath.Glob("../crashlog/testdata/logs/tuning*/*.txt")
	require.NotEmpty(t, paths)
	for _, path := range paths {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		header, log, _ := strings.Cut(string(text), "\n\n")
		fields := map[string]string{}
		for field := range strings.SplitSeq(header, "\n") {
			name, value, _ := strings.Cut(field, ": ")
			fields[name] = value
		}
		got, _ := recordedSignature(fields["status"], log)
		assert.Equal(t, fields["signature"], got, path)
	}
}

func TestIncidentsKeepTheRootCauseOfALongTrace(t *testing.T) {
	frames := strings.Repeat("\tat a.Framework.call(Framework.java:1)\n", keptLines+50)
	identities := map[string]bool{}
	for _, function := range []string{"a.Log.read", "a.Log.open"} {
		trace := "java.lang.RuntimeException: cannot start\n" + frames +
			"Caused by: java.io.EOFException\n\tat " + function + "(Log.java:1)\n" + frames
		got, identity := recordedSignature("exit status 1", trace)
		require.Equal(t, "java.io.EOFException in "+function, got)
		identities[identity] = true
		structured, _ := recordedSignature("exit status 1", `{"level":"error","stack":`+strconv.Quote(trace)+"}")
		require.Equal(t, got, structured)
	}
	require.Len(t, identities, 2)
}

// Catches an entry for one error of a process that also covers another one before or after it.
func TestEachErrorOfAnExitNeedsAnEntry(t *testing.T) {
	failures := func(log string) []checker.Failure {
		return failure.Group(common.Judge(serving().fails(9, log).Evidence).Reasons, failure.Run{})
	}
	covered := func(log string, by ...string) bool {
		var known []checker.KnownFailure
		for _, other := range by {
			f := failures(other)[0]
			known = append(known, checker.KnownFailure{Signature: f.Signature, Strict: true, Link: "new"})
		}
		found := failures(log)
		require.Len(t, found, 1)
		failure.Label(found, known)
		return found[0].Known != ""
	}
	const message = "fatal: the index is wrong, " + corrupt
	for _, later := range []string{"TypeError: no size\n    at compact (/a.js:1:2)", "fatal: the snapshot is torn",
		"a: a.c:1: load: Assertion `n > 0' failed.", "fatal: two owners hold a lease, " + corrupt} {
		both := message + "\n" + later
		assert.False(t, covered(both, message), later)
		assert.False(t, covered(both, later), later)
		assert.True(t, covered(both, message, later), later)
		found := failures(both)
		old := []checker.KnownFailure{{Signature: found[0].FormerSignature, Link: "old"}}
		failure.Label(found, old)
		assert.NotEmpty(t, failure.LooseMatches(found, old), "an old entry covers both, with a warning")
	}
	repeated := message + "\npanic: " + message + "\n\ngoroutine 1 [running]:\nmain.load()"
	assert.True(t, covered(repeated, repeated))
	assert.Contains(t, failures("error: the journal has a gap\nFATAL: kvstore quit")[0].Signature, "journal")
}

// Catches an entry that covers the second error of an exit although its log matches nothing.
func TestAnEntryForAnotherErrorMustMatchItsLog(t *testing.T) {
	const log = "fatal: the index is wrong, " + corrupt + "\nTypeError: no size\n    at compact (/a.js:1:2)"
	for pattern, covered := range map[string]bool{"index is wrong": true, "no space left": false} {
		known := []checker.KnownFailure{{Signature: "crash: TypeError...", Link: "a"},
			{Signature: "crash: ...", Log: pattern, Link: "b"}}
		found := failure.Group(common.Judge(serving().fails(9, log).Evidence).Reasons, failure.Run{Known: known})
		require.Len(t, found, 1)
		assert.Equal(t, covered, found[0].Known != "", pattern)
	}
}

func TestAnEntryForOneMessageDoesNotCoverItsNeighbor(t *testing.T) {
	for listed, other := range map[string]string{"errno 5": "errno 28", "t1_users": "t1_orders"} {
		known := []checker.KnownFailure{{Signature: "crash: ...", Log: listed, Link: "a"}}
		for _, pair := range [][2]string{{listed, other}, {other, listed}, {listed, listed}} {
			first, second := corrupt+": "+pair[0], corrupt+": "+pair[1]
			reasons := common.Judge(serving().logs(3, first+"\n"+second).logs(3, second).serves(8).Evidence).Reasons
			unknown := slices.ContainsFunc(failure.Group(reasons, failure.Run{Known: known}),
				func(f checker.Failure) bool { return f.Known == "" })
			assert.Equal(t, first != second, unknown, pair)
		}
	}
}

func TestAMessageDoesNotExplainAMuchLaterExit(t *testing.T) {
	known := failure.Offer(failure.Group(common.Judge(serving().fails(9, corrupt).Evidence).Reasons, failure.Run{}))
	for served, want := range map[int]int{3: 1, 8: 2} {
		reasons := common.Judge(serving().logs(3, corrupt).serves(served).fails(9, corrupt).Evidence).Reasons
		require.Len(t, failure.Group(reasons, failure.Run{Known: known}), want)
	}
}

func TestAFloodOfOneMessageHidesNoOther(t *testing.T) {
	var log strings.Builder
	for i := range 2 * maxSignatures {
		log.WriteString(corrupt + ` in key "` + strings.Repeat("k", i+1) + "\"\n")
	}
	found := matchesIn(t, OpenLogs(t.TempDir(), common.Patterns), log.String()+corrupt+" in the snapshot\n")
	require.Contains(t, found[len(found)-1].Log[0], "snapshot")
}
