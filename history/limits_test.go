package history

import (
	"bufio"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	invokeLine = `{"process":0,"type":"invoke","f":"write","key":"1","value":1}`
	okLine     = `{"process":0,"type":"ok","f":"write","key":"1","value":1}`
)

func TestOrdinaryFormsOfAJSONHistory(t *testing.T) {
	plain := invokeLine + "\n" + okLine + "\n"
	want, _, err := Decode(strings.NewReader(plain))
	require.NoError(t, err)
	for name, text := range map[string]string{
		"blank lines":  "\n" + strings.ReplaceAll(plain, "\n", "\n \n"),
		"numeric keys": strings.ReplaceAll(plain, `"1"`, "1"),
		"nemesis":      invokeLine + "\n" + `{"process":"nemesis","type":"info","f":"start","value":{"a":[1]}}` + "\n" + okLine,
	} {
		got, torn, err := Decode(strings.NewReader(text))
		require.NoError(t, err, name)
		require.False(t, torn, name)
		require.Equal(t, want, got, name)
	}
}

func TestNemesisEventsTakeIndexesAndLines(t *testing.T) {
	text := `{"index":0,` + invokeLine[1:] + "\n\n" + `{"index":1,"process":"nemesis","f":"kill"}` + "\n" +
		`{"index":2,` + okLine[1:] + "\n"
	events, _, err := Decode(strings.NewReader(text))
	require.NoError(t, err)
	require.NoError(t, Validate(events))
	require.EqualValues(t, 2, events[1].Filed)
	require.Equal(t, 4, LineOf(strings.NewReader(text), 2))

	_, _, err = Decode(strings.NewReader(text + okLine + "\n"))
	require.ErrorContains(t, err, `line 5: either all events have an "index"`)
}

func TestOnlyAnIncompleteLastLineIsTorn(t *testing.T) {
	for last, want := range map[string]string{
		okLine[:20]:                             "",
		okLine[:20] + "\x00\x00":                "",
		strings.Replace(okLine, "ok", "OK", 1):  `line 2: unknown type "OK"`,
		strings.Replace(okLine, "1}", "1,}", 1): "line 2: invalid character",
	} {
		_, torn, err := Decode(strings.NewReader(invokeLine + "\n" + last))
		require.Equal(t, want == "", torn, last)
		if want != "" {
			require.ErrorContains(t, err, want)
		}
	}
}

// endless is a line that never ends.
type endless struct{}

func (endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = 'x'
	}
	return len(p), nil
}

func TestAnEndlessLineIsRejected(t *testing.T) {
	after := func(text string) io.Reader { return io.MultiReader(strings.NewReader(text), endless{}) }
	_, _, err := Decode(after(invokeLine + "\n"))
	require.ErrorContains(t, err, "line 2: the event is larger than the limit")
	_, _, err = DecodeLines[int](after("1\n"), "f")
	require.ErrorContains(t, err, "f, line 2: the event is larger than the limit")
	for _, start := range []string{"{:process 0}\n{:value ", "INFO jepsen.core - Running\n"} {
		err = operations(bufio.NewReader(after(start)), func(element) error { return nil })
		require.ErrorContains(t, err, "the event is larger than the limit", start)
	}
}

func TestTooManyEventsForMemoryAreRejected(t *testing.T) {
	const text = invokeLine + "\n" + okLine + "\n"
	_, _, err := decode(strings.NewReader(text), "f", 2)
	require.NoError(t, err)
	_, _, err = decode(strings.NewReader(text), "f", 1)
	require.ErrorContains(t, err, "f: the history has more than 1 events")
}
