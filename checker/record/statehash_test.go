package record

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStoredHashesOpen(t *testing.T) {
	for stored, want := range map[string]StateHash{
		`"00000000"`: "00000000", `"12"`: "12", `""`: "", `null`: "", `0`: "", `12`: "000000000000000c",
		`18446744073709551615`: "ffffffffffffffff",
	} {
		var o Observation
		require.NoError(t, json.Unmarshal([]byte(`{"applied":7,"state":`+stored+`}`), &o))
		require.Equal(t, want, o.State, stored)
		require.Equal(t, want != "", o.HashPosition() == 7, stored)
	}
	require.Error(t, json.Unmarshal([]byte(`{"state":[1]}`), new(Observation)))
}
