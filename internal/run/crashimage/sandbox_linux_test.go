package crashimage

import (
	"context"
	"sync"

	"coup/cluster"
	"coup/cluster/disktrace"
)

// watchedSandboxes is an environment that notes which of its sandboxes have nodes at the same time.
type watchedSandboxes struct {
	disktrace.Environment
	unreachable bool // clients cannot reach the nodes of an isolated sandbox

	mu           sync.Mutex
	nodes        map[*watchedSandbox]int
	mostClusters int  // sandboxes that had several nodes
	sharedStarts int  // of nodes in the network of the run
	overlapped   bool // another sandbox had nodes beside those
}

func (e *watchedSandboxes) watch(s *Setup) {
	e.Environment, e.nodes, s.Environment = s.Environment, map[*watchedSandbox]int{}, e
}

func (e *watchedSandboxes) Sandbox(dir string, isolated bool) (disktrace.Sandbox, error) {
	s, err := e.Environment.Sandbox(dir, isolated)
	return &watchedSandbox{s, e, isolated}, err
}

type watchedSandbox struct {
	disktrace.Sandbox
	all      *watchedSandboxes
	isolated bool
}

func (s *watchedSandbox) Accepts(ctx context.Context, node string) bool {
	return !(s.isolated && s.all.unreachable) && s.Sandbox.Accepts(ctx, node)
}

func (s *watchedSandbox) Start(ctx context.Context, l cluster.Launch, starts int, image string,
	record *disktrace.Trace) error {
	e, clusters := s.all, 0
	e.mu.Lock()
	if e.nodes[s]++; !s.isolated {
		e.sharedStarts++
	}
	for other, nodes := range e.nodes {
		if e.overlapped = e.overlapped || other.isolated != s.isolated; nodes > 1 {
			clusters++
		}
	}
	e.mostClusters = max(e.mostClusters, clusters)
	e.mu.Unlock()
	return s.Sandbox.Start(ctx, l, starts, image, record)
}

func (s *watchedSandbox) Stop(ctx context.Context) (map[string]disktrace.Usage, error) {
	usage, err := s.Sandbox.Stop(ctx)
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	delete(s.all.nodes, s)
	return usage, err
}
