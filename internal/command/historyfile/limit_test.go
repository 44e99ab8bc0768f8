package historyfile

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/history"
)

func TestAHugeHistoryIsRejectedUnread(t *testing.T) {
	h := File{Path: filepath.Join(t.TempDir(), "h.jsonl")}
	require.NoError(t, os.WriteFile(h.Path, nil, 0o644))
	if runtime.GOOS != "linux" || os.Truncate(h.Path, maxSize+1) != nil {
		t.Skip("the test needs a sparse file")
	}
	_, err := h.Check(t.Context(), checker.Options{})
	require.ErrorContains(t, err, "h.jsonl: it is larger than the limit of 256 GiB")
}

// Catches a history that is cut off at the limit and then checked, and a limit that adds up the passes over a file.
func TestTheLimitAppliesToEachPassOverTheDecompressedText(t *testing.T) {
	ignore := func([]history.Event) error { return nil }
	for line, scan := range map[string]func(io.Reader) error{
		`{"process":0,"type":"invoke","f":"read"}` + "\n" + `{"process":0,"type":"ok","f":"read"}` + "\n": func(
			r io.Reader) error {
			_, err := history.Scan(eventLines(r), "h", ignore)
			return err
		},
		"{:process 0, :type :invoke, :f :read}\n{:process 0, :type :ok, :f :read}\n": func(r io.Reader) error {
			return history.ScanEDN(r, ignore)
		},
	} {
		text, path := strings.Repeat(line, 200), filepath.Join(t.TempDir(), "h.gz")
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, _ = w.Write([]byte(text))
		require.NoError(t, w.Close())
		require.NoError(t, os.WriteFile(path, packed.Bytes(), 0o644))
		within := func(limit int) error {
			file, err := openLimited(path, int64(limit))
			require.NoError(t, err)
			defer file.Close()
			return scan(file)
		}
		require.NoError(t, within(len(text)), line)
		require.ErrorContains(t, within(len(text)-1), "larger than the limit", line)
	}
}
