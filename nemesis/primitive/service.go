package primitive

import (
	"context"
	"fmt"

	"coup/cluster"
	"coup/nemesis"
)

// ServiceFaults lists the faults for an auxiliary service, such as a coordinator. verb is the prefix of the fault's
// name.
var ServiceFaults = []struct {
	Verb   string
	Action Action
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
func OfService(service string) (all []nemesis.Fault, err error) {
	for _, a := range ServiceFaults {
		name := a.Verb + service
		d := a.Action
		f := d.to(func(*nemesis.Scene) []string { return []string{service} }, nemesis.Fault{
			Name: name, Summary: fmt.Sprintf(a.does, service), Minimum: 1, OnRequest: true, Leaderless: true,
		})
		f.Groups, f.Instant, f.Custom = []string{servicesGroup}, false, true
		do := f.Do
		f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
			if p, cuts := s.Cluster.(cluster.Partitioner); cuts && d.Class == nemesis.ClassNetwork {
				among := *s
				among.Cluster, s = nemesis.WithServices{Cluster: s.Cluster, Partitioner: p, Services: []string{service}}, &among
			}
			return do(ctx, s)
		}
		all = append(all, f)
	}
	return all, nil
}
