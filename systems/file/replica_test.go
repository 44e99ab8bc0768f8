package file

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

func decodeReplica(t *testing.T, fields string) (applied uint64, hash record.StateHash, err error) {
	t.Helper()
	var a response
	require.NoError(t, json.Unmarshal([]byte("{"+fields+"}"), &a))
	return replicaOf(a)
}

// Catches a hash that is taken for a missing one, rounded or truncated, so that different states compare as equal.
func TestRoleMayReportAnIndexAndAHash(t *testing.T) {
	for fields, want := range map[string]record.Observation{
		``:                                                  {},
		`"applied":null,"state_hash":null`:                  {},
		`"applied":7`:                                       {Applied: 7},
		`"applied":7,"state_hash":""`:                       {Applied: 7},
		`"applied":"7","state_hash":"12"`:                   {Applied: 7, State: "12"},
		`"applied":0,"state_hash":12`:                       {State: "12"},
		`"applied":7,"state_hash":0`:                        {Applied: 7, State: "0"},
		`"applied":7,"state_hash":-1`:                       {Applied: 7, State: "-1"},
		`"applied":7,"state_hash":"00000000"`:               {Applied: 7, State: "00000000"},
		`"applied":7,"state_hash":"e3b0c44298fc1c149afbf4"`: {Applied: 7, State: "e3b0c44298fc1c149afbf4"},
		`"applied":7,"state_hash":100000000000000000000001`: {Applied: 7, State: "100000000000000000000001"},
	} {
		applied, hash, err := decodeReplica(t, fields)
		require.NoError(t, err, fields)
		require.Equal(t, want, record.Observation{Applied: applied, State: hash}, fields)
	}
}

func TestAnUnusableIndexOrHashIsExplained(t *testing.T) {
	for fields, want := range map[string]string{
		`"applied":-1`:                     "applied = -1: it must be a whole number",
		`"applied":7,"state_hash":1.5e+19`: "state_hash = 1.5e+19: it must be a string or a whole number",
		`"applied":7,"state_hash":[1]`:     "it must be a string or a whole number",
		`"state_hash":"ab"`:                "has state_hash but not applied",
		`"applied":7,"of":"shard 1"`:       "has both of and applied",
	} {
		_, _, err := decodeReplica(t, fields)
		require.ErrorContains(t, err, want)
	}
}

func TestRoleMayDescribeTheLog(t *testing.T) {
	decode := func(fields string) (o record.Observation, err error) {
		var a response
		require.NoError(t, json.Unmarshal([]byte("{"+fields+"}"), &a))
		err = decodeLog(a, &o)
		return o, err
	}
	o, err := decode(`"first_index":3,"last_index":"9","last_term":2`)
	require.NoError(t, err)
	require.Equal(t, record.Observation{FirstIndex: 3, LastIndex: 9, LastTerm: 2}, o)
	_, err = decode(`"last_index":null`)
	require.NoError(t, err)
	_, err = decode(`"last_term":-1`)
	require.ErrorContains(t, err, "last_term = -1: it must be a whole number")
	_, err = decode(`"first_index":3`)
	require.ErrorContains(t, err, "has first_index but not last_index")
}
