package helper

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"coup/cluster"
	"coup/internal/process"
)

// actionTimeout bounds a guard's action.
const actionTimeout = 10 * time.Second

type guardReply struct {
	State cluster.ProcessState
	Error string
}

// guard registers with the server at socket, and applies its actions to a container. When the server is gone, for
// whatever reason, the guard ends the container's pause.
//
// It hands the server the open stat file of the container's first process. The server can then see that process die,
// although the guard dies with it, and although the server is in another PID namespace.
func guard(ctx context.Context, socket string, c container) error {
	first, err := c.first()
	if err != nil {
		return err
	}
	stat, err := os.Open(fmt.Sprintf("/proc/%d/stat", first))
	if err != nil {
		return err
	}
	defer stat.Close()
	conn, err := dialServer(ctx, socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, _, err := conn.WriteMsgUnix([]byte(c.id), syscall.UnixRights(int(stat.Fd())), nil); err != nil {
		return err
	}
	last := Inspect // the latest action that changed something
	for actions := json.NewDecoder(conn); ; {
		var a Action
		if actions.Decode(&a) != nil {
			break
		}
		if a != Inspect {
			last = a
		}
		var reply guardReply
		if err := c.apply(a); err != nil {
			reply.Error = err.Error()
		}
		reply.State = c.state()
		_ = json.NewEncoder(conn).Encode(reply) // the next read fails, too
	}
	switch last {
	case Doom:
		return c.apply(Kill)
	case Pause:
		return c.apply(Resume)
	}
	return nil
}

// dialServer connects to the server, whose container may start later than the guard's.
func dialServer(ctx context.Context, socket string) (*net.UnixConn, error) {
	ctx, cancel := context.WithTimeout(ctx, Lease)
	defer cancel()
	for {
		conn, err := net.DialUnix("unixpacket", nil, &net.UnixAddr{Name: socket})
		if err == nil || process.Sleep(ctx, 50*time.Millisecond) != nil {
			return conn, err
		}
	}
}

// A remoteGuard is the server's end of the connection to a guard.
type remoteGuard struct {
	id   string
	stat *os.File // of the container's first process

	mu   sync.Mutex // held during an action
	conn *net.UnixConn
}

func receiveGuard(conn *net.UnixConn) (*remoteGuard, error) {
	id, control := make([]byte, 256), make([]byte, syscall.CmsgSpace(4))
	n, controlSize, _, _, err := conn.ReadMsgUnix(id, control)
	if err != nil {
		return nil, err
	}
	messages, err := syscall.ParseSocketControlMessage(control[:controlSize])
	if err != nil || len(messages) != 1 {
		return nil, errors.Join(errors.New("it sent no file"), err)
	}
	files, err := syscall.ParseUnixRights(&messages[0])
	if err != nil || len(files) == 0 {
		return nil, errors.Join(errors.New("it sent no file"), err)
	}
	return &remoteGuard{id: string(id[:n]), stat: os.NewFile(uintptr(files[0]), "stat"), conn: conn}, nil
}

// alive reports whether the container's first process exists.
func (g *remoteGuard) alive() bool {
	text := make([]byte, 1024)
	n, _ := g.stat.ReadAt(text, 0) // it fails once the process has been reaped
	return parseStat(text[:n]).alive()
}

func (g *remoteGuard) apply(a Action) (cluster.ProcessState, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	dead := cluster.ProcessState{State: "dead"}
	if !g.alive() {
		return dead, nil
	}
	var reply guardReply
	_ = g.conn.SetDeadline(time.Now().Add(actionTimeout))
	err := json.NewEncoder(g.conn).Encode(a)
	if err == nil {
		err = json.NewDecoder(g.conn).Decode(&reply)
	}
	switch {
	case reply.Error != "":
		return reply.State, errors.New(reply.Error)
	case err == nil && a != Kill && reply.State.State != "dead":
		return reply.State, nil
	}
	// The guard does not survive its container, so only the stat file tells a death from a failure of the guard.
	if await(func() bool { return !g.alive() }) {
		return dead, nil
	}
	if err != nil {
		g.dismiss() // a late reply would be mistaken for the reply to the next action
		return reply.State, fmt.Errorf("the guard of the container %.12s is gone: %w", g.id, err)
	}
	return reply.State, fmt.Errorf("the first process of the container %.12s has not exited", g.id)
}

// dismiss makes the guard end its fault and exit.
func (g *remoteGuard) dismiss() { _ = g.conn.Close() }
