package server

import (
	"google.golang.org/grpc/mem"

	"coup/raftnode/wire/record"
)

// codec charges response frames to the memory budget.
type codec struct{ record.Codec }

func (c codec) Marshal(what any) (mem.BufferSlice, error) {
	if frame, ok := what.(*sending); ok {
		return frame.marshal(), nil
	}
	return c.Codec.Marshal(what)
}
