package server

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// maxRequestID is the maximum length of a client-supplied request ID, in bytes.
const maxRequestID = 64

// requestID returns the ID that the client chose, or a random one if that is empty or unsafe to log.
func requestID(chosen string) string {
	unfit := func(c rune) bool { return c <= ' ' || c > '~' }
	if chosen == "" || len(chosen) > maxRequestID || strings.ContainsFunc(chosen, unfit) {
		return fmt.Sprintf("%016x", rand.Uint64())
	}
	return chosen
}
