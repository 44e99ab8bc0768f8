package register

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

func TestOnlyTheEventsThatAreKeptCountTowardTheLimit(t *testing.T) {
	scan := func(yield func([]history.Event) error) error {
		return yield([]history.Event{{Type: history.Invoke, F: history.Read, Key: "a"},
			{Index: 1, Time: 1, Process: 1, Type: history.Invoke, F: history.Read, Key: "b"}})
	}
	_, err := readOps(scan, []string{"b"}, 1)
	require.NoError(t, err)
	_, err = readOps(scan, nil, 1)
	require.ErrorContains(t, err, "more than the limit of 1 events")
}
