package host_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"

	"coup/host"
)

// A node is a Start function. This one greets every client. Here it runs on the real machine, and couptest.Simulate
// would run the same function on a simulated one.
func Example() {
	var address string
	var start host.Start = func(h host.Host) (stop func(), err error) {
		listener, err := h.Listen("tcp", net.JoinHostPort(h.Name(), "0"))
		if err != nil {
			return nil, err
		}
		address = listener.Addr().String()
		done := make(chan struct{})
		go func() {
			defer close(done)
			for {
				conn, err := listener.Accept()
				if err != nil {
					return
				}
				fmt.Fprintln(conn, "hello from", h.Name())
				conn.Close()
			}
		}()
		return func() { listener.Close(); <-done }, nil
	}

	h := host.Real("127.0.0.1", ".", nil)
	stop, err := start(h)
	if err != nil {
		log.Fatal(err)
	}
	defer stop()
	conn, err := h.Dial(context.Background(), "tcp", address)
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()
	io.Copy(os.Stdout, conn)
	// Output: hello from 127.0.0.1
}

// To replace a file so that it survives a power loss, sync the new file, rename it, and sync the directory.
func ExampleDisk() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	disk := host.Real("127.0.0.1", dir, nil).Disk()

	file, err := disk.OpenFile("state.new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		log.Fatal(err)
	}
	_, err = io.WriteString(file, "term=7\n")
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		log.Fatal(err)
	}
	if err := disk.Rename("state.new", "state"); err != nil {
		log.Fatal(err)
	}
	root, err := disk.OpenFile(".", os.O_RDONLY, 0)
	if err != nil {
		log.Fatal(err)
	}
	if err := errors.Join(root.Sync(), root.Close()); err != nil {
		log.Fatal(err)
	}

	fmt.Println(disk.ReadDir("."))
	// Output: [state] <nil>
}
