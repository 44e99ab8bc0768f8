package terminal

import (
	"bytes"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBlockedOutputDoesNotBlockADetachedTerminal(t *testing.T) {
	reader, writer := io.Pipe()
	terminal := &Terminal{Out: writer}
	flush := terminal.Detach()
	for i := range 2 * maxQueued {
		terminal.Printf("line %d\n", i)
	}
	go func() {
		flush()
		terminal.Printf("PASS\n")
		writer.Close()
	}()
	text, err := io.ReadAll(reader)
	require.NoError(t, err)
	require.Regexp(t, `(?s)^line 0\nline 1\n.*was omitted.*PASS\n$`, string(text))
	require.LessOrEqual(t, bytes.Count(text, []byte("line")), maxQueued+1)
}
