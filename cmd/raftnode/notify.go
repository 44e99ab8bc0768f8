package main

import (
	"net"
	"os"
)

// notify reports the node's state to the service manager, if NOTIFY_SOCKET is set (sd_notify). It ignores errors.
func notify(state string) {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return
	}
	if c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: socket, Net: "unixgram"}); err == nil {
		_, _ = c.Write([]byte(state))
		c.Close()
	}
}
