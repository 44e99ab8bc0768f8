package docker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"syscall"
	"time"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"

	"coup/cluster"
	"coup/cluster/packet"
	"coup/internal/process"
)

// agentPort is the control port of the packet agent.
const agentPort = 4901

const (
	// startBound is how long a helper or a new network may take to become usable.
	startBound = 30 * time.Second
	// directBound is how long a helper's published ports are tried before falling back to a tunnel.
	directBound = 3 * time.Second
)

// helper is the container that owns a node's network namespace. It runs the packet agent.
type helper struct {
	container string
	address   netip.Addr
	pid       int // as in execution
	agent     *packet.Client
	clientURL string       // the node's URL for clients
	further   cluster.URLs // the URLs of the node's additional ports
	ports     []int        // on which the node serves clients
	tunnelled bool         // the agent and the node are reached through the Docker API

	closeTunnel context.CancelFunc
}

// portsOf returns the ports that coup must reach: the agent's, then the client port, then any additional ones.
func portsOf(serves cluster.Traits) (all []network.Port) {
	for _, number := range append([]int{agentPort}, serves.ClientPorts()...) {
		port, _ := network.PortFrom(uint16(number), network.TCP)
		all = append(all, port)
	}
	return all
}

// startHelper starts a helper with minimal privileges and waits until its agent responds.
func (r *run) startHelper(ctx context.Context, o client.ContainerCreateOptions, address netip.Addr,
	serves cluster.Traits) (*helper, error) {
	c := r.client
	o.Config.Image = r.agentImage
	secret := "/" + rand.Text()
	o.Config.Env = []string{packet.PathVariable + "=" + secret}
	o.HostConfig.CapDrop, o.HostConfig.CapAdd = []string{"ALL"}, []string{"NET_ADMIN"}
	o.HostConfig.SecurityOpt, o.HostConfig.ReadonlyRootfs = []string{"no-new-privileges"}, true
	id, err := r.create(o)
	if err != nil {
		return nil, fmt.Errorf("docker: create %s: %w", o.Name, err)
	}
	if err := r.pool.Start(id); err != nil {
		return nil, fmt.Errorf("docker: start %s: %w", o.Name, err)
	}
	running, err := inspect(ctx, c, id)
	if err != nil {
		return nil, fmt.Errorf("docker: inspect %s: %w", o.Name, err)
	}
	h := &helper{container: id, address: address, pid: localPID(running), ports: serves.ClientPorts()}
	direct := func(port network.Port) (string, error) {
		// Prefer the container's own address. On a published port, the daemon's proxy accepts connections even if
		// nothing listens, so a client could not tell that its connection was refused.
		if routed(c, address) {
			return fmt.Sprintf("http://%s:%d", address, port.Num()), nil
		}
		bound := running.NetworkSettings.Ports[port]
		if len(bound) == 0 {
			return "", fmt.Errorf("port %s is not published", port)
		}
		return "http://127.0.0.1:" + bound[0].HostPort, nil
	}
	t := &tunnel{engine: c, container: id}
	t.life, h.closeTunnel = context.WithCancel(r.ended)
	through := func(port network.Port) (string, error) { return t.listen(port.Num()) }
	err = h.find(ctx, portsOf(serves), secret, direct, through)
	if errors.Is(err, errLoopback) {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("docker: %s: %w; it printed: %s", o.Name, err, lastLines(ctx, c, id))
	}
	return h, nil
}

// errLoopback means that this process cannot reach 127.0.0.1, as in a network namespace whose lo interface is down.
var errLoopback = errors.New("this process cannot reach 127.0.0.1")

// A portURL returns the URL at which a port of the helper can be reached.
type portURL func(network.Port) (string, error)

// find tries to reach the helper's agent directly and then through a tunnel, and keeps the way that works. On a busy
// machine the agent may just have started late, so once the tunnel works, the direct way is tried once more.
func (h *helper) find(ctx context.Context, ports []network.Port, secret string, direct, through portURL) error {
	failed := h.try(ctx, direct, ports, secret, directBound)
	if failed == nil || ctx.Err() != nil || errors.Is(failed, errLoopback) {
		return failed
	}
	if err := h.try(ctx, through, ports, secret, startBound); err != nil {
		return fmt.Errorf("%w; through the Docker API: %w", failed, err)
	}
	tunnelled := *h
	if h.try(ctx, direct, ports, secret, directBound/10) != nil {
		*h = tunnelled
		h.tunnelled = true
	}
	return nil
}

// try waits up to bound until the agent responds at the URL that by returns.
func (h *helper) try(ctx context.Context, by portURL, ports []network.Port, secret string, bound time.Duration) error {
	control, err := by(ports[0])
	if err != nil {
		return err
	}
	if h.clientURL, err = by(ports[1]); err != nil {
		return err
	}
	h.further = ""
	for _, port := range ports[2:] {
		at, err := by(port)
		if err != nil {
			return err
		}
		h.further = h.further.With(int(port.Num()), at)
	}
	h.agent = &packet.Client{URL: control + secret, HTTP: &http.Client{Timeout: 10 * time.Second}}
	ctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	for {
		_, err := h.agent.List(ctx)
		if err == nil {
			return nil
		}
		if errors.Is(err, syscall.ENETUNREACH) {
			return errLoopback
		}
		if u := (*url.Error)(nil); errors.As(err, &u) {
			err = u.Err // omit the URL, which contains the secret
		}
		if process.Sleep(ctx, 20*time.Millisecond) != nil {
			return fmt.Errorf("the packet agent does not respond at %s: %w", control, err)
		}
	}
}
