package rundir

import (
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a replay that uses a different binary than the run that failed.
func TestTheSameProgramIsFoundAgain(t *testing.T) {
	run := &Run{dir: t.TempDir()}
	path := filepath.Join(t.TempDir(), "raftnode")
	write := func(text string) { require.NoError(t, os.WriteFile(path, []byte(text), 0o755)) }
	temporary := func() (string, error) { return t.TempDir(), nil }
	write("mine")
	p := ProgramAt(path)

	found, err := p.Again(run.Dir(), temporary)
	require.NoError(t, err)
	require.Equal(t, path, found)

	write("another")
	_, err = p.Again(run.Dir(), temporary)
	require.ErrorContains(t, err, "has changed since, and the run directory has no copy")

	write("mine")
	require.NoError(t, run.KeepProgram(p))
	require.NoError(t, os.Remove(path))
	found, err = p.Again(run.Dir(), temporary)
	require.NoError(t, err)
	text, err := os.ReadFile(found)
	require.NoError(t, err)
	require.Equal(t, "mine", string(text))

	write("another")
	require.NoError(t, run.KeepProgram(&Program{Path: path}))
	_, err = p.Again(run.Dir(), temporary)
	require.ErrorContains(t, err, "the copy in the run directory is a different program")
}

func TestUnpackingAProgramStopsAtTheLimit(t *testing.T) {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write(make([]byte, 1000))
	require.NoError(t, errors.Join(err, w.Close()))
	path := filepath.Join(t.TempDir(), "program")
	require.NoError(t, unpack(bytes.NewReader(packed.Bytes()), path, 1000))
	require.ErrorContains(t, unpack(&packed, path, 999), "exceeds the limit")
	require.NoFileExists(t, path)
}
