package etcd

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches progress that is credited to a watch that was canceled or never created, which would be a false alarm.
func TestProgressReachesOnlyOpenWatches(t *testing.T) {
	to := func(id int64) []byte { return appendInt(nil, responseID, id) }
	deletion := appendBytes(appendInt(nil, eventIsDelete, 1), eventPair, appendInt(nil, pairRevision, 8))
	w := newWatches(3)
	for _, response := range [][]byte{
		appendInt(to(1), responseCreated, 1), appendInt(to(2), responseCreated, 1), to(4), {0xff},
		appendBytes(to(1), responseEvents, deletion),
		appendInt(appendInt(to(2), responseCanceled, 1), responseCompacted, 5),
		appendBytes(to(allWatches), responseHeader, appendInt(nil, headerRevision, 9)),
	} {
		w.add(decodeFields(response))
	}
	require.Equal(t, `[[[8,null],["progress",9]],[["compacted",5]],[]]`, w.result().String())
}
