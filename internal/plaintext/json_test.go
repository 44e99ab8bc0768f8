package plaintext

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAJSONErrorNamesNoGoType(t *testing.T) {
	var entry struct {
		Causes []string `json:"causes"`
	}
	decode := func(text string) error { return RewordJSON(json.Unmarshal([]byte(text), &entry)) }
	require.NoError(t, decode(`{"causes": ["x"]}`))
	require.EqualError(t, decode(`{"causes": "x"}`), `a value in causes must be a list, such as ["a", "b"]`)
	require.EqualError(t, decode(`{"causes": [1]}`), "a value in causes must be a string")
	require.ErrorContains(t, decode(`{`), "unexpected end")
}
