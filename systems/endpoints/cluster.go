package endpoints

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"

	"coup/cluster"
	"coup/internal/process"
)

// A Cluster is a set of endpoints while a run uses them.
type Cluster struct {
	system  *System
	options cluster.Options

	stop      context.CancelFunc // ends the lookups; nil in a dry run
	following sync.WaitGroup
	closing   sync.Once
	namespace string // empty until it may exist
}

var _ interface {
	cluster.Cluster
	cluster.Commander
	cluster.Running
} = (*Cluster)(nil)

// DryRun returns a cluster that has contacted nothing.
func DryRun(_ context.Context, nodes int, runs cluster.Software) cluster.Cluster {
	s, _ := runs.(*System)
	return &Cluster{system: s, options: cluster.Options{Nodes: nodes, Software: runs}}
}

// Start resolves the endpoints of o.Software, which must be a *System, and creates the run's namespace.
func Start(ctx context.Context, o cluster.Options) (cluster.Cluster, error) {
	s, is := o.Software.(*System)
	if !is {
		return nil, errors.New("no endpoints are given")
	}
	namespace, err := namespaceOf(o.KeyPrefix)
	if err != nil {
		return nil, err
	}
	if err := s.resolveAll(ctx, s.targets); err != nil {
		return nil, err
	}
	c := &Cluster{system: s, options: o}
	following, stop := context.WithCancel(context.WithoutCancel(ctx))
	c.stop = stop
	for _, t := range s.targets {
		c.following.Go(func() { t.follow(following) })
	}
	created, err := s.createNamespace(ctx, namespace)
	if created {
		c.namespace = namespace
	}
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeTimeout)
		defer cancel()
		return nil, errors.Join(s.secrets.Error(err), c.Close(ctx))
	}
	return c, nil
}

// resolveAll looks up the hosts of the targets.
func (s *System) resolveAll(ctx context.Context, targets []*target) error {
	for _, t := range targets {
		if err := t.refresh(ctx); err != nil {
			return fmt.Errorf("%s: %w", t.URL, err)
		}
	}
	return nil
}

// Environment implements cluster.Cluster.
func (c *Cluster) Environment() string { return Name }

// Software implements cluster.Running.
func (c *Cluster) Software() cluster.Software { return c.options.Software }

// Nodes implements cluster.Cluster.
func (c *Cluster) Nodes() (all []cluster.Node) {
	if c.system != nil {
		return c.system.nodes()
	}
	for i := range c.options.Nodes {
		all = append(all, cluster.Node{ID: fmt.Sprint("n", i+1)})
	}
	return all
}

// Collect implements cluster.Cluster. A client has no access to logs or files.
func (c *Cluster) Collect(context.Context, bool) error { return nil }

// Close implements cluster.Cluster. A namespace that cannot be removed causes only a warning: the system may be down,
// and that verdict must not turn into a harness error.
func (c *Cluster) Close(ctx context.Context) error {
	if c.stop == nil {
		return nil
	}
	c.closing.Do(func() {
		defer c.following.Wait()
		defer c.stop()
		for _, t := range c.system.targets {
			t.budget.dropAbandoned()
		}
		if c.namespace == "" || !c.system.canRemove() {
			return
		}
		if err := c.system.removeOwnNamespace(ctx, c.namespace); err != nil {
			c.system.warnf("%v", err)
		}
	})
	return nil
}

// Command implements cluster.Commander. The command runs on this machine, with the node's endpoint in its environment.
func (c *Cluster) Command(ctx context.Context, node string, command func(cluster.Launch) []string) (string, error) {
	s := c.system
	t := s.target(node)
	if t == nil {
		return "", errUnknownNode
	}
	launch := cluster.Launch{ID: node, Address: t.Host, Options: c.options}
	for _, peer := range s.targets {
		launch.Peers = append(launch.Peers, cluster.Member{ID: peer.node, Address: peer.Host})
	}
	words := command(launch)
	run := exec.CommandContext(ctx, words[0], words[1:]...)
	run.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, hiddenVariable+"=") })
	run.Env = append(run.Env, "COUP_ENDPOINT="+t.URL, "COUP_HOST="+t.Host, "COUP_PORT="+strconv.Itoa(t.Port),
		"COUP_NAMESPACE="+c.namespace, PasswordVariable+"="+t.Password)
	var stdout, stderr output
	run.Stdout, run.Stderr = &stdout, &stderr
	err := process.RunUninterrupted(run)
	printed := s.secrets.Text(stdout.String())
	switch {
	case err == nil:
		return printed, nil
	case ctx.Err() != nil:
		return "", fmt.Errorf("%s did not finish in time: raise the fault's timeout", s.secrets.Text(words[0]))
	}
	shown := make([]string, len(words))
	for i, word := range words {
		shown[i] = s.secrets.Text(word)
	}
	return "", &cluster.CommandError{Command: shown, Exit: s.secrets.Text(err.Error()),
		Wrote: cluster.SummarizeOutput(s.secrets.Text(stderr.String()), printed)}
}
