package process

import (
	"net"
	"os"
	"sync"
)

// notifySocket returns NOTIFY_SOCKET and removes it from the environment, so that nodes started by this process cannot
// send notifications on its behalf.
var notifySocket = sync.OnceValue(func() string {
	socket := os.Getenv("NOTIFY_SOCKET")
	_ = os.Unsetenv("NOTIFY_SOCKET")
	return socket
})

// Notify sends a state to the service manager, like sd_notify. It does nothing without a service manager, and ignores
// errors. Call it before starting any child process that must not inherit the notification socket.
func Notify(state string) {
	if notifySocket() == "" {
		return
	}
	if c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: notifySocket(), Net: "unixgram"}); err == nil {
		_, _ = c.Write([]byte(state))
		c.Close()
	}
}
