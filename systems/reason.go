package systems

import (
	"context"
	"errors"
	"net"
)

// Unsent reports whether err is a failure to connect, which means that no request was sent.
func Unsent(err error) bool {
	var dial *net.OpError
	return errors.As(err, &dial) && dial.Op == "dial"
}

// Reason returns the text of a client's network error, prefixed with its type: "unreachable", "timeout" or
// "connection_lost". Reports group operations by that prefix.
func Reason(err error) string {
	var waited net.Error
	switch {
	case Unsent(err):
		return "unreachable: " + err.Error()
	case errors.Is(err, context.DeadlineExceeded) || errors.As(err, &waited) && waited.Timeout():
		return "timeout: " + err.Error()
	}
	return "connection_lost: " + err.Error()
}
