package endpoints

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"coup/checker/record"
	"coup/cluster"
)

const (
	// resolveInterval is the time between two lookups of a host. It is shorter than any TTL, so a resolver's cache is
	// all that delays a change.
	resolveInterval = 500 * time.Millisecond
	resolveTimeout  = 5 * time.Second
	probeTimeout    = time.Second // for finding out which of several addresses accepts connections
)

// A target is an endpoint and the address that its host currently stands for. It is safe for concurrent use.
type target struct {
	endpoint
	budget  budget
	node    string
	resolve func(ctx context.Context, host string) ([]string, error)

	locksAccounts atomic.Bool           // see survey
	wrongPassword atomic.Pointer[error] // see logIn

	mu      sync.Mutex
	current string   // IP:PORT; empty until the first lookup has succeeded
	all     []string // the result of the latest lookup, in the same form
	silent  bool     // the latest status request has failed
	primary bool     // it has shown a primary
	lockout lockout
	// reported is what the latest primary here called itself, and known what it was called before any restarts.
	reported, known string
	seen            time.Time // when that primary last responded
}

// identify returns the name of a primary that has just reported its status. A server that started after its predecessor
// was last seen cannot have been its replica, so it is no failover, and keeps the predecessor's name.
func (t *target) identify(st status, now time.Time) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	restarted := st.uptime != nil && !t.seen.IsZero() && *st.uptime <= now.Sub(t.seen)+time.Second
	if st.server != t.reported && !restarted {
		t.known = st.server
	}
	if st.server != t.reported {
		t.budget.dropAbandoned()
	}
	t.reported, t.seen = st.server, now
	return t.known
}

// address returns the address to connect to.
func (t *target) address() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.current
}

// addresses returns every address that stands for the endpoint, including its name.
func (t *target) addresses() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return append([]string{t.name()}, t.all...)
}

// name returns the host and port of the URL.
func (t *target) name() string { return net.JoinHostPort(t.Host, strconv.Itoa(t.Port)) }

// asNode returns the target as a node. Its URL has the current address, so a client that keeps a connection for each
// URL follows a change of DNS without knowing about it.
func (t *target) asNode() cluster.Node {
	n := cluster.Node{ID: t.node, Address: t.Host, Name: t.name()}
	if address := t.address(); address != "" {
		n.ClientURL = "http://" + address
	}
	return n
}

// observed records the result of a status request to the current address.
func (t *target) observed(o record.Observation) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.silent, t.primary = o.Error != "", o.Role == "leader" && !t.Reader
}

// refresh looks the host up. It keeps the current address for as long as that is among the results and responds, and
// also if the lookup fails.
func (t *target) refresh(ctx context.Context) error {
	ips := []string{cmp.Or(t.settings["hostaddr"], t.Host)}
	if net.ParseIP(ips[0]) == nil {
		ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
		defer cancel()
		var err error
		if ips, err = t.resolve(ctx, t.Host); err != nil {
			return err
		} else if len(ips) == 0 {
			return fmt.Errorf("%s has no address", t.Host)
		}
	}
	var all []string
	for _, ip := range ips {
		all = append(all, net.JoinHostPort(ip, strconv.Itoa(t.Port)))
	}
	t.mu.Lock()
	next, silent := t.current, t.silent
	t.mu.Unlock()
	if listed := slices.Contains(all, next); !listed || silent {
		if listed { // it has precedence, because one timeout does not mean that it is gone
			all = append([]string{next}, slices.DeleteFunc(all, func(a string) bool { return a == next })...)
		}
		next = firstOpen(ctx, all)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if next != t.current {
		t.budget.dropAbandoned()
	}
	t.current, t.all = next, all
	return nil
}

// firstOpen returns the first address that accepts a connection, or else the first.
func firstOpen(ctx context.Context, addresses []string) string {
	if len(addresses) == 1 {
		return addresses[0]
	}
	for _, address := range addresses {
		if c, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(ctx, "tcp", address); err == nil {
			_ = c.Close()
			return address
		}
	}
	return addresses[0]
}

// follow refreshes the target until ctx ends.
func (t *target) follow(ctx context.Context) {
	for tick := time.Tick(resolveInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			_ = t.refresh(ctx) // clients show whether the old address still works
		}
	}
}

var errSealed = errors.New("coup opens no second connection for a session")

// A line is the only way in which a driver can reach the network. It leads to one address, whichever the driver asks
// for.
type line struct {
	address string
	budget  *budget // nil for one of ownConnections

	mu     sync.Mutex
	sealed bool
}

func (l *line) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	l.mu.Lock()
	sealed := l.sealed
	l.mu.Unlock()
	if sealed {
		return nil, errSealed
	}
	if l.budget != nil {
		return l.budget.dial(ctx, l.address)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", l.address)
}

// seal refuses further connections. A driver would use them to retry a request, or to cancel one after a timeout. In
// PostgreSQL, canceling a commit makes it visible before a synchronous standby has it.
func (l *line) seal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sealed = true
}
