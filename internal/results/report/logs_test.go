package report

import (
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster/nodelog"
	"coup/internal/results/rundir"
)

// loggedIn returns the texts of the merged logs in a page.
func loggedIn(t *testing.T, page string) string {
	_, data, _ := strings.Cut(page, `id="trace">`)
	data, _, _ = strings.Cut(data, "<")
	plain, err := gzip.NewReader(base64.NewDecoder(base64.RawURLEncoding, strings.NewReader(data)))
	require.NoError(t, err)
	var found trace
	require.NoError(t, json.NewDecoder(plain).Decode(&found))
	var texts []string
	for _, l := range found.Lines {
		texts = append(texts, l.Text)
	}
	return strings.Join(texts, "\n")
}

func TestAPageWith100MBOfLogsKeepsTheLinesThatMatter(t *testing.T) {
	dir := t.TempDir()
	info := rundir.Info{Started: time.Now().Add(-time.Second)}
	require.NoError(t, nodelog.Append(filepath.Join(dir, "nodes/n2"), "node.log", 1, "a quiet node\n"))
	flood, err := nodelog.Open(filepath.Join(dir, "nodes/n1"), "node.log", 1)
	require.NoError(t, err)
	random := rand.NewChaCha8([32]byte{})
	noise := make([]byte, 750)
	for second := range 1000 {
		text := fmt.Appendf(nil, "second %d.\n", second)
		for range 100 {
			_, _ = random.Read(noise)
			text = append(base64.StdEncoding.AppendEncode(text, noise), '\n')
		}
		require.NoError(t, flood.Add(info.Started.Add(time.Duration(second)*time.Second), text))
	}
	require.NoError(t, flood.Close())
	run := record.Evidence{Timeline: record.Timeline{End: 1000 * time.Second}}
	failed := checker.Report{DistinctFailures: []checker.Failure{{At: 500 * time.Second}}}
	var page strings.Builder
	require.NoError(t, writeReport(&page, dir, info, run, failed, drawTimeline(run, failed), nil, Answers(dir, failed)))
	require.Less(t, page.Len(), 5_000_000, "the operations need the other half")
	require.True(t, strings.Contains(page.String(), "This page omits"))
	logged := loggedIn(t, page.String())
	for text, kept := range map[string]bool{"second 499.": true, "a quiet node": true, "second 250.": false} {
		require.Equal(t, kept, strings.Contains(logged, text), text)
	}
}
