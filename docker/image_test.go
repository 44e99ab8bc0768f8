package docker

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches an archive without the two zero blocks that mark its end. Some Docker daemons load such an archive, and
// others reject it.
func TestArchiveHasTrailer(t *testing.T) {
	packed, err := pack(file{"a", 0o644, []byte("text")}, file{"b", 0o755, bytes.Repeat([]byte{1}, 512)})
	require.NoError(t, err)
	require.Len(t, packed, (2+2+2)*512)
	require.Equal(t, make([]byte, 1024), packed[4*512:])
}
