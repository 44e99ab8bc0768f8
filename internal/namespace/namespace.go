// Package namespace names the place of a run's data on a system that has other data too. The name begins all keys of
// the run, and is its schema in a SQL database.
package namespace

import (
	"crypto/rand"
	"fmt"
	"regexp"
	"strings"
)

// NewPrefix returns the key prefix of a new namespace. It is random, because other machines may test the same server.
func NewPrefix() string {
	random := make([]byte, 6)
	_, _ = rand.Read(random) // it never fails
	return fmt.Sprintf("coup_%x-", random)
}

var pattern = regexp.MustCompile(`^coup_[0-9a-f]{12}$`)

// Valid reports whether coup can have chosen a name. coup removes no other namespaces, and these need no quoting.
func Valid(name string) bool { return pattern.MatchString(name) }

// Of returns the namespace of a key prefix, or "" if it has none.
func Of(keyPrefix string) string {
	name, _, _ := strings.Cut(keyPrefix, "-")
	if !Valid(name) {
		return ""
	}
	return name
}
