package process

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOutputIsBounded(t *testing.T) {
	var out Output
	var tail Tail
	block := []byte(strings.Repeat("x", MaxOutput/4-1) + "y")
	for i := range 5 {
		_, err := out.Write(block)
		require.Equal(t, i == 4, err != nil)
		_, _ = tail.Write(block)
	}
	require.ErrorIs(t, out.Err(), errTooMuchOutput)
	require.Len(t, tail.String(), tailSize)
	require.True(t, strings.HasSuffix(tail.String(), "xy"))
}
