package endpoints

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"coup/cluster"
	"coup/internal/atomicfile"
	"coup/internal/namespace"
	"coup/internal/plaintext"
	"coup/internal/results/migrate"
	"coup/systems"
)

// A claim records that a process is about to create a namespace. It is a file in the user's cache directory, from
// before the namespace is created until after it is removed. Nothing on a server can make coup remove anything.
type claim struct {
	Schema  int      `json:"schema"` // 1
	Owner   string   `json:"owner"`  // a cluster.Owner
	Writers []string `json:"writers"`
}

func claimsDir() (string, error) {
	cache, err := os.UserCacheDir()
	return filepath.Join(cache, "coup", "endpoints"), err
}

func remember(namespace string, writers []string) error {
	dir, err := claimsDir()
	if err != nil {
		return err
	}
	self, err := cluster.Self()
	if err != nil {
		return err
	}
	own := claim{Schema: migrate.EndpointClaim.Version, Owner: self.String(), Writers: writers}
	text, _ := json.Marshal(own) // strings can always be encoded
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return atomicfile.Copy(filepath.Join(dir, namespace+".json"), 0o600, bytes.NewReader(text))
}

func forget(namespace string) {
	if dir, err := claimsDir(); err == nil {
		_ = os.Remove(filepath.Join(dir, namespace+".json")) // a stale claim only causes a warning
	}
}

func readClaim(path string) (c claim, err error) {
	text, err := plaintext.ReadConfig(path)
	if err != nil {
		return c, err
	}
	err = json.Unmarshal(text, migrate.EndpointClaim.Into(&c))
	return c, plaintext.RewordJSON(err)
}

// leftovers returns the namespaces that dead runs have claimed at one of the writers. force adds those of live runs.
func (s *System) leftovers(force bool) (names []string, err error) {
	dir, err := claimsDir()
	if err != nil {
		return nil, nil // nothing can have been recorded
	}
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, f := range files {
		name := strings.TrimSuffix(f.Name(), ".json")
		if !namespace.Valid(name) {
			continue // a temporary file
		}
		path := filepath.Join(dir, f.Name())
		c, err := readClaim(path)
		if err != nil {
			if !errors.Is(err, fs.ErrNotExist) { // its run has just ended
				s.warnf("%s cannot be read (%v). If a killed run has left %s here, add --leftover %[3]s", path, err, name)
			}
			continue
		}
		owner, err := cluster.ParseOwner(c.Owner)
		if (force || err == nil && !owner.Alive()) && slices.ContainsFunc(c.Writers, s.hasWriter) {
			names = append(names, name)
		}
	}
	return names, nil
}

// hasWriter reports whether a URL leads to the same database as one of the writers, with whatever login.
func (s *System) hasWriter(url string) bool {
	p, err := parseURL(url)
	return err == nil && slices.ContainsFunc(s.writers(), func(t *target) bool {
		return t.Host == p.Host && t.Port == p.Port && t.Path == p.Path
	})
}

// ownSystem returns the system for a command that starts no run.
func (e *Environment) ownSystem() (*System, error) {
	s, err := e.System(e.SystemFile)
	if err != nil {
		return nil, err
	}
	return s, s.Check(systems.Settings{Workload: s.DefaultWorkload()})
}

// Clean removes the namespaces that killed runs on this machine have left at the endpoints, or else e.Leftover, and
// describes them. With dryRun, it only describes them.
func (e *Environment) Clean(ctx context.Context, dryRun, force bool) (removed []string, err error) {
	s, err := e.ownSystem()
	if err != nil {
		return nil, err
	}
	if !s.canRemove() {
		return nil, errors.New("the client program does not declare clean-up")
	}
	names := []string{e.Leftover}
	if e.Leftover == "" {
		if names, err = s.leftovers(force); err != nil {
			return nil, err
		}
	}
	for _, name := range names {
		if !dryRun {
			if failed := s.removeNamespace(ctx, name, 0); errors.Is(failed, errAbsent) && e.Leftover == "" {
				s.warnf("%s was not removed: %v. To try elsewhere, add --leftover %[1]s", name, failed)
				forget(name)
				continue
			} else if failed != nil {
				err = errors.Join(err, fmt.Errorf("%s: %w", name, failed))
				continue
			}
		}
		removed = append(removed, name+" at "+e.Writers[0])
	}
	return removed, err
}

// CheckLeftover returns an error unless e.Leftover is empty or the name of a namespace.
func (e *Environment) CheckLeftover() (err error) {
	if e.Leftover != "" {
		e.Leftover, err = namespaceOf(e.Leftover)
	}
	return err
}
