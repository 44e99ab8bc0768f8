package raftstate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches a stale response for one key that only a response for another key reveals, and a false alarm for a request
// that was already in flight when the other response arrived.
func TestStoreRevisionsCoverAllKeys(t *testing.T) {
	at := func(process, begin, end int, key string, store uint64) history.Op {
		op := operation(process, begin, end, history.Read, nil, nil, history.OK)
		op.Key, op.StoreRevision = key, store
		return op
	}
	first := at(1, 1, 4, "a", 7)
	first.F, first.In = history.Write, history.Int(1)
	require.Empty(t, Revisions([]history.Op{first, at(2, 5, 6, "b", 7)}).Broken)
	require.Empty(t, Revisions([]history.Op{first, at(2, 4, 6, "b", 6)}).Broken, "it began when the other ended")
	next := at(2, 6, 7, "b", 7) // from the same process, beginning when its previous operation ends
	require.Empty(t, Revisions([]history.Op{first, at(2, 2, 6, "b", 6), next}).Broken)
	require.Equal(t, []string{
		"The store's revision decreased: n1 acknowledged revision 7 to process 1 by 0.004 s, but n1 returned revision 6 for a request that process 2 sent at 0.005 s.",
	}, Revisions([]history.Op{first, at(2, 5, 6, "b", 6)}).Broken)
}
