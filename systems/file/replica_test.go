package file

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func decodeReplica(t *testing.T, fields string) (applied, hash uint64, err error) {
	t.Helper()
	var a response
	require.NoError(t, json.Unmarshal([]byte("{"+fields+"}"), &a))
	return replicaOf(a)
}

func TestRoleMayReportAnIndexAndAHash(t *testing.T) {
	for fields, want := range map[string][2]uint64{
		``:                                 {0, 0},
		`"applied":null,"state_hash":null`: {0, 0},
		`"applied":7`:                      {7, 0},
		`"applied":7,"state_hash":""`:      {7, 0},
		`"applied":"7","state_hash":"12"`:  {7, 12},
		`"applied":0,"state_hash":12`:      {0, 12},
		`"applied":7,"state_hash":18446744073709551615`: {7, 1<<64 - 1},
	} {
		applied, hash, err := decodeReplica(t, fields)
		require.NoError(t, err, fields)
		require.Equal(t, want, [2]uint64{applied, hash}, fields)
	}
}

// Catches a long hash that is rounded or truncated, so that different states compare as equal.
func TestDifferentHashesStayDifferent(t *testing.T) {
	seen := map[uint64]bool{0: true}
	for _, text := range []string{`"e3b0c44298fc1c149afbf4c8996fb924"`, `"e3b0c44298fc1c149afbf4c8996fb925"`, `-1`, `-2`,
		`100000000000000000000001`, `100000000000000000000002`} {
		_, hash, err := decodeReplica(t, `"applied":7,"state_hash":`+text)
		require.NoError(t, err)
		require.False(t, seen[hash], text)
		seen[hash] = true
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
