package host

import (
	"context"
	"io"
	"io/fs"
	"log"
	"net"
	"os"
	"path/filepath"
	"time"
)

// Real returns the machine on which this program runs. Other nodes reach it at name, and folder is its data directory,
// which must exist. peers is what [Host.Peers] returns.
func Real(name, directory string, peers []string) Host { return machine{name, directory, peers} }

type machine struct {
	name, directory string
	peers           []string
}

func (m machine) Name() string    { return m.name }
func (m machine) Peers() []string { return m.peers }
func (m machine) Disk() Disk      { return files(m.directory) }
func (m machine) Folder() string  { return m.directory }
func (machine) Now() time.Time    { return time.Now().Round(0) }
func (machine) Log() io.Writer    { return os.Stderr }
func (machine) Fail(err error)    { log.Fatal(err) }

func (machine) Listen(network, address string) (net.Listener, error) {
	return net.Listen(network, address)
}

func (machine) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, address)
}

// files is the Disk of a real directory.
type files string

func (f files) at(name string) string { return filepath.Join(string(f), filepath.FromSlash(name)) }

func (f files) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	file, err := os.OpenFile(f.at(name), flag, perm)
	if err != nil {
		return nil, err // not a File that holds a nil *os.File
	}
	return file, nil
}

func (f files) Rename(from, to string) error { return os.Rename(f.at(from), f.at(to)) }
func (f files) Remove(name string) error     { return os.Remove(f.at(name)) }

func (f files) MkdirAll(name string, perm fs.FileMode) error { return os.MkdirAll(f.at(name), perm) }

func (f files) ReadDir(name string) (names []string, err error) {
	entries, err := os.ReadDir(f.at(name))
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}
