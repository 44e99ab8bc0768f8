package memory

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/nettest"

	"coup/host"
)

// TestConformance runs the same tests against host.Real and against the simulated host. Running them on the real host
// proves that they expect the behavior of Linux.
func TestConformance(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the simulated host imitates Linux")
	}
	for kind, hosts := range map[string]func(t *testing.T) (a, b host.Host){
		"real": func(t *testing.T) (a, b host.Host) {
			return host.Real("127.0.0.1", t.TempDir(), nil), host.Real("127.0.0.1", t.TempDir(), nil)
		},
		"simulated": func(t *testing.T) (a, b host.Host) {
			c := startCluster(t, 2, nil)
			c.net.maxLatency = time.Microsecond // these tests run in real time
			return c.host("n1"), c.host("n2")
		},
	} {
		for name, test := range map[string]func(t *testing.T, a, b host.Host){
			"nettest": testConn, "addresses": testAddresses, "dial errors": testDialErrors, "half-close": testHalfClose,
			"full buffer": testFullBuffer, "concurrent close": testConcurrentClose, "reset": testReset,
			"write to a closed peer": testClosedPeer, "closed listener": testClosedListener, "time": testTime,
		} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				a, b := hosts(t)
				test(t, a, b)
			})
		}
	}
}

func listen(t *testing.T, h host.Host, name string) net.Listener {
	l, err := h.Listen("tcp", net.JoinHostPort(name, "0"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func connect(t *testing.T, from, to host.Host) (client, server net.Conn) {
	l := listen(t, to, to.Name())
	client, err := from.Dial(t.Context(), "tcp", l.Addr().String())
	require.NoError(t, err)
	server, err = l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = client.Close(), server.Close() })
	return client, server
}

// requireOpError checks the operation and the cause of an error of package net.
func requireOpError(t *testing.T, err error, op string, cause error) {
	t.Helper()
	var opError *net.OpError
	require.ErrorAs(t, err, &opError)
	require.Equal(t, op, opError.Op)
	require.ErrorIs(t, err, cause)
	require.Equal(t, cause == os.ErrDeadlineExceeded || cause == context.DeadlineExceeded, opError.Timeout())
}

func testConn(t *testing.T, a, b host.Host) {
	nettest.TestConn(t, func() (c1, c2 net.Conn, stop func(), err error) {
		c1, c2 = connect(t, a, b)
		return c1, c2, func() { _, _ = c1.Close(), c2.Close() }, nil
	})
}

func testAddresses(t *testing.T, a, b host.Host) {
	client, server := connect(t, a, b)
	require.Equal(t, client.LocalAddr().String(), server.RemoteAddr().String())
	require.Equal(t, client.RemoteAddr().String(), server.LocalAddr().String())
	require.Equal(t, b.Name(), client.RemoteAddr().(*net.TCPAddr).IP.String())

	first, second := listen(t, a, "127.0.0.1"), listen(t, a, "127.0.0.1")
	port := strconv.Itoa(first.Addr().(*net.TCPAddr).Port)
	require.NotEqual(t, "0", port)
	require.NotEqual(t, first.Addr().String(), second.Addr().String())
	for _, name := range []string{"127.0.0.1", "localhost", ""} {
		c, err := a.Dial(t.Context(), "tcp4", name+":"+port)
		require.NoError(t, err, name)
		require.Equal(t, first.Addr().String(), c.RemoteAddr().String())
		require.NoError(t, c.Close())
	}
	for _, name := range []string{"127.0.0.1", ""} {
		_, err := a.Listen("tcp", name+":"+port)
		requireOpError(t, err, "listen", syscall.EADDRINUSE)
	}
	for _, address := range []string{"127.0.0.1", "127.0.0.1:65536"} {
		_, err := a.Listen("tcp", address)
		require.ErrorAs(t, err, new(*net.AddrError))
	}
}

func testDialErrors(t *testing.T, a, b host.Host) {
	l := listen(t, b, b.Name())
	address := l.Addr().String()
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := a.Dial(canceled, "tcp", address)
	requireOpError(t, err, "dial", context.Canceled)
	expired, cancel := context.WithTimeout(t.Context(), -time.Second)
	defer cancel()
	_, err = a.Dial(expired, "tcp", address)
	requireOpError(t, err, "dial", context.DeadlineExceeded)
	require.EqualError(t, err, "dial tcp "+address+": i/o timeout")

	// The local port of an open connection is in use, so no other program can be listening on it.
	client, _ := connect(t, b, a)
	address = client.LocalAddr().String()
	_, err = a.Dial(t.Context(), "tcp", address)
	requireOpError(t, err, "dial", syscall.ECONNREFUSED)
	require.EqualError(t, err, "dial tcp "+address+": connect: connection refused")
}

func testHalfClose(t *testing.T, a, b host.Host) {
	client, server := connect(t, a, b)
	for _, ends := range [][2]net.Conn{{client, server}, {server, client}} {
		_, err := io.WriteString(ends[0], "text")
		require.NoError(t, err)
		require.NoError(t, ends[0].(interface{ CloseWrite() error }).CloseWrite())
		_, err = io.WriteString(ends[0], "more")
		requireOpError(t, err, "write", syscall.EPIPE)
		text, err := io.ReadAll(ends[1])
		require.NoError(t, err)
		require.Equal(t, "text", string(text))
	}
}

func testFullBuffer(t *testing.T, a, b host.Host) {
	client, server := connect(t, a, b)
	require.NoError(t, client.SetWriteDeadline(time.Now().Add(200*time.Millisecond)))
	data := make([]byte, 64<<20)
	written, err := client.Write(data)
	requireOpError(t, err, "write", os.ErrDeadlineExceeded)
	require.Less(t, written, len(data))

	require.NoError(t, client.SetWriteDeadline(time.Time{}))
	go func() {
		_, _ = client.Write(data[:8<<20])
		_ = client.Close()
	}()
	read, err := io.Copy(io.Discard, server)
	require.NoError(t, err)
	require.EqualValues(t, written+8<<20, read)
}

func testConcurrentClose(t *testing.T, a, b host.Host) {
	client, _ := connect(t, a, b)
	errs, data := make(chan error), make([]byte, 64<<20)
	for range 3 {
		for _, call := range []func([]byte) (int, error){client.Read, client.Write} {
			go func() {
				_, err := call(data)
				errs <- err
			}()
		}
	}
	time.Sleep(20 * time.Millisecond) // usually lets them block; the outcome is the same if they have not
	var closers sync.WaitGroup
	var succeeded atomic.Int32
	for range 4 {
		closers.Go(func() {
			if client.Close() == nil {
				succeeded.Add(1)
			}
		})
	}
	closers.Wait()
	require.EqualValues(t, 1, succeeded.Load())
	for range 6 {
		require.ErrorIs(t, <-errs, net.ErrClosed)
	}
	requireOpError(t, client.Close(), "close", net.ErrClosed)
	requireOpError(t, client.SetDeadline(time.Now()), "set", net.ErrClosed)
}

// testReset closes a connection with unread data.
func testReset(t *testing.T, a, b host.Host) {
	client, server := connect(t, a, b)
	_, err := io.WriteString(client, "text")
	require.NoError(t, err)
	_, err = server.Read(make([]byte, 1))
	require.NoError(t, errors.Join(err, server.Close()))
	_, err = client.Read(make([]byte, 1))
	requireOpError(t, err, "read", syscall.ECONNRESET)
	_, err = client.Read(make([]byte, 1))
	require.Equal(t, io.EOF, err)
	_, err = io.WriteString(client, "text")
	requireOpError(t, err, "write", syscall.EPIPE)
}

func testClosedPeer(t *testing.T, a, b host.Host) {
	client, server := connect(t, a, b)
	require.NoError(t, server.Close())
	_, err := client.Read(make([]byte, 1))
	require.Equal(t, io.EOF, err)
	_, err = io.WriteString(client, "text")
	require.NoError(t, err, "the first write only provokes the reset")
	for err == nil {
		_, err = io.WriteString(client, "text")
	}
	requireOpError(t, err, "write", syscall.EPIPE)
}

func testClosedListener(t *testing.T, a, b host.Host) {
	l := listen(t, b, b.Name())
	client, err := a.Dial(t.Context(), "tcp", l.Addr().String())
	require.NoError(t, err)
	defer client.Close()
	require.NoError(t, l.Close())
	_, err = client.Read(make([]byte, 1))
	requireOpError(t, err, "read", syscall.ECONNRESET)
	_, err = l.Accept()
	requireOpError(t, err, "accept", net.ErrClosed)
	requireOpError(t, l.Close(), "close", net.ErrClosed)
}

func testTime(t *testing.T, a, _ host.Host) {
	now := a.Now()
	require.WithinDuration(t, time.Now(), now, time.Hour)
	require.NotContains(t, now.String(), "m=", "a clock that can jump has no monotonic reading")
}

// TestRandomFileOperations compares every result of the simulated disk with that of a real directory. Set
// COUP_SEQUENCES for a longer run.
func TestRandomFileOperations(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the simulated host imitates Linux")
	}
	sequences, err := strconv.ParseUint(os.Getenv("COUP_SEQUENCES"), 10, 64)
	if err != nil {
		sequences = 100
	}
	for seed := range sequences {
		dir := t.TempDir()
		want := randomFileOperations(host.Real("", dir, nil).Disk(), seed)
		require.NoError(t, os.RemoveAll(dir))
		require.Equal(t, want, randomFileOperations(NewDisk(), seed), "seed %d", seed)
	}
}

