package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"coup/cluster"
	"coup/cluster/kubernetes/helper"
	"coup/cluster/kubernetes/kubeapi"
	"coup/cluster/nodes"
)

// lookupTime bounds a request for addresses that a fault can do without.
const lookupTime = 5 * time.Second

// BlockControlPlane implements cluster.PodBreaker.
func (a *attached) BlockControlPlane(ctx context.Context, id string, blocked bool) error {
	n, err := a.node(id)
	if err != nil {
		return err
	}
	var services []netip.Addr
	if blocked {
		if services, err = a.peerServices(ctx); err != nil {
			a.note("coup could not list the Services, so a node that was partitioned from the control plane could not " +
				"reach the other nodes through one. Apply the current deploy/kubernetes/role.yaml.")
		}
	}
	n.update(func(s *nodeState) {
		s.blocked, s.services = blocked, services
		s.stifle(false, blocked)
	})
	return a.sendRules(ctx, nil)
}

// peerServices returns the addresses of the Services that lead only to nodes. Unless the network plugin rewrites it
// earlier, such an address is all that a pod's filter sees of a connection to another node.
func (a *attached) peerServices(ctx context.Context) (addresses []netip.Addr, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	services, err := kubeapi.List[kubeapi.Service](ctx, a.api, kubeapi.Path(a.settings.Namespace, "services"))
	if err != nil {
		return nil, err
	}
	all, err := kubeapi.List[kubeapi.EndpointSlice](ctx, a.api, slicesPath(a.settings.Namespace))
	if err != nil {
		return nil, err
	}
	toNodes := map[string]bool{}
	for _, slice := range all {
		name := slice.Labels[serviceNameLabel]
		for _, e := range slice.Endpoints {
			only, seen := toNodes[name]
			toNodes[name] = (only || !seen) && slices.ContainsFunc(a.members, func(n *node) bool {
				p := n.state().pod
				return slices.ContainsFunc(addressesOf(p), func(ip netip.Addr) bool {
					return slices.Contains(e.Addresses, ip.String())
				})
			})
		}
	}
	for _, s := range services {
		for _, ip := range s.Spec.ClusterIPs {
			if address, err := netip.ParseAddr(ip); err == nil && toNodes[s.Name] { // a headless Service has "None"
				addresses = append(addresses, address)
			}
		}
	}
	return addresses, nil
}

// apiEndpoint returns an address at which pods reach the API server without its Service. It is empty if the user may
// not read it, as with the Role alone.
func apiEndpoint(ctx context.Context, api *kubeapi.Client) string {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	var slice kubeapi.EndpointSlice
	if api.Get(ctx, slicesPath("default")+"/kubernetes", &slice) != nil || len(slice.Ports) == 0 ||
		len(slice.Endpoints) == 0 || len(slice.Endpoints[0].Addresses) == 0 {
		return ""
	}
	return net.JoinHostPort(slice.Endpoints[0].Addresses[0], fmt.Sprint(slice.Ports[0].Port))
}

// ProbeControlPlane implements cluster.PodBreaker.
func (a *attached) ProbeControlPlane(ctx context.Context, id string) (probe cluster.ControlPlaneProbe, err error) {
	n, err := a.node(id)
	if err != nil {
		return probe, err
	}
	s, err := n.await(ctx, func(s nodeState) bool { return s.joined })
	if err != nil {
		return probe, err
	}
	var witness *link
	for _, peer := range a.members {
		if other := peer.state(); peer != n && other.joined && (witness == nil || !other.leaving()) {
			witness = other.link
		}
	}
	if witness == nil {
		return probe, errors.New("no other pod can test a connection to " + id)
	}
	type route struct {
		from   *link
		to     string
		result *cluster.Passage
	}
	routes := []route{
		{s.link, "", &probe.API},
		{s.link, witness.address(helper.WitnessPort), &probe.Outbound},
		{witness, s.link.address(helper.WitnessPort), &probe.Inbound},
	}
	if a.apiEndpoint != "" {
		routes = append(routes, route{s.link, a.apiEndpoint, &probe.Direct})
	}
	err = nodes.Each(routes, func(r route) (err error) {
		*r.result, err = r.from.Reach(ctx, r.to)
		return err
	})
	return probe, err
}
