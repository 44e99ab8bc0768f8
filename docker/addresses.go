package docker

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"

	"coup/docker/agent"
)

// An addressKeeper makes restarted containers get their addresses back, without changing their configuration. Docker
// assigns the lowest free address of a network, so the keeper starts one container at a time, and first occupies the
// free addresses below its own with placeholders. Those are idle containers that disappear when coup exits.
type addressKeeper struct {
	run   *run
	homes map[string][]home // by container ID; constant after remember

	mu            sync.RWMutex // held for a start, and for reading during a kill
	placeholders  map[netip.Addr]*assistant
	unpredictable map[string]bool // the networks that assign addresses in another order, as Podman's do
}

// A home is the address that a container had in one network when the run began.
type home struct {
	network string
	address netip.Addr
	fixed   bool // the user has configured it
}

const (
	// maxPlaceholders bounds the placeholders that one start may need in a network.
	maxPlaceholders = 25
	// startStagger orders simultaneous starts by address, in which order they need no placeholders.
	startStagger = 15 * time.Millisecond
)

func newAddressKeeper(r *run) *addressKeeper {
	return &addressKeeper{run: r, homes: map[string][]home{}, placeholders: map[netip.Addr]*assistant{},
		unpredictable: map[string]bool{}}
}

// remember records the addresses of a running container.
func (k *addressKeeper) remember(c container.InspectResponse) {
	for name, n := range c.NetworkSettings.Networks {
		if n != nil && n.IPAddress.Is4() {
			fixed := n.IPAMConfig != nil && n.IPAMConfig.IPv4Address.IsValid()
			k.homes[c.ID] = append(k.homes[c.ID], home{name, n.IPAddress, fixed})
		}
	}
}

// during calls start, which starts the container, while its addresses are the next that Docker assigns. If that cannot
// be arranged, the container starts anyway, and the verdict names its new address.
func (k *addressKeeper) during(ctx context.Context, id string, start func() error) error {
	if len(k.homes[id]) == 0 {
		return start()
	}
	time.Sleep(time.Duration(k.rank(k.homes[id][0])) * startStagger)
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, h := range k.homes[id] {
		if !h.fixed && !k.unpredictable[h.network] {
			k.occupyBelow(ctx, h)
		}
		if err := k.vacate(h.address); err != nil {
			return err
		}
	}
	return start()
}

// whileEnding calls end, which terminates the container. It keeps the address from becoming free during a start.
func (k *addressKeeper) whileEnding(ctx context.Context, id string, end func() error) error {
	k.mu.RLock()
	defer k.mu.RUnlock()
	err := end()
	_, _ = inspect(ctx, k.run.client, id) // the daemon responds once it has released the address
	return err
}

// rank returns how many containers have a lower address in the same network.
func (k *addressKeeper) rank(h home) (lower int) {
	for _, homes := range k.homes {
		for _, other := range homes {
			if other.network == h.network && other.address.Less(h.address) {
				lower++
			}
		}
	}
	return lower
}

// occupyBelow starts placeholders until no address below h is free.
func (k *addressKeeper) occupyBelow(ctx context.Context, h home) {
	for range maxPlaceholders {
		found, err := k.run.client.NetworkInspect(ctx, h.network, client.NetworkInspectOptions{})
		free := freeBelow(found.Network, h.address)
		if err != nil || free == 0 || free > maxPlaceholders {
			return
		}
		address, err := k.startPlaceholder(ctx, h.network)
		if err != nil {
			return
		}
		if !address.Less(h.address) {
			_, waiting := k.placeholders[h.address]
			k.unpredictable[h.network] = !waiting && !isAssigned(found.Network, h.address)
			return
		}
	}
}

func (k *addressKeeper) startPlaceholder(ctx context.Context, network string) (netip.Addr, error) {
	placeholder, err := k.run.startAssistant(ctx, agent.Relay, container.Config{Labels: k.run.labels},
		container.HostConfig{NetworkMode: container.NetworkMode(network), AutoRemove: true})
	if err != nil {
		return netip.Addr{}, err
	}
	found, _ := inspect(ctx, k.run.client, placeholder.container) // after an error it has no address
	address, _, err := addressesOf(found)
	if err != nil {
		return address, errors.Join(err, placeholder.far.Close())
	}
	k.placeholders[address] = placeholder
	return address, nil
}

// vacate removes the placeholder at an address, if there is one.
func (k *addressKeeper) vacate(address netip.Addr) error {
	placeholder := k.placeholders[address]
	if placeholder == nil {
		return nil
	}
	defer placeholder.far.Close()
	delete(k.placeholders, address)
	if err := k.run.pool.Purge(placeholder.container); !gone(err) {
		return err
	}
	return nil
}

// restoreAddresses starts the user's dead nodes at their own addresses. restoreContainers reports one that fails.
func (a *attached) restoreAddresses(ctx context.Context) {
	if a.project != "" {
		return
	}
	a.end()
	for _, n := range a.All() {
		id := n.Host.parts[0].id
		if now, err := state(ctx, a.client, id); err == nil && now.State == "dead" {
			_ = a.addresses.during(ctx, id, func() error { return a.pool.Start(id) })
		}
	}
}

// freeBelow returns how many addresses a network would assign before the given one.
func freeBelow(n network.Inspect, address netip.Addr) (free int) {
	for _, config := range n.IPAM.Config {
		pool := config.Subnet
		if config.IPRange.IsValid() {
			pool = config.IPRange
		}
		reserved := map[netip.Addr]bool{config.Subnet.Addr(): true, config.Gateway: true}
		if !config.Gateway.IsValid() {
			reserved[pool.Addr().Next()] = true
		}
		for _, a := range config.AuxAddress {
			reserved[a] = true
		}
		for a := address.Prev(); pool.Contains(a) && free <= maxPlaceholders; a = a.Prev() {
			if !reserved[a] && !isAssigned(n, a) {
				free++
			}
		}
	}
	return free
}

func isAssigned(n network.Inspect, address netip.Addr) bool {
	for _, endpoint := range n.Containers {
		if endpoint.IPv4Address.Addr() == address {
			return true
		}
	}
	return false
}
