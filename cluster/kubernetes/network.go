package kubernetes

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	"coup/cluster"
	"coup/cluster/kubernetes/helper"
	"coup/cluster/kubernetes/kubeapi"
	"coup/cluster/nodes"
)

// rejoinTime is how long a change of the partition waits for pods that are being replaced. Their links carry no probes.
const rejoinTime = 20 * time.Second

// Degrades implements cluster.Degrader.
func (a *attached) Degrades(ctx context.Context, d cluster.Disturbance) error {
	if err := a.noNetwork(); err != nil {
		return err
	}
	return a.Network.Degrades(ctx, d)
}

// Intercepts implements cluster.Interceptor.
func (a *attached) Intercepts(ctx context.Context) error {
	if err := a.noNetwork(); err != nil {
		return err
	}
	return a.Network.Intercepts(ctx)
}

// Cut implements cluster.Partitioner.
func (a *attached) Cut(ctx context.Context, links []cluster.Link) error {
	if err := a.noNetwork(); err != nil {
		return err
	}
	a.awaitJoined(ctx)
	if err := a.Network.Cut(ctx, links); err != nil {
		return err
	}
	return a.mute(ctx, links, true)
}

// Restore implements cluster.Partitioner.
func (a *attached) Restore(ctx context.Context, links []cluster.Link) error {
	// No probe would notice that a sender is still muted, so the cut stays visible until it is not.
	if err := a.mute(ctx, links, false); err != nil {
		return err
	}
	defer a.awaitJoined(ctx)
	return a.Network.Restore(ctx, links)
}

func (a *attached) awaitJoined(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, rejoinTime)
	defer cancel()
	for _, n := range a.members {
		_, _ = n.await(ctx, func(s nodeState) bool { return s.joined || s.held }) // the probes report a missing node
	}
}

// mute sets whether the senders of links drop their TCP packets for the receivers.
func (a *attached) mute(ctx context.Context, links []cluster.Link, muted bool) error {
	a.mu.Lock()
	for _, l := range links {
		a.cuts[l] = muted
	}
	a.mu.Unlock()
	return a.sendRules(ctx, nil)
}

// sendRules sends the current Rules to the nodes that have joined, and to joining unless that is nil.
func (a *attached) sendRules(ctx context.Context, joining *node) error {
	a.ruling.Lock()
	defer a.ruling.Unlock()
	return nodes.Each(a.members, func(n *node) error {
		s := n.state()
		if s.link == nil || !s.joined && n != joining {
			return nil
		}
		err := s.link.SetRules(ctx, a.rulesOf(n))
		switch {
		case err == nil && n == joining: // before the next change of the rules
			n.update(func(s *nodeState) { s.joined = true })
		case n != joining && n.state().leaving() && !n.state().held:
			return nil // its helper may be gone
		}
		return err
	})
}

func (a *attached) rulesOf(n *node) helper.Rules {
	a.mu.Lock()
	defer a.mu.Unlock()
	r, isolated := helper.Rules{Blocked: n.blocked}, true
	for _, peer := range a.members {
		cut := a.cuts[cluster.Link{From: n.id, To: peer.id}]
		if isolated = isolated && (cut || peer == n); peer == n || peer.link == nil {
			continue
		}
		addresses := addressesOf(peer.link.pod)
		if r.Peers = slices.Concat(r.Peers, addresses, peer.interfaces); cut {
			r.Muted = append(r.Muted, addresses...)
		}
	}
	if !isolated { // it needs these to find the other nodes
		r.Peers, r.DNS = append(r.Peers, n.services...), true
	}
	slices.SortFunc(r.Peers, netip.Addr.Compare)
	r.Peers = slices.Compact(r.Peers)
	return r
}

func addressesOf(p kubeapi.Pod) (all []netip.Addr) {
	for _, ip := range p.Status.PodIPs {
		if address, err := netip.ParseAddr(ip.IP); err == nil {
			all = append(all, address)
		}
	}
	return all
}

// listen opens the local ports through which clients reach each pod, and the Service if there is one.
func (a *attached) listen(ctx context.Context) (err error) {
	var service cluster.URLs
	if a.settings.Service != "" {
		endpoints, err := kubeapi.Watch[kubeapi.EndpointSlice](ctx, a.life, a.api, endpointsPath(a.settings), nil)
		if err != nil {
			return err
		}
		a.mirrors = append(a.mirrors, endpoints)
		turn := 0
		url, err := a.forward(func() (*node, int) { turn++; return a.endpoint(endpoints.All(), turn) })
		if err != nil {
			return err
		}
		service = cluster.URLs("service=" + url + " ")
	}
	for _, n := range a.members {
		n.urls.Further = service
		for i, port := range a.ports {
			url, err := a.forward(func() (*node, int) { return n, port })
			if err != nil {
				return err
			}
			if i == 0 {
				n.urls.ClientURL = url
			} else {
				n.urls.Further = n.urls.Further.With(port, url)
			}
		}
	}
	return nil
}

// forward returns a local URL. For each connection to it, one goroutine calls target to choose a node and its port.
func (a *attached) forward(target func() (*node, int)) (url string, err error) {
	near, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	context.AfterFunc(a.life, func() { _ = near.Close() })
	go func() {
		for {
			conn, err := near.Accept()
			if err != nil {
				return
			}
			n, port := target()
			go n.carry(conn, port)
		}
	}()
	return "http://" + near.Addr().String(), nil
}

// carry forwards a connection to a port of the node. It closes the connection if n is nil or cannot be reached.
func (n *node) carry(conn net.Conn, port int) {
	defer conn.Close()
	if n == nil {
		return
	}
	if s := n.state(); s.joined && s.killed == "" {
		if tunnel, err := s.link.stream(); err == nil {
			_ = tunnel.Carry(conn, uint16(port))
		}
	}
}

// serviceNameLabel names the Service of an EndpointSlice.
const serviceNameLabel = "kubernetes.io/service-name"

func slicesPath(namespace string) string {
	return "/apis/discovery.k8s.io/v1/namespaces/" + namespace + "/endpointslices"
}

func endpointsPath(s cluster.Pods) string {
	return kubeapi.Selecting(slicesPath(s.Namespace), serviceNameLabel+"="+s.Service)
}

// endpoint chooses among the ready endpoints of a Service in turn, as kube-proxy would. It returns nil if none is a
// node. The port is the system's if the Service has it, and otherwise the Service's first.
func (a *attached) endpoint(all []kubeapi.EndpointSlice, turn int) (*node, int) {
	var ready []*node
	port := struct{ Port int }{a.ports[0]}
	for _, slice := range all {
		if len(slice.Ports) > 0 && !slices.Contains(slice.Ports, port) {
			port = slice.Ports[0]
		}
		for _, e := range slice.Endpoints {
			i := slices.IndexFunc(a.members, func(n *node) bool { return n.state().pod.UID == e.TargetRef.UID })
			if i >= 0 && (e.Conditions.Ready == nil || *e.Conditions.Ready) {
				ready = append(ready, a.members[i])
			}
		}
	}
	if len(ready) == 0 {
		return nil, 0
	}
	return ready[turn%len(ready)], port.Port
}
