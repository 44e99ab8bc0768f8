package docker

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/client"

	"coup/cluster/relay"
	"coup/docker/agent"
)

// A tunnel reaches a helper's ports through the Docker API. It is for daemons that do not publish ports on this
// machine's 127.0.0.1: a remote daemon, one in a sibling container, or the host's daemon when coup itself runs in a
// container.
type tunnel struct {
	life      context.Context // the tunnel closes when it is done
	engine    *client.Client
	container string

	mu    sync.Mutex
	relay *relay.Tunnel // nil before the first connection
}

// listen returns a local URL that is forwarded to a port of the helper.
func (t *tunnel) listen(port uint16) (string, error) {
	near, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	context.AfterFunc(t.life, func() { _ = near.Close() })
	go relay.Forward(near, port, t.open)
	return "http://" + near.Addr().String(), nil
}

// open returns the running relay, or starts a new one.
func (t *tunnel) open() (*relay.Tunnel, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.relay != nil && !t.relay.IsClosed() {
		return t.relay, nil
	}
	made, err := t.engine.ExecCreate(t.life, t.container, client.ExecCreateOptions{
		AttachStdin: true, AttachStdout: true, Cmd: slices.Concat(agentCommand, []string{agent.Relay}),
	})
	if err != nil {
		return nil, err
	}
	attached, err := t.engine.ExecAttach(t.life, made.ID, client.ExecAttachOptions{})
	if err != nil {
		return nil, err
	}
	far, err := relay.NewTunnel(newStreams(attached.HijackedResponse))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(t.life, func() { _ = far.Close() })
	t.relay = far
	return far, nil
}

// streams are the standard streams of a process in a container. Reading strips the header that the daemon puts before
// each chunk of output.
type streams struct {
	io.Reader
	attached client.HijackedResponse
}

func newStreams(attached client.HijackedResponse) streams {
	out, in := io.Pipe()
	go func() {
		_, err := stdcopy.StdCopy(in, io.Discard, attached.Reader)
		_ = in.CloseWithError(errors.Join(err, io.EOF))
	}()
	return streams{out, attached}
}

func (s streams) Write(b []byte) (int, error) { return s.attached.Conn.Write(b) }

func (s streams) Close() error {
	s.attached.Close()
	return nil
}
