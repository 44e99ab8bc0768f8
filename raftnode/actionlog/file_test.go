package actionlog

import (
	"bytes"
	"encoding/json"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// documented returns the examples that docs/node/action-log.md refers to.
func documented(t testing.TB) (text string, actions []Action) {
	all, err := os.ReadFile("testdata/example.ndjson")
	require.NoError(t, err)
	text = string(all)
	actions, err = read(text)
	require.NoError(t, err)
	return text, actions
}

func read(text string) (actions []Action, err error) {
	for in := json.NewDecoder(strings.NewReader(text)); err == nil && in.More(); {
		var a Action
		err = in.Decode(&a)
		actions = append(actions, a)
	}
	return actions, err
}

// Catches a schema that differs from the documentation: an example that does not parse or round-trip, a kind without an
// example, and an undocumented field.
func TestTheSchemaIsTheDocumentedOne(t *testing.T) {
	text, actions := documented(t)
	var again bytes.Buffer
	w := NewWriter(&again)
	seen := map[Kind]bool{}
	for _, a := range actions {
		seen[a.Kind] = true
		require.NoError(t, w.Write(a))
		require.NotEmpty(t, a.String())
		require.NotEmpty(t, a.short())
	}
	require.Equal(t, text, again.String())
	for _, k := range Kinds() {
		require.True(t, seen[k], "there is no example of %q", k)
	}
	page, err := os.ReadFile("../../docs/node/action-log.md")
	require.NoError(t, err)
	for _, of := range []reflect.Type{reflect.TypeFor[Action](), reflect.TypeFor[Message](), reflect.TypeFor[Run]()} {
		for field := range of.Fields() {
			field, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			require.Contains(t, string(page), "`"+field+"`", "field %s", field)
		}
	}
}

// Catches a reader that accepts a corrupt line as an action.
func TestDamageIsNoAction(t *testing.T) {
	const good = `{"number":1,"time":5,"kind":"term","node":"n1","term":2}`
	for name, bad := range map[string]string{
		"not JSON":              "action",
		"an empty line":         "",
		"an unknown field":      `{"number":1,"time":5,"kind":"term","host":"n1"}`,
		"an unknown kind":       `{"number":1,"time":5,"kind":"elect","node":"n1"}`,
		"a negative time":       `{"number":1,"time":-5,"kind":"note"}`,
		"no message":            `{"number":1,"time":5,"kind":"send","node":"n1"}`,
		"a message from nobody": `{"number":1,"time":5,"kind":"lose","message":{"type":"vote","to":"n1"}}`,
		"a term of nobody":      `{"number":1,"time":5,"kind":"term","term":2}`,
		"a cut from nothing":    `{"number":1,"time":5,"kind":"cut","node":"n1"}`,
		"two in a line":         good + good,
	} {
		t.Run(name, func(t *testing.T) {
			require.Error(t, json.Unmarshal([]byte(bad), new(Action)))
		})
	}
}

// Catches a panic in the reader or a diagram writer, and actions that do not round-trip.
func FuzzRead(f *testing.F) {
	text, actions := documented(f)
	f.Add(text)
	for _, a := range actions {
		line, _ := json.Marshal(a)
		f.Add(string(line))
	}
	f.Fuzz(func(t *testing.T, text string) {
		actions, err := read(text)
		if err != nil {
			return
		}
		var again bytes.Buffer
		w := NewWriter(&again)
		for _, a := range actions {
			require.NoError(t, w.Write(a))
		}
		back, err := read(again.String())
		require.NoError(t, err)
		require.Equal(t, len(actions), len(back))
		for _, draw := range []func() error{
			func() error { return SVG(&again, actions, View{}) },
			func() error { return Mermaid(&again, actions, View{}) },
			func() error { return Transcript(&again, actions) },
			func() error { return SVG(&again, merge(actions, back), View{}) },
		} {
			if err := draw(); err != nil {
				require.True(t, err == errNothing || err == ErrTooMany, "%v", err)
			}
		}
	})
}
