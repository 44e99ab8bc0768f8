package failure

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

// offered returns the entries that are printed for failures after a control has passed.
func offered(t *testing.T, failures []checker.Failure) []checker.KnownFailure {
	for i, f := range failures {
		failures[i].Controlled = len(f.Suspects) > 0
	}
	file := t.TempDir() + "/known.toml"
	require.NoError(t, os.WriteFile(file, []byte(strings.Join(Entries(failures), "\n")), 0o644))
	known, err := ReadFile(file)
	require.NoError(t, err)
	return known
}

func TestAnOldEntryWithoutAPlaceCoversNoCrashWithOne(t *testing.T) {
	const signal = "[signal SIGSEGV: segmentation violation code=0x1 addr=0x0 pc=0x4a]"
	found := groupSentences([]record.Reason{exited("n1", signal, 3,
		"panic: runtime error: invalid memory address or nil pointer dereference", signal, "", "goroutine 7 [running]:",
		"main.load(0x0)", "\t/src/a.go:12 +0x1d")}, Run{Members: members})
	old := checker.KnownFailure{Signature: found[0].FormerSignature, Causes: []string{NoFault}, Link: "x"}
	require.False(t, Matches(old, found[0]))
	require.Len(t, NearMisses(found, []checker.KnownFailure{old}), 1)
	require.True(t, Matches(offered(t, found)[0], found[0]))
	old.Log = `main\.load`
	require.True(t, Matches(old, found[0]))
}

func TestAModelsSignatureNamesTheWorkloadAndTheOperation(t *testing.T) {
	rejected := func(operation string) []checker.Failure {
		a := record.Anomaly{Kind: record.AnomalyModel, Workload: "fifo2", Operation: operation, At: 1}
		return groupSentences([]record.Reason{a.Reason(record.Violation, "")}, Run{})
	}
	entry := offered(t, rejected("pop"))[0]
	require.Equal(t, "model: fifo2 rejects pop", entry.Signature)
	require.False(t, Matches(entry, rejected("size")[0]))
	require.True(t, Matches(checker.KnownFailure{Signature: "not linearizable"}, rejected("size")[0]))
}

func TestAPrintedEntryMatchesNoFormerName(t *testing.T) {
	const logged = "crash: the index is corrupt"
	entry := offered(t, []checker.Failure{{Signature: logged, Cause: Kill, Specific: true}})[0]
	old := checker.KnownFailure{Signature: logged, Causes: []string{Kill}}
	for _, other := range []checker.Failure{
		{Signature: logged, Cause: Pause, FormerSignature: logged, FormerCause: Kill},
		{Signature: logged + " in main.load", Cause: Kill, FormerSignature: logged, FormerCause: Kill},
	} {
		require.False(t, Matches(entry, other))
		require.True(t, Matches(old, other))
	}
}

func TestThePatternOfAFileMatchesNoOtherFile(t *testing.T) {
	for _, c := range []struct{ name, same, other string }{
		{"000007.log", "00001a.log", "catalog"}, {"wal", "wal", "firewall"}, {"ibdata1", "ibdata2", "undo1"},
		{"raft_1.db", "raft_22.db", "raft.dbx"}, {".état(1)", ".état(2)", "état"},
	} {
		require.Regexp(t, patternOfFile(c.name), "cannot open /data/"+c.same+": gone")
		require.NotRegexp(t, patternOfFile(c.name), "cannot open /data/"+c.other+": gone")
	}
}

func TestWarningsAboutEntries(t *testing.T) {
	entry := func(signature string, causes ...string) []checker.KnownFailure {
		return []checker.KnownFailure{{Signature: signature, Causes: causes}}
	}
	for _, doubtful := range [][]checker.KnownFailure{entry("stale value..."), entry(lostWrite, PowerLoss),
		entry("crash: panic..."), entry("crash: signal: aborted"), entry("outage", "kill-all"), entry("outage", "power-loss"),
		entry("outage", "torn-write, then powr loss"), entry("crash: panic...", Kill), {{Signature: "crash: ...", Log: ".*"}},
		{{Signature: "stale value after a restart", Causes: []string{Kill}, Strict: true}}} {
		require.Len(t, Warnings(doubtful), 1, doubtful)
	}
	require.Empty(t, Warnings(slices.Concat(entry("crash: panic: bad index in main.load"), entry(staleValue, Pause),
		entry(lostWrite, "torn-write, then power loss", "crash point...", "fail-fsync", "my-own-fault"))))
}

