// Package host defines the machine on which a node runs: its network, disk, clock and log.
//
// A node that takes those from a [Host] runs unchanged in two places. In production, and under couptest.Test, it runs
// as a process on [Real]. Under couptest.Simulate it runs on a simulated host, which can partition its network and cut
// its power. Write the node as a [Start] function, and call that from main:
//
//	if _, err := start(host.Real(name, dataDir, peers)); err != nil {
//		log.Fatal(err)
//	}
//	select {}
//
// Everything else, such as goroutines, timers and libraries, is used as usual. One conformance suite checks that both
// hosts behave alike, and docs/guides/simulate.md lists what cannot be simulated.
//
// This package imports only the standard library. Package raftlog stores a Raft log on a [Disk], and package pebblefs
// stores a Pebble database on one.
package host

import (
	"context"
	"io"
	"io/fs"
	"net"
	"time"
)

// A Start function starts a node and returns without waiting for other nodes. It is called again after each crash, and
// must then recover from the node's disk. Returning an error is like exiting with status 1.
//
// stop must end all goroutines of the node, and return when they have ended. If the node was killed, it has already
// lost its network and its disk when stop is called.
type Start func(Host) (stop func(), err error)

// A Host is the machine of one node. Its methods may be called concurrently.
type Host interface {
	// Name returns the host name or IP address at which other nodes reach this one, without a port.
	Name() string
	// Peers returns the names of the initial members of the cluster, including this node, in the same order on every
	// node. It is empty for a node that joins an existing cluster.
	Peers() []string
	// Listen is like [net.Listen]. A simulated host supports only the networks "tcp" and "tcp4".
	Listen(network, address string) (net.Listener, error)
	// Dial is like [net.Dialer.DialContext]. On a simulated host the connection is not a *net.TCPConn, but it has the
	// method CloseWrite.
	Dial(ctx context.Context, network, address string) (net.Conn, error)
	// Disk returns the node's data directory. A power loss may destroy whatever has not been synced.
	Disk() Disk
	// Folder returns the path of a real directory, for libraries that cannot use Disk. On a simulated host it is
	// separate from Disk, and its files survive a power loss whether or not they were synced.
	Folder() string
	// Now returns the wall clock time of the machine, which clock faults may skew or make jump. It has no monotonic
	// reading, so use package time to measure durations.
	Now() time.Time
	// Log returns the writer for the node's log output.
	Log() io.Writer
	// Fail logs the error and ends the node, as [log.Fatal] ends a program. It does not return. On a simulated host the
	// deferred functions of the calling goroutine still run.
	Fail(error)
}

// A Disk is a directory tree. Names are relative to its root, which is ".", and use slashes. Errors are those of
// package os, so they can be tested with [errors.Is].
type Disk interface {
	// OpenFile is like [os.OpenFile]. To make the entries of a directory durable, open it with os.O_RDONLY and call Sync.
	OpenFile(name string, flag int, perm fs.FileMode) (File, error)
	// Rename is like [os.Rename].
	Rename(from, to string) error
	// Remove is like [os.Remove].
	Remove(name string) error
	// MkdirAll is like [os.MkdirAll].
	MkdirAll(name string, perm fs.FileMode) error
	// ReadDir returns the names in a directory, sorted.
	ReadDir(name string) ([]string, error)
}

// A File is an open file or directory. Its methods behave like those of [os.File].
type File interface {
	io.Reader
	io.ReaderAt
	io.Writer
	io.WriterAt
	io.Seeker
	io.Closer
	// Truncate changes the size of the file.
	Truncate(size int64) error
	// Sync makes the content of a file, or the entries of a directory, durable.
	Sync() error
}
