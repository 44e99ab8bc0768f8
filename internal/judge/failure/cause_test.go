package failure

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/internal/faultspec"
)

func TestOneSignatureCanBeSeveralBugs(t *testing.T) {
	after := func(causes ...string) (all []checker.Failure) {
		for _, cause := range causes {
			all = append(all, checker.Failure{Signature: "crash: panic: out of range", Cause: cause, Specific: true})
		}
		return all
	}
	five := after("torn-write, then power loss", "fail-fsync", "crash point rename snap/*.tmp snap/*.snap",
		"crash point fsync wal/*.log", Partition, "torn-write", "crash point fsync snap/*.tmp, then power loss", Pause)
	require.Equal(t, [][]int{{0, 5}, {1}, {2, 6}, {3}, {4, 7}}, Distinguish(five))
	require.Equal(t, 5, strings.Count(strings.Join(Entries(five), "\n"), "[["+Table+"]]"))

	require.Equal(t, [][]int{{1, 3, 0}, {2}}, Distinguish(after("crash point fsync wal/*.log", PowerLoss, "torn-write", Kill)),
		"a bug that any crash shows needs no crash point")
	require.Len(t, Distinguish(after(Partition, NoFault, PowerLoss)), 1)
	require.Len(t, Distinguish(after("crash point rename wal.tmp to wal", "power loss damaged *.snap")), 1)
	anomalies := after(Partition, PowerLoss)
	anomalies[0].Signature, anomalies[1].Signature = "failed write took effect", "failed write took effect"
	require.Len(t, Distinguish(anomalies), 1)

	refused := after("full-disk", "fill-quota", "fail-write")
	for i, files := range []faultspec.FileEffect{faultspec.FilesRefused, faultspec.FilesRefused, faultspec.FilesIntact} {
		refused[i].Suspects = []checker.Suspect{{Cause: refused[i].Cause, Effect: faultspec.Effect{Files: files}}}
	}
	require.Equal(t, [][]int{{0, 1}, {2}}, Distinguish(refused), "the declared effect counts, not the name")

	labeled := after(PowerLoss, Kill, Partition)
	labeled[0].Known, labeled[2].Known = "link", "link"
	require.Equal(t, [][]int{{0, 2}, {1}}, Distinguish(labeled))
}
