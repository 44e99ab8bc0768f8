package endpoints

import (
	"context"
	"errors"
	"fmt"
	"time"

	"coup/internal/format"
	"coup/nemesis"
	"coup/systems"
)

const (
	removeTimeout = 20 * time.Second // for finding a primary that removes a namespace
	retryPause    = 250 * time.Millisecond
)

// replicationTimeout is how long a new namespace may take to reach all endpoints. Tests shorten it.
var replicationTimeout = 30 * time.Second

// canRemove reports whether coup or the client program can remove a namespace. It is known only after Check.
func (s *System) canRemove() bool { return s.protocol != nil || s.CleansUp() }

// createNamespace creates a namespace at the primary, and waits until every endpoint has it. That shows that they all
// belong to one system. created means that it may exist, also after an error.
func (s *System) createNamespace(ctx context.Context, name string) (created bool, err error) {
	s.useNamespace(name)
	var primary *target
	if s.protocol != nil {
		if primary, err = s.findPrimary(ctx, name); err != nil {
			return false, err
		}
		if err := s.inspect(ctx, name); err != nil {
			return false, err
		}
	}
	if s.canRemove() {
		if err := remember(name, s.Traits().Endpoints().Writers); err != nil {
			s.warnf("if this run is killed, remove its data with `coup clean --leftover %s`, because %v", name, err)
		}
	}
	if s.protocol == nil { // the prefix of the keys is all that there is
		return true, nil
	}
	creating, cancel := context.WithTimeout(ctx, replicationTimeout)
	defer cancel()
	if err := s.protocol.with(creating, primary, name, func(c session) error { return c.create(creating) }); err != nil {
		if systems.Harmless(err) {
			forget(name)
		}
		return !systems.Harmless(err), fmt.Errorf("%s: create %s: %w", primary.URL, name, err)
	}
	for _, t := range s.targets {
		if err := s.awaitNamespace(ctx, t, name); err != nil {
			return true, fmt.Errorf("%s: %w", t.URL, err)
		}
	}
	return true, nil
}

// statusOf asks a target for its status, in a session of its own.
func (s *System) statusOf(ctx context.Context, t *target, namespace string) (st status, err error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	err = s.protocol.with(ctx, t, namespace, func(c session) (err error) {
		st, err = c.status(ctx)
		return err
	})
	return st, err
}

// findPrimary returns the first writer that is a primary. Every endpoint must respond.
func (s *System) findPrimary(ctx context.Context, namespace string) (primary *target, err error) {
	for _, t := range s.targets {
		st, err := s.statusOf(ctx, t, namespace)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", t.URL, err)
		}
		if st.primary && !t.Reader && primary == nil {
			primary = t
		}
	}
	if primary == nil {
		return nil, errors.New("every server in --endpoints is a read-only replica: add the primary")
	}
	return primary, nil
}

func (s *System) awaitNamespace(ctx context.Context, t *target, name string) error {
	ctx, cancel := context.WithTimeout(ctx, replicationTimeout)
	defer cancel()
	return nemesis.Eventually(ctx, retryPause, func() error {
		return s.protocol.with(ctx, t, name, func(c session) error {
			has, err := c.exists(ctx)
			if err == nil && !has {
				return fmt.Errorf("%s has not arrived within %s, so the server is far behind the primary, or belongs to "+
					"another system", name, format.Short(replicationTimeout))
			}
			return err
		})
	})
}

// removeOwnNamespace removes the namespace that this process has created. Its error names what remains.
func (s *System) removeOwnNamespace(ctx context.Context, name string) error {
	if err := s.removeNamespace(ctx, name, removeTimeout); err != nil {
		return fmt.Errorf("%s could not be removed: %w. Run `coup clean` with the same --endpoints later", name, err)
	}
	return nil
}

// removeNamespace removes a namespace through every writer that is a primary. It tries for at most patience, until one
// has succeeded. It returns errAbsent if none has the namespace.
func (s *System) removeNamespace(ctx context.Context, name string, patience time.Duration) error {
	s.useNamespace(name)
	trying, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	removed := false
	if err := nemesis.Eventually(trying, retryPause, func() (failure error) {
		absent := false
		for _, t := range s.writers() {
			switch err := s.removeAt(ctx, t, name); {
			case err == nil:
				removed = true
			case errors.Is(err, errAbsent):
				absent = true
			default:
				failure = fmt.Errorf("%s: %w", t.URL, err)
			}
		}
		if removed || absent {
			return nil
		}
		return failure
	}); err != nil {
		return s.secrets.Error(err)
	} else if !removed {
		return errAbsent
	}
	forget(name)
	return nil
}

func (s *System) removeAt(ctx context.Context, t *target, name string) error {
	if t.address() == "" {
		if err := t.refresh(ctx); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, removeTimeout)
	defer cancel()
	if s.protocol == nil {
		return s.CleanUp(ctx, t.asNode(), s.nodes(), name+"-")
	}
	return s.protocol.with(ctx, t, name, func(c session) error {
		if st, err := c.status(ctx); err != nil {
			return err
		} else if !st.primary {
			return errReplica
		}
		return c.remove(ctx)
	})
}
