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

// offered returns the entries that are printed for failures.
func offered(t *testing.T, failures []checker.Failure) []checker.KnownFailure {
	file := t.TempDir() + "/known.toml"
	require.NoError(t, os.WriteFile(file, []byte(strings.Join(Entries(failures), "\n")), 0o644))
	known, err := ReadFile(file)
	require.NoError(t, err)
	return known
}

func TestAnOldEntryWithoutAPlaceCoversNoCrashWithOne(t *testing.T) {
	const signal = "[signal SIGSEGV: segmentation violation code=0x1 addr=0x0 pc=0x4a]"
	found := Group([]checker.Reason{exited("n1", signal, 3,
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
		return Group([]checker.Reason{a.Reason(checker.Violation, "")}, Run{})
	}
	entry := offered(t, rejected("pop"))[0]
	require.Equal(t, "model: fifo2 rejects pop", entry.Signature)
	require.False(t, Matches(entry, rejected("size")[0]))
	require.True(t, Matches(checker.KnownFailure{Signature: "not linearizable"}, rejected("size")[0]))
}

func TestWarningsAboutEntries(t *testing.T) {
	entry := func(signature string, causes ...string) []checker.KnownFailure {
		return []checker.KnownFailure{{Signature: signature, Causes: causes}}
	}
	for _, doubtful := range [][]checker.KnownFailure{entry("stale value..."), entry(lostWrite, PowerLoss),
		entry("crash: panic..."), entry("crash: signal: aborted"), entry("outage", "kill-all"), entry("outage", "power-loss"),
		entry("outage", "torn-write, then powr loss")} {
		require.Len(t, Warnings(doubtful), 1, doubtful)
	}
	require.Empty(t, Warnings(slices.Concat(entry("crash: panic: bad index in main.load"), entry(staleValue, Pause),
		entry(lostWrite, "torn-write, then power loss", "crash point...", "fail-fsync", "my-own-fault"))))
}

// Catches an entry for a logged message that hides a later crash of the same process.
func TestKnownMessageCoversNoLaterCrash(t *testing.T) {
	matches := func(former, signature string) bool {
		return Matches(checker.KnownFailure{Signature: former, Causes: []string{NoFault}},
			checker.Failure{Signature: signature, FormerSignature: former, Cause: NoFault, FormerCause: NoFault})
	}
	const logged, panicked = "crash: INDEX IS CORRUPT", "crash: panic: runtime error: index out of range"
	require.False(t, matches(logged, panicked+" in main.compact"))
	require.False(t, matches(logged, "crash: signal: segmentation fault"))
	require.True(t, matches(logged, "crash: signal: aborted"))
	require.True(t, matches(panicked+" [*] with length *", panicked+" in main.compact"))
}
