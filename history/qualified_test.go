package history

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a format that drops the workload, so that another program would check the operation as a built-in one.
func TestQualifiedOperationsRoundTrip(t *testing.T) {
	f := Qualified("shop", "cas")
	require.Equal(t, "cas", f.String())
	require.True(t, f.Changes(), "an operation of an unknown workload may have had an effect")
	events := []Event{
		{Index: 0, Time: 1, Type: Invoke, F: f, Key: "k", Value: ListOf(Int(1), Int(2))},
		{Index: 1, Time: 2, Type: OK, F: f, Key: "k", Value: Text("sold out")},
	}
	var lines, edn bytes.Buffer
	w := NewWriter(&lines)
	for i := range events {
		require.NoError(t, w.Append(&events[i]))
	}
	require.NoError(t, w.Flush())
	decoded, _, err := Decode(&lines)
	require.NoError(t, err)
	require.Equal(t, events, decoded)

	require.NoError(t, EncodeEDN(&edn, events))
	h, err := decodeEDN(&edn)
	require.NoError(t, err)
	require.Equal(t, events, h.Events)
}
