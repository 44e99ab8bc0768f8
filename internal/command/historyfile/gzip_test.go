package historyfile

import (
	"bytes"
	"compress/gzip"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

func TestCompressedHistories(t *testing.T) {
	for name, text := range map[string]string{
		"h.jsonl.gz": `{"process":0,"type":"invoke","f":"read"}` + "\n" + `{"process":0,"type":"ok","f":"read","value":5}` + "\n",
		"h.edn.gz":   "{:process 0, :type :invoke, :f :read}\n{:process 0, :type :ok, :f :read, :value 5}\n",
	} {
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, _ = w.Write([]byte(text))
		require.NoError(t, w.Close())
		h := File{Path: filepath.Join(t.TempDir(), name)}
		require.NoError(t, os.WriteFile(h.Path, packed.Bytes(), 0o644))
		require.True(t, Is(h.Path))
		report, err := h.Check(t.Context(), checker.Options{})
		require.NoError(t, err)
		require.Equal(t, record.Violation, report.Verdict, name)

		// Only the checksum is missing, so every line is still complete.
		require.NoError(t, os.WriteFile(h.Path, packed.Bytes()[:packed.Len()-6], 0o644))
		_, err = h.Check(t.Context(), checker.Options{})
		require.ErrorContains(t, err, "gzip data is damaged or incomplete", name)
	}
}

func TestErrorsCountBlankLines(t *testing.T) {
	h := File{Path: filepath.Join(t.TempDir(), "h.jsonl")}
	const invoke = `{"process":0,"type":"invoke","f":"read"}`
	require.NoError(t, os.WriteFile(h.Path, []byte(invoke+"\n\n\n"+invoke+"\n"), 0o644))
	_, err := h.Check(t.Context(), checker.Options{})
	require.ErrorContains(t, err, "h.jsonl, line 4: ")
}
