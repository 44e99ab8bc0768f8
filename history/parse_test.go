package history

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// Catches a fast reader or writer that differs from encoding/json, on valid events and on slightly corrupt ones.
func TestFastFormatAgreesWithJSON(t *testing.T) {
	fast := 0
	rapid.Check(t, func(t *rapid.T) {
		for _, e := range drawEvents(t) {
			text := e.appendJSON(nil)
			var slow Event
			require.NoError(t, json.Unmarshal(text, &slow))
			require.Equal(t, e, slow)
			again, err := json.Marshal(e)
			require.NoError(t, err)
			require.Equal(t, string(again), string(text))

			for range 3 {
				text = damaged(t, text)
				p := parser{line: text}
				read := Event{Index: unnumbered, Untimed: true}
				if !p.fast(&read) {
					continue
				}
				fast++
				slow = Event{}
				require.NoError(t, json.Unmarshal(text, &slow), "%s", text)
				require.Equal(t, slow, read, "%s", text)
			}
		}
	})
	require.Positive(t, fast, "it never reads anything")
}

// Catches a fast reader that accepts numbers that are invalid in JSON, which random lines rarely contain.
func TestFastFormatRejectsInvalidNumbers(t *testing.T) {
	for _, value := range []string{"10.", "1.e2", ".5", "+1", "01.0", "0x10", "1_0", "", `1,"note":-`} {
		p := parser{line: []byte(`{"index":7,"time":1,"process":1,"type":"invoke","f":"write","key":"k","value":` +
			value + `,"node":"n1"}`)}
		require.False(t, p.fast(&Event{Index: unnumbered, Untimed: true}), value)
	}
}

// damaged returns a copy of text with at most one character changed.
func damaged(t *rapid.T, text []byte) []byte {
	text = bytes.Clone(text)
	if rapid.Bool().Draw(t, "damaged") {
		text[rapid.IntRange(0, len(text)-1).Draw(t, "where")] = rapid.SampledFrom(
			[]byte("01-.e\"\\{}[], \ttrunil:x\x00\xff")).Draw(t, "by")
	}
	return text
}

// Catches chunks that are reassembled out of order, lines that are lost between chunks, and wrong line numbers.
func TestScanReassemblesChunks(t *testing.T) {
	var text strings.Builder
	const count = 60_000 // enough for several chunks
	for i := range count {
		e := Event{Index: int64(i), Process: i, Type: Invoke, F: Write, Key: "k", Value: Int(i), Node: "n1"}
		text.Write(append(e.appendJSON(nil), "\r\n"...))
	}
	require.Greater(t, text.Len(), 3*chunk)
	next := 0
	take := func(events []Event) error {
		for _, e := range events {
			require.EqualValues(t, next, e.Index)
			require.Equal(t, Int(next), e.Value)
			next++
		}
		return nil
	}
	torn, err := Scan(strings.NewReader(text.String()+"\n \r\n"), "", take)
	require.NoError(t, err)
	require.False(t, torn)
	require.Equal(t, count, next)

	for name, end := range map[string]string{"a broken line": "{}\n", "after blank lines": "\n\n{}\n"} {
		next = 0
		_, err = Scan(strings.NewReader(text.String()+end), "h", take)
		require.ErrorContains(t, err, fmt.Sprintf("h, line %d: ", count+strings.Count(end, "\n")), name)
	}
}

// Catches a list that is kept verbatim although it is not in canonical form, so that equal lists compare as different.
func TestListsHaveACanonicalForm(t *testing.T) {
	for _, text := range []string{`[]`, `[1]`, `[[],["r","x",null],-7]`, `["a b"]`} {
		require.True(t, isPlainList([]byte(text)), text)
		v, err := parseValue([]byte(text), false)
		require.NoError(t, err)
		require.Equal(t, text, v.(List).String())
	}
	for _, text := range []string{
		``, `[`, `]`, `[1`, `[1]]`, `[1],[2]`, `[1,]`, `[,1]`, `[1 ,2]`, `[01]`, `[-0]`, `[1.5]`, `["a\u0062"]`, `["<"]`,
		`["é"]`, `["a]`, `[true]`, `[nul]`, `["a"1]`, `[[]1]`, `[1[]]`, `[}`,
	} {
		require.False(t, isPlainList([]byte(text)), text)
	}
}