// describe returns an error without its paths, which differ between the hosts.
func describe(err error) string {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return fmt.Sprint(e.Op, ": ", e.Err)
	}
	if e, ok := errors.AsType[*os.LinkError](err); ok {
		return fmt.Sprint("link error ", e.Op, ": ", e.Err)
	}
	return fmt.Sprint(err)
}

// randomFileOperations returns a line for each call and its result. Files stay open while they are renamed or removed.
func randomFileOperations(d host.Disk, seed uint64) (trace []string) {
	source := rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8), byte(seed >> 16)})
	random := rand.New(source)
	names := []string{"a", "b", "c", "a", "b", "a/a", "a/b", "b/a", "a/a/a", "/c", "b/", "a/../b"}
	note := func(err error, call ...any) { trace = append(trace, fmt.Sprintln(call, describe(err))) }
	type handle struct {
		host.File
		dir bool
	}
	var open []handle
	defer func() {
		for _, f := range open {
			_ = f.Close()
		}
	}()
	for range 200 {
		name, other := names[random.IntN(len(names))], names[random.IntN(len(names))]
		switch choice := random.IntN(16); {
		case choice < 2:
			note(d.Rename(name, other), "rename", name, other)
		case choice == 2:
			note(d.Remove(name), "remove", name)
		case choice == 3:
			note(d.MkdirAll(name, 0o755), "mkdir", name)
		case choice == 4:
			for _, name := range []string{".", name} {
				entries, err := d.ReadDir(name)
				note(err, "readdir", name, entries)
			}
		case choice < 8 || len(open) == 0:
			flag := []int{os.O_RDONLY, os.O_WRONLY, os.O_RDWR, os.O_RDWR}[random.IntN(4)]
			for _, more := range []int{os.O_CREATE, os.O_CREATE, os.O_CREATE, os.O_EXCL, os.O_TRUNC, os.O_APPEND} {
				if random.IntN(4) == 0 {
					flag |= more
				}
			}
			f, err := d.OpenFile(name, flag, 0o644)
			if note(err, "open", name, flag); err == nil {
				_, notDir := d.ReadDir(name)
				open = append(open, handle{f, notDir == nil})
			}
		default:
			index := max(0, len(open)-1-random.IntN(4))
			f, data, offset := open[index], make([]byte, max(0, random.IntN(9000)-500)), random.Int64N(9000)-300
			_, _ = source.Read(data)
			var n int
			var position int64
			var err error
			call := []string{"write", "writeat", "read", "readat", "truncate", "seek", "close"}[random.IntN(7)]
			switch whence := random.IntN(3); call {
			case "write":
				n, err = f.Write(data)
			case "writeat":
				n, err = f.WriteAt(data, offset)
			case "read":
				n, err = f.Read(data)
			case "readat":
				n, err = f.ReadAt(data, offset)
			case "truncate":
				err = f.Truncate(offset)
			case "seek":
				if !f.dir { // positions in a directory depend on the file system
					position, err = f.Seek(offset-1000, whence)
				}
			case "close":
				if whence == 0 {
					err = f.Close()
				}
			}
			note(err, call, index, len(data), offset, n, position, crc32.ChecksumIEEE(data[:n]))
		}
	}
	return trace
}
