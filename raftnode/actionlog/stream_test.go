package actionlog

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// Catches a stream that loses actions, does not record its start time, or appends after a partial line.
func TestAStreamGoesOnBehindTheLastWholeLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "folder", "actions.ndjson")
	first, err := OpenStream(path)
	require.NoError(t, err)
	for range 100 {
		first.Tell(Action{Kind: Term, Node: "n1", Term: 1})
	}
	require.NoError(t, first.Close())
	first.Tell(Action{Kind: Note, Text: "too late"})
	require.NoError(t, first.Close(), "closed twice")

	file, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = file.WriteString(`{"number":101,"kind":`)
	require.NoError(t, errors.Join(err, file.Close()))

	second, err := OpenStream(path)
	require.NoError(t, err)
	second.Tell(Action{Kind: Start, Node: "n1"})
	second.Tell(Action{Kind: Stop, Node: "n1"})
	require.NoError(t, second.Close())

	text, err := os.ReadFile(path)
	require.NoError(t, err)
	actions, err := read(string(text))
	require.NoError(t, err)
	require.Len(t, actions, 102)
	require.Equal(t, uint64(100), actions[99].Number)
	require.Equal(t, uint64(1), actions[100].Number)
	for i, a := range actions {
		require.Equal(t, i == 0 || i == 100, a.Began != 0, "action %d", i)
	}
	merged := merge(actions)
	require.Equal(t, uint64(102), merged[101].Number)
	require.GreaterOrEqual(t, merged[100].Time, merged[99].Time, "the second life comes after the first")
}

// Catches mishandling of a partial first line that is longer than the scan buffer.
func TestAStreamRemovesALongHalfLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "actions.ndjson")
	require.NoError(t, os.WriteFile(path, bytes.Repeat([]byte("x"), 200<<10), 0o644))
	s, err := OpenStream(path)
	require.NoError(t, err)
	s.Tell(Action{Kind: Note, Text: "alone"})
	require.NoError(t, s.Close())
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	actions, err := read(string(text))
	require.NoError(t, err)
	require.Len(t, actions, 1)
}

// hung is a writer that blocks until it is released.
type hung struct {
	bytes.Buffer
	free chan struct{}
}

func (h *hung) Write(p []byte) (int, error) {
	<-h.free
	return h.Buffer.Write(p)
}

// Catches a stream that blocks the node on a hanging disk, or that does not report dropped actions.
func TestAStreamDropsAndCountsWhatTheDiskHasNoRoomFor(t *testing.T) {
	synctest.Test(t, testHangingDisk) // in real time, a busy machine can miss the deadline of Close
}

func testHangingDisk(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "file"))
	require.NoError(t, err)
	out := &hung{free: make(chan struct{})}
	s := newStream(file, out)
	const told = 3 * streamQueue
	begun := time.Now()
	for range told {
		s.Tell(Action{Kind: Term, Node: "n1", Term: 1})
	}
	require.Less(t, time.Since(begun), 10*time.Second)
	close(out.free)
	require.NoError(t, s.Close())
	actions, err := read(out.String())
	require.NoError(t, err)
	written, missing := 0, 0
	for _, a := range actions {
		if a.Kind == Note {
			var n int
			_, err := fmt.Sscanf(a.Text, "%d actions are missing", &n)
			require.NoError(t, err)
			missing += n
			continue
		}
		written++
	}
	require.Positive(t, missing)
	require.Equal(t, told, written+missing)
}

// Catches a disk error that goes unreported.
func TestAStreamTellsThatItCouldNotWrite(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "file"))
	require.NoError(t, err)
	s := newStream(file, failing{})
	s.Tell(Action{Kind: Note})
	require.ErrorIs(t, s.Close(), errFailing)
}

type failing struct{}

var errFailing = errors.New("no space")

func (failing) Write([]byte) (int, error) { return 0, errFailing }
