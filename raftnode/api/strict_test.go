package api

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExact(t *testing.T) {
	for body, fine := range map[string]bool{
		`{"value":"Value"}`:                      true,
		`{"value" : "a\"b\\", "if":[{"key":1}]}`: true,
		`{"\u0076alue":"x"}`:                     true,
		`{"Value":"x"}`:                          false,
		`{"\u0056alue":"x"}`:                     false,
		`{"value":"x","ſession":1}`:              false,
		`{"then":[{"Put":"x"}]}`:                 false,
		`{"value":"\ud83d\ude00"}`:               true,
		`{"value":"\uD83D\uDE00\n\u00e4"}`:       true,
		`{"value":"\ud83d"}`:                     false,
		`{"value":"\ude00"}`:                     false,
		`{"value":"\ud83dx\ude00"}`:              false,
		`{"value":"\ud83d\n\ude00"}`:             false,
		`{"value":"\ud83d\ud83d\ude00"}`:         false,
		`{"value":"\\ud83d"}`:                    true,
		`{"value":""}`:                           true,
	} {
		require.True(t, json.Valid([]byte(body)), body)
		require.Equal(t, fine, exact([]byte(body)) == nil, body)
	}
}

func TestWhatIsWrongWithABody(t *testing.T) {
	for body, want := range map[string]string{
		``:                               "it is empty",
		`[]`:                             "it has type array",
		`{"value":1}`:                    `"value" must be a text, but is number`,
		`{"value":"v","if_revision":-1}`: `"if_revision" must be a whole number from 0 to 2^64-1, but is number -1`,
		`{"valu":"v"}`:                   `unknown field "valu"`,
		`{"Value":"v"}`:                  `unknown field "Value"`,
		`{"value":"\ud83d"}`:             "an unpaired surrogate",
		"{\"value\":\"\xff\"}":           "UTF-8",
		`{"value":"v"} {}`:               "unexpected data after the JSON value",
		`{"value":"v"`:                   "unexpected EOF",
	} {
		var into WriteRequest
		require.ErrorContains(t, Decode([]byte(body), &into), want, body)
	}
	var fine WriteRequest
	require.NoError(t, Decode([]byte(` {"value":"v"} `), &fine))
	require.Equal(t, "v", *fine.Value)
}
