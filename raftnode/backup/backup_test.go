package backup

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/raftnode/raft"
)

func whole(t *testing.T) []byte {
	var file bytes.Buffer
	w, err := NewWriter(&file, Header{Base: raft.Base{Index: 7, Term: 2}, Node: "n1"})
	require.NoError(t, err)
	for _, data := range []string{"a", "bc"} {
		require.NoError(t, w.Chunk([]byte(data)))
	}
	require.NoError(t, w.Close())
	return file.Bytes()
}

func read(file []byte) (content string, s raft.Snapshot, err error) {
	_, s, err = Read(bytes.NewReader(file), func(_ Header, c raft.Chunk) error {
		content += string(c.Data)
		return nil
	})
	return content, s, err
}

// Catches a restore from a truncated backup, or from one with a changed byte.
func TestOnlyAWholeBackupIsTaken(t *testing.T) {
	file := whole(t)
	content, s, err := read(file)
	require.NoError(t, err)
	require.Equal(t, "abc", content)
	require.EqualValues(t, 2, s.Chunks)
	require.EqualValues(t, 7, s.Index)
	for n := range file {
		_, _, err := read(file[:n])
		require.ErrorIs(t, err, errDamaged, "cut at %d", n)
		changed := bytes.Clone(file)
		changed[n] ^= 1
		if n > 9 { // skip gzip's header, whose time and OS fields do not matter
			_, _, err = read(changed)
			require.ErrorIs(t, err, errDamaged, "changed at %d", n)
		}
	}
	_, _, err = read(append(file, "more"...))
	require.ErrorIs(t, err, errDamaged)
}
