package docker

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheDataLimitAppliesToAllFilesTogether(t *testing.T) {
	data := dataReader{used: maxData - 6}
	for range 2 {
		content, err := data.read(strings.NewReader("abc"))
		require.NoError(t, err)
		require.Equal(t, "abc", string(content))
	}
	large := strings.NewReader("abcdef")
	_, err := data.read(large)
	require.ErrorContains(t, err, "limit of 4 GiB")
	require.Equal(t, 5, large.Len(), "reading stops at the limit")
}
