// Package apipb defines the gRPC service through which clients read and write keys, with many concurrent requests on
// one stream. It offers the same key and session requests as the HTTP API in package api. api.proto describes the
// messages for clients in other languages, and records.go implements the same encoding in Go.
package apipb

import (
	"context"
	"fmt"

	"google.golang.org/grpc"

	"coup/raftnode/wire/record"
)

// Limits that both client and server observe. All are in bytes, except FrameRequests and FrameParts.
const (
	// MaxRequests is the maximum size of a request frame. A larger frame terminates the stream.
	MaxRequests = 4 << 20
	// FrameRequests is the maximum number of requests in a frame.
	FrameRequests = 1024
	// FrameParts is the maximum total number of conditions and operations in a frame's transactions.
	FrameParts = 8192
	// MaxAnswers is the maximum size of a response frame.
	MaxAnswers = 16 << 20
	// FrameBytes is the target size of a frame; for larger frames, gRPC uses a 1 MiB buffer. A request or response that
	// exceeds it gets a frame of its own.
	FrameBytes = 30 << 10
)

var errFrame = fmt.Errorf("a frame has more than %d requests, or more than %d conditions and operations", FrameRequests,
	FrameParts)

// Exchange is the service's only method. Its streams require a record.Codec.
var Exchange = grpc.StreamDesc{StreamName: "Exchange", ServerStreams: true, ClientStreams: true}

// Service is the name of the service.
const Service = "coup.raftnode.api.API"

// Open opens an Exchange stream, on which the client sends Requests and receives Answers.
func Open(ctx context.Context, conn *grpc.ClientConn) (grpc.ClientStream, error) {
	return conn.NewStream(ctx, &Exchange, "/"+Service+"/"+Exchange.StreamName, grpc.ForceCodecV2(record.Codec{}))
}

// Requests is a batch of requests. It implements record.Frame.
type Requests struct {
	Requests []Request
	Bytes    int // estimated encoded size, used to size the send buffer
	parts    int // number of conditions and operations in the transactions
}

var requests = record.Of(func(c *record.Coder, f *Requests) {
	before := len(f.Requests)
	request.List(c, 1, &f.Requests)
	if now := len(f.Requests); now > before && f.Requests[now-1].Transaction != nil {
		f.parts += parts(f.Requests[now-1].Transaction)
	}
	if len(f.Requests) > FrameRequests || f.parts > FrameParts {
		c.Fail(errFrame)
	}
}, sound)

// Size implements record.Frame.
func (f *Requests) Size() int { return f.Bytes }

// Append implements record.Frame.
func (f *Requests) Append(b []byte) []byte { return requests.Append(b, f) }

// Read implements record.Frame.
func (f *Requests) Read(b []byte) (err error) {
	*f, err = requests.Read(b)
	return err
}

// Answers is a batch of responses. It implements record.Frame.
type Answers struct {
	Answers []Answer
	Bytes   int // estimated encoded size, used to size the send buffer
}

var answers = record.Of(func(c *record.Coder, f *Answers) { answer.List(c, 1, &f.Answers) }, sound)

// Size implements record.Frame.
func (f *Answers) Size() int { return f.Bytes }

// Append implements record.Frame.
func (f *Answers) Append(b []byte) []byte { return answers.Append(b, f) }

// Read implements record.Frame.
func (f *Answers) Read(b []byte) (err error) {
	*f, err = answers.Read(b)
	return err
}

var _, _ record.Frame = (*Requests)(nil), (*Answers)(nil)
