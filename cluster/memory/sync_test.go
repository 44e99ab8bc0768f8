package memory

import (
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// The model has only one fsync in progress at a time.
func TestAnOvertakenSyncKeepsNewerData(t *testing.T) {
	d := NewDisk()
	f, err := d.OpenFile("log", os.O_WRONLY|os.O_CREATE, 0o644)
	require.NoError(t, err)
	write := func(text string) {
		_, err := io.WriteString(f, text)
		require.NoError(t, err)
	}
	write("a")
	d.atNextSync(func() {
		write("b")
		d.atNextSync(func() { write("c") })
		require.NoError(t, f.Sync())
	})
	require.NoError(t, f.Sync())
	left, lost := d.AfterPowerLoss(nil)
	require.Equal(t, "ab", string(left.files()["log"]))
	require.Len(t, lost.Files, 1)
	require.Equal(t, "`log` has lost its last 1 byte", lost.Files[0].String())
}
