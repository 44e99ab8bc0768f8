package endpoints

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"coup/history"
	"coup/internal/namespace"
	"coup/systems/sqlclient"
	"coup/workload"
)

// A protocol is one for which coup has a client.
type protocol struct {
	name             string
	workloads        []string // the first is the default
	passwordVariable string   // that of the product's own client
	negotiatesTLS    bool
	vocabulary       vocabulary
	// open connects to a server through a line. The session works in the given namespace, which need not exist.
	open func(ctx context.Context, p endpoint, l *line, namespace string) (session, error)
	// link does the same for the workload sql. It is nil if the protocol is not SQL.
	link func(ctx context.Context, p endpoint, l *line) (sqlclient.Link, error)
}

// protocols holds the known protocols by scheme.
var protocols = map[string]*protocol{
	"postgresql": postgreSQL, "postgres": postgreSQL, "mysql": mySQL, "mariadb": mySQL, "redis": redisProtocol,
	"rediss": redisProtocol,
}

// A session is one connection to a server. It never retries, and must be closed after any error other than
// errConflict and systems.ErrMismatch.
type session interface {
	status(ctx context.Context) (status, error)
	// survey reads the settings through which a run could affect other users.
	survey(ctx context.Context) survey
	// create creates the namespace. It fails if that exists.
	create(ctx context.Context) error
	// exists reports whether the server has the namespace, as create left it.
	exists(ctx context.Context) (bool, error)
	// remove removes the namespace. If the server has no part of it, it changes nothing and returns errAbsent.
	remove(ctx context.Context) error
	// do executes an operation of a workload. Unless the endpoint is a reader, only a primary may respond.
	do(ctx context.Context, l load, op workload.Op) (history.Value, error)
	close()
}

// A load holds the settings of a run that give operations their meaning.
type load struct {
	workload  string
	isolation string // the level that coup checks
}

// A status is what a server says about itself.
type status struct {
	primary bool
	server  string // changes when another server becomes the primary; empty if unknown
	// uptime is set if server may have changed by a mere restart. It may be up to a second too long.
	uptime  *time.Duration
	hazards []hazard // those that coup's own data can cause during a run
}

var (
	errReplica = errors.New("not_primary: the server is a replica")
	errAbsent  = errors.New("the primary does not have it: it is gone, or the URL now leads to another system")
	errNoData  = errors.New("unknown_server: the server lacks this run's namespace, so it has lost all of the run's " +
		"data, or is another system")
	errConflict = errors.New("conflict")
	errReader   = errors.New("read_only: the endpoint is a reader")
)

// namespaceOf returns the namespace of a run's key prefix.
func namespaceOf(keyPrefix string) (string, error) {
	name, _, _ := strings.Cut(keyPrefix, "-")
	if !namespace.Valid(name) {
		return "", fmt.Errorf("%q is not a name that coup has chosen, such as coup_0123456789ab", name)
	}
	return name, nil
}

// connect opens a session at a target's current address, which it also returns. within may be nil.
func (k *protocol) connect(ctx context.Context, t *target, namespace string, within *budget) (session, string, error) {
	l := &line{address: t.address(), budget: within}
	defer l.seal()
	s, err := logIn(t, func() (session, error) { return k.open(ctx, t.endpoint, l, namespace) })
	return s, l.address, err
}

// with calls do with a new session at a target, which is one of ownConnections.
func (k *protocol) with(ctx context.Context, t *target, namespace string, do func(session) error) error {
	return k.within(ctx, t, namespace, nil, do)
}

// within is like with for a session that counts toward a budget.
func (k *protocol) within(ctx context.Context, t *target, namespace string, b *budget, do func(session) error) error {
	s, _, err := k.connect(ctx, t, namespace, b)
	if err != nil {
		return err
	}
	defer s.close()
	return do(s)
}
