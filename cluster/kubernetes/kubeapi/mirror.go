package kubeapi

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/internal/process"
)

type object interface{ metadata() Metadata }

type list[T any] struct {
	Metadata Metadata
	Items    []T
}

// List returns the objects of a collection.
func List[T object](ctx context.Context, c *Client, path string) ([]T, error) {
	var l list[T]
	err := c.Get(ctx, path, &l)
	return l.Items, err
}

// A Mirror is a copy of a collection that a watch keeps up to date.
type Mirror[T object] struct {
	client  *Client
	path    string
	changed func(T)

	mu         sync.Mutex
	objects    map[string]T // by UID
	staleSince time.Time    // when the latest watch ended; zero once a list has caught up
	failure    error        // of the latest list
}

const (
	// watchTime is how long the server keeps a watch open. A watch that lasts much longer has a dead connection.
	watchTime = time.Minute
	// relistDelay keeps a watch that fails at once from flooding the server.
	relistDelay = 250 * time.Millisecond
)

// Watch lists a collection, and then follows its changes until life ends. changed, unless it is nil, is called with
// each object that is added or modified after the first list.
func Watch[T object](ctx, life context.Context, c *Client, path string, changed func(T)) (*Mirror[T], error) {
	m := &Mirror[T]{client: c, path: path}
	version, err := m.list(ctx)
	if err != nil {
		return nil, err
	}
	m.changed = changed
	go m.follow(life, version)
	return m, nil
}

// follow keeps the mirror up to date. However a watch ends, by its timeout, an expired version or a broken connection,
// a new list catches up.
func (m *Mirror[T]) follow(life context.Context, version string) {
	var err error
	for delay := relistDelay; ; {
		if err == nil && m.watch(life, version) {
			delay = relistDelay
		} else {
			delay = min(2*delay, maxBackoff)
		}
		m.mu.Lock()
		m.staleSince, m.failure = cmp.Or(m.staleSince, time.Now()), err
		m.mu.Unlock()
		if process.Sleep(life, delay) != nil {
			return
		}
		ctx, cancel := context.WithTimeout(life, attemptTimeout) // so that Stale soon has an error to report
		version, err = m.list(ctx)
		cancel()
	}
}

// Stale returns for how long the mirror may have missed changes, and the latest error that kept it from catching up.
// It is briefly stale between any two watches.
func (m *Mirror[T]) Stale() (time.Duration, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.staleSince.IsZero() {
		return 0, nil
	}
	return time.Since(m.staleSince), m.failure
}

func (m *Mirror[T]) list(ctx context.Context) (version string, err error) {
	var l list[T]
	if err := m.client.Get(ctx, m.path, &l); err != nil {
		return "", err
	}
	objects := map[string]T{}
	for _, o := range l.Items {
		objects[o.metadata().UID] = o
	}
	m.mu.Lock()
	before := m.objects
	m.objects, m.staleSince = objects, time.Time{}
	m.mu.Unlock()
	for _, o := range l.Items {
		if now := o.metadata(); m.changed != nil && before[now.UID].metadata().ResourceVersion != now.ResourceVersion {
			m.changed(o)
		}
	}
	return l.Metadata.ResourceVersion, nil
}

// watch applies changes until the watch ends. It reports whether the server accepted the watch.
func (m *Mirror[T]) watch(ctx context.Context, version string) bool {
	ctx, cancel := context.WithTimeout(ctx, watchTime+attemptTimeout)
	defer cancel()
	separator := "?"
	if strings.Contains(m.path, "?") {
		separator = "&"
	}
	stream, err := m.client.Stream(ctx, m.path+separator+"watch=true&timeoutSeconds=60&resourceVersion="+
		url.QueryEscape(version))
	if err != nil {
		return false
	}
	defer stream.Close()
	for changes := json.NewDecoder(stream); ; {
		var change struct {
			Type   string
			Object T
		}
		if changes.Decode(&change) != nil || change.Type == "ERROR" {
			return true
		}
		uid, deleted := change.Object.metadata().UID, change.Type == "DELETED"
		m.mu.Lock()
		if m.objects[uid] = change.Object; deleted {
			delete(m.objects, uid)
		}
		m.mu.Unlock()
		if m.changed != nil && !deleted {
			m.changed(change.Object)
		}
	}
}

// Get returns the object with a UID, if it exists.
func (m *Mirror[T]) Get(uid string) (o T, exists bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	o, exists = m.objects[uid]
	return o, exists
}

// All returns the objects, sorted by name.
func (m *Mirror[T]) All() []T {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.SortedFunc(maps.Values(m.objects),
		func(a, b T) int { return strings.Compare(a.metadata().Name, b.metadata().Name) })
}
