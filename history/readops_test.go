package history

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestReadOpsIsLikeReadFileAndOps(t *testing.T) {
	var text bytes.Buffer
	w := NewWriter(&text)
	const count = 20_000 // several chunks
	for i := range 2 * count {
		e := Event{Time: time.Duration(i), Process: i % 2, Type: []Type{Invoke, OK}[i/2%2], F: Write, Key: "k",
			Value: Int(i % 2)}
		require.NoError(t, w.Append(&e))
	}
	require.NoError(t, w.Flush())
	path := filepath.Join(t.TempDir(), "history.jsonl")
	read := func(tail string) (OpsFile, error) {
		require.NoError(t, os.WriteFile(path, []byte(text.String()+tail), 0o644))
		return ReadOps(path)
	}

	f, err := read(`{"index":`)
	require.NoError(t, err)
	events, _, err := ReadFile(path)
	require.NoError(t, err)
	want, err := Ops(events)
	require.NoError(t, err)
	require.Equal(t, OpsFile{Ops: want, Events: 2 * count, Torn: true}, f)
	require.Equal(t, count+100, cap(f.Ops), "the list was allocated once")

	f, err = ReadOpsBetween(path, 5, 9)
	require.NoError(t, err)
	require.Equal(t, want[3:6], f.Ops)

	const unpaired = `{"index":40000,"time":50000,"process":7,"type":"ok","f":"read"}` + "\n"
	f, err = read(unpaired + unpaired)
	require.ErrorContains(t, err, "history.jsonl, line 40001: process 7 completes")
	require.Equal(t, OpsFile{Events: 2*count + 2}, f)
	_, err = read(unpaired + "nonsense\n")
	require.ErrorContains(t, err, "line 40002")
}
