package format

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a string that is skipped, and a change to data that the caller still shares.
func TestTexts(t *testing.T) {
	type part struct {
		Name  string
		Whole string `text:"whole"`
		own   string
		Times map[string]int
		Bytes []byte
	}
	type all struct {
		Parts []part
		One   *part
		None  *part
	}
	made := func(name string) all {
		return all{Parts: []part{{Name: name, Whole: "w", own: "o", Times: map[string]int{name: 1}, Bytes: []byte("b")}},
			One: &part{Name: name}}
	}
	before := made("a")
	require.Equal(t, made("A"), Texts(before, strings.ToUpper))
	require.Equal(t, made("a"), before)
	require.Equal(t, []string{"A"}, Texts([]string{"a"}, strings.ToUpper))
}

func TestReadable(t *testing.T) {
	require.Equal(t, `a\x1bb`, Readable("a\x1bb"))
	require.Equal(t, strings.Repeat("ü", longest/2)+"…", Readable(strings.Repeat("ü", longest)))
}

func TestFirstSentence(t *testing.T) {
	require.Equal(t, "k1 is at 1.5 s.", FirstSentence("k1 is at 1.5 s. And more."))
	require.Equal(t, "k1", FirstSentence("k1\nmore"))
	require.Equal(t, `a\nb`, OneLine("a\nb"))
}
