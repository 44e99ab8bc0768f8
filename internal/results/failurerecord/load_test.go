package failurerecord

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/internal/results/migrate"
)

func TestDamageCostsOnlyItsOwnEntry(t *testing.T) {
	const start = `{"format":2,"failures":[`
	const intact = `{"id":"0000000a","samples":[{"signature":"a"}],"reproducer":{"dir":"0000000a-0000"}}`
	many := strings.Repeat("{},", maxTokens)
	for name, text := range map[string]string{
		"a missing file":   "",
		"an outdated file": start + intact + `]}`,
		"a wrong type":     start + `{"id":7},` + intact + `]}`,
		"a truncated file": start + intact + `,{"id":"00`,
		"a syntax error":   start + intact + `,{"id" 7}]}`,
		"too many entries": start + intact + "," + many + `{}]}`,
		"a huge entry":     start + `{"id":"0000000b","samples":[{"suspects":[` + many + `{}]}]},` + intact + `]}`,
		"too many rounds":  start + intact + `],"trend":[` + many + `{}]}`,
	} {
		t.Run(name, func(t *testing.T) {
			results := t.TempDir()
			for _, dir := range []string{"0000000a-0000", "0000000b-0000"} {
				require.NoError(t, os.MkdirAll(filepath.Join(results, DirEvidence, dir), 0o755))
			}
			if text != "" {
				require.NoError(t, os.WriteFile(filepath.Join(results, File), []byte(text), 0o644))
			}
			require.ErrorContains(t, Update(results, func(*Record) {}), "were moved to")
			r, err := Load(results)
			require.NoError(t, err)
			aside, err := fs.Glob(os.DirFS(results), "damaged-*/failures/*")
			require.NoError(t, err)
			require.Len(t, aside, 2-len(r.Entries))
			if text == "" {
				return
			}
			require.Len(t, r.Entries, 1)
			evidence := r.Evidence(r.Entries[0])
			require.DirExists(t, evidence)
			require.NoError(t, Update(results, func(r *Record) { r.Remove("0000000a") }))
			require.NoDirExists(t, evidence)
		})
	}
}

func TestASyntaxErrorCostsOnlyItsOwnEntry(t *testing.T) {
	results := t.TempDir()
	path := filepath.Join(results, File)
	whole := Record{Format: migrate.FailureRecordVersion, Counted: []string{"a test"}}
	for _, id := range []string{"0000000a", "0000000b", "0000000c"} {
		whole.Entries = append(whole.Entries, &Entry{ID: id, Samples: []checker.Failure{{Signature: "a"}}})
	}
	require.NoError(t, whole.write(path))
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	for _, damage := range []string{`"0000000b`, `{"0000000b"`, `"0000000b"}]`, "\x00"} {
		require.NoError(t, os.WriteFile(path, []byte(strings.Replace(string(text), `"0000000b"`, damage, 1)), 0o644))
		r, err := Load(results)
		require.ErrorIs(t, err, errDamaged)
		require.Len(t, r.Entries, 2, damage)
		require.Equal(t, "0000000c", r.Entries[1].ID)
		require.Equal(t, whole.Counted, r.Counted)
	}
}

// The fixture was written by that commit, in nightly batches on the store of package nights.
func TestARecordOfAnEarlierReleaseLosesNothing(t *testing.T) {
	before, err := os.ReadFile("testdata/record-e68afe1c.json")
	require.NoError(t, err)
	results := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(results, File), before, 0o644))
	var stored Record
	require.NoError(t, json.Unmarshal(before, &stored))
	for _, e := range stored.Entries {
		require.NoError(t, os.MkdirAll(filepath.Join(results, DirEvidence, e.Reproducer.Dir), 0o755))
	}
	require.NoError(t, Update(results, func(*Record) {}))
	r, err := Load(results)
	require.NoError(t, err)
	var states []State
	for _, e := range r.Entries {
		states = append(states, r.State(e, time.Time{}))
		require.DirExists(t, r.Evidence(e))
	}
	require.ElementsMatch(t, []State{Known, Fixed}, states)
	after, err := os.ReadFile(filepath.Join(results, File))
	require.NoError(t, err)
	require.JSONEq(t, strings.Replace(string(before), `"format": 2`, `"format": 3`, 1), string(after))
}
