package kubeapi

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
)

// The channels of an exec stream. Each WebSocket message begins with the number of its channel.
const (
	stdinChannel = iota
	stdoutChannel
	stderrChannel
	statusChannel
)

// The WebSocket opcodes of RFC 6455.
const (
	opContinuation = 0x0
	opBinary       = 0x2
	opClose        = 0x8
	opPing         = 0x9
	opPong         = 0xa
)

const (
	maxFrame = 16 << 20
	maxKept  = 4096 // bytes of standard error, and of the status
)

// A Process is a command that runs in a container. Reading returns its standard output, and writing goes to its
// standard input. Read returns io.EOF once it has succeeded, and an *ExitError if it has failed.
type Process struct {
	conn   io.ReadWriteCloser
	frames *bufio.Reader

	channel        int // of the current message; -1 until its first byte has arrived
	unread         []byte
	stderr, status []byte

	writing sync.Mutex
}

// An ExitError reports that a command could not be started, or that it exited with an error.
type ExitError struct{ Message, Stderr string }

func (e *ExitError) Error() string { return e.Message }

// Exec starts a command in a container, and returns streams that behave like a Process. ctx limits only the start.
// Behind a proxy, a failure to start shows only in the first read.
func (c *Client) Exec(ctx context.Context, p Pod, container string, command []string, stdin bool) (io.ReadWriteCloser,
	error) {
	if c.proxied() {
		return execWithKubectl(c.kubeContext, p, container, command, stdin)
	}
	query := url.Values{"container": {container}, "command": command, "stdin": {fmt.Sprint(stdin)},
		"stdout": {"true"}, "stderr": {"true"}}
	header := http.Header{}
	header.Set("Connection", "Upgrade")
	header.Set("Upgrade", "websocket")
	header.Set("Sec-WebSocket-Version", "13")
	header.Set("Sec-WebSocket-Key", base64.StdEncoding.EncodeToString([]byte(rand.Text()[:16])))
	header.Set("Sec-WebSocket-Protocol", "v4.channel.k8s.io")
	response, err := c.send(ctx, http.MethodGet, p.Path("exec")+"?"+query.Encode(), header, nil)
	if err != nil {
		return nil, err
	}
	conn, upgraded := response.Body.(io.ReadWriteCloser)
	if !upgraded {
		_ = response.Body.Close()
		return nil, errors.New("the API server did not open a WebSocket for exec")
	}
	return &Process{conn: conn, frames: bufio.NewReaderSize(conn, 32<<10)}, nil
}

// goneMessages lists what the API server, the kubelet and the container runtimes say about a container that is gone.
var goneMessages = []string{"is not valid for pod", "pod does not exist", "container not found", "CONTAINER_EXITED",
	"container not running", "container is not created or running"}

// IsContainerGone reports whether Exec failed because the container no longer runs. The status code does not show that.
func IsContainerGone(err error) bool {
	status, ok := errors.AsType[*StatusError](err)
	return ok && (status.Code == http.StatusNotFound && strings.HasPrefix(status.Message, "pods ") ||
		slices.ContainsFunc(goneMessages, func(text string) bool { return strings.Contains(status.Message, text) }))
}

// Close closes the streams. It does not end a command that ignores its standard input.
func (p *Process) Close() error { return p.conn.Close() }

func (p *Process) Write(b []byte) (int, error) {
	if err := p.writeFrame(opBinary, []byte{stdinChannel}, b); err != nil {
		return 0, err
	}
	return len(b), nil
}

func (p *Process) writeFrame(opcode byte, prefix, payload []byte) error {
	const final, masked = 0x80, 0x80
	size := len(prefix) + len(payload)
	frame := append(make([]byte, 0, 14+size), final|opcode)
	switch {
	case size < 126:
		frame = append(frame, masked|byte(size))
	case size < 1<<16:
		frame = binary.BigEndian.AppendUint16(append(frame, masked|126), uint16(size))
	default:
		frame = binary.BigEndian.AppendUint64(append(frame, masked|127), uint64(size))
	}
	var mask [4]byte
	_, _ = rand.Read(mask[:])
	frame = append(append(append(frame, mask[:]...), prefix...), payload...)
	for i, body := 0, frame[len(frame)-size:]; i < size; i++ {
		body[i] ^= mask[i%4]
	}
	p.writing.Lock()
	defer p.writing.Unlock()
	_, err := p.conn.Write(frame)
	return err
}

func (p *Process) Read(b []byte) (int, error) {
	for len(p.unread) == 0 {
		opcode, payload, err := p.readFrame()
		switch {
		case err != nil || opcode == opClose:
			return 0, p.result(err)
		case opcode == opPing:
			_ = p.writeFrame(opPong, nil, payload) // the next read reports a broken connection
		case opcode != opPong:
			p.deliver(opcode, payload)
		}
	}
	n := copy(b, p.unread)
	p.unread = p.unread[n:]
	return n, nil
}

func (p *Process) readFrame() (opcode byte, payload []byte, err error) {
	var head [2]byte
	if _, err := io.ReadFull(p.frames, head[:]); err != nil {
		return 0, nil, err
	}
	size := uint64(head[1] & 0x7f) // a server never masks
	switch size {
	case 126:
		var short uint16
		err = binary.Read(p.frames, binary.BigEndian, &short)
		size = uint64(short)
	case 127:
		err = binary.Read(p.frames, binary.BigEndian, &size)
	}
	if err == nil && size > maxFrame {
		err = fmt.Errorf("a WebSocket frame has %d bytes", size)
	}
	if err == nil {
		payload = make([]byte, size)
		_, err = io.ReadFull(p.frames, payload)
	}
	return head[0] & 0xf, payload, err
}

// deliver adds the payload of a data frame to its channel.
func (p *Process) deliver(opcode byte, payload []byte) {
	if opcode != opContinuation {
		p.channel = -1
	}
	if p.channel < 0 && len(payload) > 0 {
		p.channel, payload = int(payload[0]), payload[1:]
	}
	tail := func(kept []byte) []byte {
		kept = append(kept, payload...)
		return kept[max(0, len(kept)-maxKept):]
	}
	switch p.channel {
	case stdoutChannel:
		p.unread = payload
	case stderrChannel:
		p.stderr = tail(p.stderr)
	case statusChannel:
		p.status = tail(p.status)
	}
}

// result returns how the command ended, once the stream has. Without a status, it may still be running.
func (p *Process) result(broken error) error {
	var status struct{ Status, Message string }
	switch {
	case json.Unmarshal(p.status, &status) != nil:
		return fmt.Errorf("the exec stream ended before the command did (%v)", broken)
	case status.Status == "Success":
		return io.EOF
	}
	return &ExitError{Message: status.Message, Stderr: string(p.stderr)}
}
