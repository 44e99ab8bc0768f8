package record

import "google.golang.org/grpc/mem"

// A Frame is one message on a gRPC stream.
type Frame interface {
	Size() int // estimated encoded size, in bytes
	Append(b []byte) []byte
	Read(b []byte) error
}

// Codec is a gRPC codec for Frames.
type Codec struct{}

// Name implements encoding.CodecV2.
func (Codec) Name() string { return "proto" }

// Marshal implements encoding.CodecV2.
func (Codec) Marshal(frame any) (mem.BufferSlice, error) {
	f, pool := frame.(Frame), mem.DefaultBufferPool()
	buffer := pool.Get(f.Size())
	*buffer = f.Append((*buffer)[:0])
	return mem.BufferSlice{mem.NewBuffer(buffer, pool)}, nil
}

// Unmarshal implements encoding.CodecV2.
func (Codec) Unmarshal(data mem.BufferSlice, into any) error {
	whole := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer whole.Free()
	return into.(Frame).Read(whole.ReadOnlyData())
}
