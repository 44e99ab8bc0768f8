package process

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

func TestReadResponseStopsAtTheLimit(t *testing.T) {
	body, err := ReadResponse(strings.NewReader("ok"))
	require.NoError(t, err)
	require.Equal(t, "ok", string(body))

	source := &io.LimitedReader{R: endless{}, N: 2 * MaxResponse}
	_, err = ReadResponse(source)
	require.ErrorIs(t, err, errResponseTooLarge)
	require.Positive(t, source.N, "the rest is not read")
}
