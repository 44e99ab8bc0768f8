package docker

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyAShortenedLogIsCopiedInPart(t *testing.T) {
	var c logCopy
	file := filepath.Join(t.TempDir(), "node.log")
	require.NoError(t, os.WriteFile(file, []byte("first\nsecond\n"), 0o644))
	c.finish(file, file)
	require.Zero(t, c.begin(file, time.Time{}))
	require.NoError(t, os.Truncate(file, 6))
	require.Equal(t, c.at.Add(-logOverlap), c.begin(file, time.Time{}))
}
