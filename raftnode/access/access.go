// Package access determines each client's permissions, either on all keys and lists or on those with given prefixes. An
// access file identifies clients by certificate or by secret token. Changes to the file take effect within a second.
package access

import (
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pelletier/go-toml/v2"
)

// A Role is a level of permissions. Each role includes the ones before it.
type Role uint8

// The roles.
const (
	None   Role = iota // health checks only
	Member             // read the status, membership and metrics; granted to any verified certificate
	Read               // read keys and lists
	Write              // modify keys and lists
	Admin              // change the membership, take backups, and everything else
)

var names = []string{"none", "member", "read", "write", "admin"}

func (r Role) String() string { return names[r] }

// MarshalText returns the role's name.
func (r Role) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText parses a role that an access file can grant: read, write or admin.
func (r *Role) UnmarshalText(text []byte) error {
	for role := Read; role <= Admin; role++ {
		if role.String() == string(text) {
			*r = role
			return nil
		}
	}
	return fmt.Errorf("%q is not read, write or admin", text)
}

// minToken is the minimum length of a token, so that it cannot be guessed.
const minToken = 16

// lookEvery is the minimum interval between checks of the file, and so the maximum age of the permissions in use.
const lookEvery = time.Second

// A File holds the permissions from an access file, and reloads them when it changes. It is safe for concurrent use.
type File struct {
	name   string
	log    *slog.Logger
	opened time.Time
	next   atomic.Int64 // time of the next check, in nanoseconds since opened
	given  atomic.Pointer[given]

	mu sync.Mutex // held while the file is read
	of version
}

// given is the parsed content of an access file.
type given struct {
	names  map[string]Rights
	tokens map[[sha256.Size]byte]Rights // keyed by hash, so that lookup time reveals nothing about a token
}

type version struct {
	time  time.Time
	bytes int64
}

// Open reads an access file such as this:
//
//	[names]
//	ops = "admin"
//	[tokens]
//	"vWJ3dEoyLrqnuZCm" = "read"
//	"p0Zr2mWvQ8sLx4Tn" = {write = "shop/", read = ["prices/", "stock/"]}
func Open(name string, log *slog.Logger) (*File, error) {
	f := &File{name: name, log: log, opened: time.Now()}
	f.next.Store(int64(lookEvery))
	return f, f.read()
}

// read reads the file if it has changed.
func (f *File) read() error {
	info, err := os.Stat(f.name)
	if err != nil {
		f.of = version{}
		return err
	}
	now := version{info.ModTime(), info.Size()}
	if now == f.of {
		return nil
	}
	f.of = now
	content, err := os.Open(f.name)
	if err != nil {
		return err
	}
	defer content.Close()
	var file struct {
		Names  map[string]any `toml:"names"`
		Tokens map[string]any `toml:"tokens"`
	}
	if err := toml.NewDecoder(content).DisallowUnknownFields().Decode(&file); err != nil {
		return errors.New("invalid mapping of names or tokens to permissions: " + err.Error())
	}
	all := &given{make(map[string]Rights), make(map[[sha256.Size]byte]Rights)}
	for name, rights := range file.Names {
		if all.names[name], err = rightsOf(rights); err != nil {
			return fmt.Errorf("the name %q: %w", name, err)
		}
	}
	for token, rights := range file.Tokens {
		if len(token) < minToken {
			return fmt.Errorf("a token has fewer than %d characters", minToken)
		}
		if all.tokens[sha256.Sum256([]byte(token))], err = rightsOf(rights); err != nil {
			return fmt.Errorf("a token: %w", err)
		}
	}
	f.given.Store(all)
	return nil
}

// reloadIfChanged reloads the file if it has changed, at most once per lookEvery. If the file cannot be read, the
// previous permissions stay in effect.
func (f *File) reloadIfChanged() {
	now, next := int64(time.Since(f.opened)), f.next.Load()
	if now < next || !f.next.CompareAndSwap(next, now+int64(lookEvery)) {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	before := f.of
	if err := f.read(); err != nil && f.of != before {
		f.log.Error("could not reload the access file; keeping the previous roles", "file", f.name, "error", err)
	}
}

// Rights returns the combined permissions of a client's token and certificate. Either may be missing. The caller must
// have verified the certificate.
func (f *File) Rights(token string, certificate *x509.Certificate) Rights {
	f.reloadIfChanged()
	given := f.given.Load()
	var all Rights
	if token != "" {
		all = given.tokens[sha256.Sum256([]byte(token))]
	}
	if certificate != nil {
		all = all.and(Rights{Role: Member}).and(given.names[certificate.Subject.CommonName])
		for _, name := range certificate.DNSNames {
			all = all.and(given.names[name])
		}
	}
	return all
}
