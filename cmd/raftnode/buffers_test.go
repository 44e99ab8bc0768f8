//go:build unix

package main

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/mem"
)

// Catches buffers that are much larger than their contents, as gRPC's default buffers are above 32 KiB.
func TestBuffersAreNoLargerThanTheyMust(t *testing.T) {
	buffers, err := mem.NewBinaryTieredBufferPool(bufferSizes...)
	require.NoError(t, err)
	for size := 16<<10 + 1; size <= 1<<20; size += 10_001 {
		buffer := buffers.Get(size)
		require.Less(t, cap(*buffer), 2*size)
		buffers.Put(buffer)
	}
}
