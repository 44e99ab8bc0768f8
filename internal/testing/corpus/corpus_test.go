package main

import (
	"archive/zip"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	_ "coup/examples/reservations" // registers the workload of one run
	"coup/internal/campaign/search"
	"coup/internal/campaign/soak"
	"coup/internal/judge"
	"coup/internal/results/rundir"
	_ "coup/systems/raftnode/faults" // registers the faults that runs of raftnode name
)

// An expectation is the correct result of a stored run.
type expectation struct {
	Verdict  record.Verdict
	Failures []string // signatures, in the order of the report
	Doubts   []string // optional, and only for one cluster: rules that must be among its reasons
	Suspects []string // optional: the ID of the first suspect and the causes of each failure
	Former   []string // signatures that release 14945703 gave the run, which known failures may list
}

// assertVerdict also compares the doubts, because a mere gap in coverage would hide that a rule no longer works.
func (want expectation) assertVerdict(t *testing.T, verdict record.Verdict, reasons []record.Reason) {
	assert.Equal(t, want.Verdict, verdict, "%+v", reasons)
	var doubts []string
	for _, r := range reasons {
		doubts = append(doubts, r.Doubt)
	}
	assert.Subset(t, doubts, want.Doubts, "%+v", reasons)
}

func TestRunsAreJudgedAsExpected(t *testing.T) {
	text, err := os.ReadFile("testdata/expected.toml")
	require.NoError(t, err)
	var expected map[string]expectation
	require.NoError(t, toml.Unmarshal(text, &expected))
	require.Len(t, archives(t, "testdata"), len(expected), "each run needs an entry in expected.toml")
	for name, want := range expected {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			require.NoError(t, os.CopyFS(dir, open(t, "testdata/"+name+".zip")))
			if soak.Exists(dir) {
				soaked, err := soak.Check(t.Context(), dir)
				require.NoError(t, err)
				want.assertVerdict(t, soaked.Verdict, soaked.Reasons)
				return
			}
			if found, _ := filepath.Glob(filepath.Join(dir, "*", search.FileClusters)); len(found) > 0 {
				requireVerdictOfClusters(t, filepath.Dir(found[0]), want.Verdict)
				return
			}
			got, err := judge.Diagnose(t.Context(), dir)
			require.NoError(t, err)
			want.assertVerdict(t, got.Verdict, got.Reasons)
			var signatures, former []string
			for _, f := range got.DistinctFailures {
				signatures, former = append(signatures, f.Signature), append(former, f.FormerSignature)
			}
			assert.Equal(t, want.Failures, signatures)
			assert.Subset(t, former, want.Former)
			if want.Suspects != nil {
				assert.Equal(t, want.Suspects, suspects(got.DistinctFailures))
			}
			requireWordingIsIgnored(t, dir, got)
			requireSameVerdictInAnyCluster(t, got)
			if got.Verdict == record.Pass {
				checkProperties(t, dir, got)
			}
		})
	}
}

func suspects(failures []checker.Failure) (all []string) {
	for _, f := range failures {
		id, causes := 0, []string{f.Cause}
		if len(f.Suspects) > 0 {
			id = f.Suspects[0].ID
		}
		for _, v := range f.Variants {
			if v.Signature == f.Signature && !slices.Contains(causes, v.Cause) {
				causes = append(causes, v.Cause)
			}
		}
		all = append(all, fmt.Sprint(id, ": ", strings.Join(causes, "; ")))
	}
	return all
}

// requireWordingIsIgnored judges a run with nonsense in place of every sentence, unless it is of record version 1.
func requireWordingIsIgnored(t *testing.T, dir string, want checker.Report) {
	info, evidence, err := judge.Load(dir)
	require.NoError(t, err)
	if info.RecordVersion < 2 {
		return
	}
	garble(evidence.Findings)
	for i := range evidence.Incidents {
		evidence.Incidents[i].Detail = "lorem ipsum"
	}
	got := checker.Judge(t.Context(), evidence, info.CheckOptions())
	for _, r := range got.Reasons {
		if r.Verdict == record.Violation || r.Verdict == record.Unavailable {
			require.NotNil(t, r.Anomaly, "this text would have to be parsed: %s", r.Text)
		}
	}
	garble(got.Reasons)
	judge.DoubtInherited(info.Inherited, &got)
	require.Equal(t, want.Verdict, got.Verdict)
	recorded, err := rundir.Read(dir)
	require.NoError(t, err)
	recorded.Info = info
	require.Equal(t, identities(want.DistinctFailures), identities(judge.Failures(recorded, got.Reasons)))
}

func garble(reasons []record.Reason) {
	for i := range reasons {
		reasons[i].Text = "Lorem ipsum."
		garble(reasons[i].Omitted)
	}
}

func identities(failures []checker.Failure) (all []string) {
	for _, f := range failures {
		all = append(all, fmt.Sprintln(f.Kind, f.Signature, f.Cause, f.FormerSignature, f.Nodes, f.At, f.Symptoms))
	}
	return all
}

func TestCorpusIsSmallAndHasNoLocalPaths(t *testing.T) {
	var size uint64
	for _, name := range append(archives(t, "testdata"), archives(t, benchmarkDir)...) {
		archive := open(t, name)
		for _, file := range archive.File {
			size += file.CompressedSize64
			content, err := fs.ReadFile(archive, file.Name)
			require.NoError(t, err)
			assert.Empty(t, string(localPath.Find(content)), "%s: %s", name, file.Name)
		}
	}
	assert.Less(t, size, uint64(20e6))
}

func TestMaskingKeepsOffsetsAndFileNames(t *testing.T) {
	assert.Equal(t, `File "/xxxx/xxx/server.py", line 3`, string(maskPaths([]byte(`File "/home/you/server.py", line 3`))))
}

func archives(t *testing.T, dir string) []string {
	names, err := filepath.Glob(dir + "/*.zip")
	require.NoError(t, err)
	require.NotEmpty(t, names)
	return names
}

func open(t *testing.T, name string) *zip.ReadCloser {
	archive, err := zip.OpenReader(name)
	require.NoError(t, err)
	t.Cleanup(func() { archive.Close() })
	return archive
}
