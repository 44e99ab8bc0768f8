package nemesis

import (
	"context"
	"fmt"
	"slices"

	"coup/cluster"
)

// serviceFaults lists the faults for an auxiliary service, such as a coordinator. verb is the prefix of the fault's
// name.
var serviceFaults = []struct {
	verb   string
	action Action
	does   string
}{
	{"kill-", Killing, "kill the service %s with SIGKILL; it restarts later"},
	{"pause-", Freezing, "pause the service %s; it resumes later"},
	{"isolate-", Isolating, "partition the service %s from all nodes"},
}

// servicesGroup selects all faults of auxiliary services. They are not in "all", because the nodes may depend on a
// service at any time.
const servicesGroup = "services"

// OfService returns the faults that kill, pause and isolate an auxiliary service. They replace built-in faults
// with the same names. The error is always nil.
func OfService(service string) (all []Fault, err error) {
	for _, a := range serviceFaults {
		name := a.verb + service
		d := a.action
		f := d.to(func(*Scene) []string { return []string{service} }, Fault{
			Name: name, Summary: fmt.Sprintf(a.does, service), Minimum: 1, OnRequest: true, Leaderless: true,
		})
		f.Groups, f.Instant, f.custom = []string{servicesGroup}, false, true
		do := f.Do
		f.Do = func(ctx context.Context, s *Scene) (Installed, Outcome) {
			if p, cuts := s.Cluster.(cluster.Partitioner); cuts && d.Class == ClassNetwork {
				among := *s
				among.Cluster, s = withServices{s.Cluster, p, []string{service}}, &among
			}
			return do(ctx, s)
		}
		all = append(all, f)
	}
	return all, nil
}

// withServices wraps a cluster so that services count as nodes, and their links can be cut and probed.
type withServices struct {
	cluster.Cluster
	cluster.Partitioner
	services []string
}

// Nodes implements cluster.Cluster.
func (w withServices) Nodes() []cluster.Node {
	all := w.Cluster.Nodes()
	for _, s := range w.services {
		all = append(all, cluster.Node{ID: s})
	}
	return all
}

// extendToServices extends a partition that separates the targets from all other nodes to the auxiliary services,
// because a node that loses its network also loses its coordinator. It returns other partitions unchanged.
func extendToServices(c cluster.Cluster, targets []string, links []cluster.Link) (cluster.Cluster, []cluster.Link) {
	services, others := cluster.TraitsOf(c).Services, Without(IDs(c), targets...)
	p, cuts := c.(cluster.Partitioner)
	if !cuts || len(services) == 0 || len(others) == 0 || len(minus(Between(targets, others), links)) > 0 {
		return c, links
	}
	return withServices{c, p, services}, append(slices.Clone(links), Between(targets, services)...)
}
