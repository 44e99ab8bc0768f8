package columns

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWideCharactersTakeTwoColumns(t *testing.T) {
	require.Equal(t, "ab…", Shorten("abcdef", 3))
	require.Equal(t, "日本…", Shorten("日本語です", 5))
	require.Equal(t, "日本 ", AlignLeft("日本", 5))
	require.Equal(t, " 日本", AlignRight("日本", 5))
	require.Equal(t, []string{"a bb", "longword", "日本", "c"}, Wrap("a bb longword 日本 c", 5))
}