// Catches an entry for a logged message that hides a later crash of the same process.
func TestOnlyAnOldEntryForAMessageCoversALaterCrash(t *testing.T) {
	const logged = "crash: INDEX IS CORRUPT"
	for _, later := range []string{"crash: panic: runtime error: nil map", "crash: signal: segmentation fault"} {
		found := []checker.Failure{{Kind: record.AnomalyExit, Signature: later, FormerSignature: logged, Cause: NoFault}}
		Label(found, offered(t, []checker.Failure{{Signature: logged, Cause: NoFault, Specific: true}}))
		require.Empty(t, found[0].Known)
		old := []checker.KnownFailure{{Signature: logged, Link: "x"}}
		Label(found, old)
		require.Equal(t, "x", found[0].Known)
		require.Len(t, LooseMatches(found, old), 1)
		require.Empty(t, LooseMatches(found, append(old, checker.KnownFailure{Signature: later})))
	}
}

func TestPastedEntriesMatch(t *testing.T) {
	f := checker.Failure{Signature: "crash: the directory is in use", Cause: PowerLoss, Proof: []string{"in use"}}
	for signature, want := range map[string]bool{" crash: the directory is in use ": true,
		"crash:\u00a0the directory\n  is in use\n": true, "crash: the directory is…": true, "crash: the directory ": false} {
		k := checker.KnownFailure{Signature: signature, Causes: []string{"power loss "}, Log: "in use\n", Link: "l"}
		require.NoError(t, validate(k))
		require.Equal(t, want, Matches(k, f), signature)
	}
	require.Error(t, validate(checker.KnownFailure{Signature: "crash: … ", Link: "l"}))
}

func TestAnAliasKeepsMatchingWithAWarning(t *testing.T) {
	failed := func(node, file string) record.Reason {
		line := "F0101 08:00:27.6 7 " + file + ":41] Check failed: s.ok()"
		return exited(node, line, 3, line)
	}
	old := []checker.KnownFailure{{Signature: "crash: assertion failed: s.ok()", Strict: true, Link: "old"}}
	found := groupSentences([]record.Reason{failed("n1", "wal.cc"), failed("n2", "snap.cc")}, Run{Members: members, Known: old})
	require.Equal(t, []string{"old", "old"}, []string{found[0].Known, found[1].Known})
	require.Contains(t, strings.Join(LooseMatches(found, old), ""), "covers 2 signatures")
	require.True(t, HasSignature(found[0], old[0].Signature))
	require.False(t, Same(found[0], found[1]))
	Label(found, []checker.KnownFailure{{Signature: found[0].Signature, Strict: true, Link: "new"}})
	require.Equal(t, []string{"new", ""}, []string{found[0].Known, found[1].Known})
}

func TestTheLogOfAnEntryMustMatchEachMessage(t *testing.T) {
	known := []checker.KnownFailure{{Signature: "responses: a duplicate key", Log: "old index", Link: "x"}}
	for _, repeats := range []int{1, 2 * record.MaxReasons} {
		for last, want := range map[string]int{"old": 1, "primary": 2} {
			var finding record.Finding
			for i, index := range append(slices.Repeat([]string{"old"}, repeats), last) {
				finding.Add(record.Anomaly{Kind: record.AnomalyImpossible, Message: "a duplicate key", At: seconds(float64(i + 1))},
					"A duplicate key in the %s index.", index)
			}
			_, reasons := record.Conclude(finding)
			for i := range reasons {
				reasons[i].Checker = checker.NameResponses
			}
			found := groupSentences(reasons, Run{Known: known})
			require.Len(t, found, want)
			require.Equal(t, "x", found[0].Known)
			require.Equal(t, last == "old", found[want-1].Known != "")
		}
	}
}

func TestAPrintedEntryKeepsTheErrorNumber(t *testing.T) {
	failed := func(number string) []checker.Failure {
		line := "fatal: cannot apply the entry: errno " + number
		return groupSentences([]record.Reason{exited("n1", line, 3, line)}, Run{Members: members})
	}
	entry := offered(t, failed("2"))[0]
	require.True(t, Matches(entry, failed("2")[0]))
	require.False(t, Matches(entry, failed("28")[0]))
}

func TestAnEntryForAnyCrashCoversOnlyTheErrorThatItQuotes(t *testing.T) {
	entry := checker.KnownFailure{Signature: "crash: ...", Log: "has a gap"}
	f := checker.Failure{Signature: "crash: KeyError in load", Proof: []string{"the index has a gap"}}
	require.True(t, Matches(entry, f))
	f.Variants = []checker.Variant{{Signature: "crash: the index has a gap"}}
	require.False(t, Matches(entry, f))
}
