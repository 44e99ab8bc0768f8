//go:build linux

package packet

import (
	"context"
	"errors"
	"net/netip"
	"syscall"
	"time"

	"coup/cluster"
)

// tryFeatures tests which packet faults the kernel supports, using unassigned addresses and the loopback interface
// (index 1).
func (a *Agent) tryFeatures() []cluster.Capability {
	try := func(kind cluster.Disturbance, address string) error {
		peers := []Peer{{netip.MustParseAddr(address)}}
		if a.counters.snmp6 != nil { // the kernel supports IPv6
			peers[0] = append(peers[0], netip.MustParseAddr("fe80::192:0:2:1%1"))
		}
		d := cluster.Degradation{Kind: kind, Share: 0.5, Rate: 10, Delay: time.Millisecond}
		if err := a.Disturb(context.Background(), peers, d); err != nil {
			return err
		}
		return a.Calm(context.Background(), peers, kind)
	}
	damageErr, damageRemedy := try(cluster.Corrupt, "127.77.77.77"),
		"a kernel with NF_TABLES_NETDEV and NETFILTER_INGRESS, and /proc"
	// Some kernels refuse nftables rules that rewrite packets in a network that belongs to a user namespace, even to root.
	if errors.Is(damageErr, syscall.EPERM) {
		damageErr = errors.New("nftables may not rewrite packets in a user namespace")
		damageRemedy = "a Docker daemon that runs as root, and --env docker"
	}
	const nobody = "192.0.2.1"
	return []cluster.Capability{
		cluster.NewCapability(featureDrop, false, "drop packets by their source", "a kernel with the module nf_tables",
			try(Cut, nobody)),
		cluster.NewCapability(featureRandom, true, "choose packets at random", "a kernel with the module nft_numgen",
			try(cluster.Loss, nobody)),
		cluster.NewCapability(featureLimit, true, "drop packets that exceed a rate", "a kernel with the module nft_limit",
			try(cluster.Limit, nobody)),
		cluster.NewCapability(featureReject, true, "refuse connections", "a kernel with the module nft_reject",
			try(cluster.Refuse, nobody)),
		cluster.NewCapability(featureDuplicate, true, "send packets twice", "a kernel with the modules nft_dup_ipv4, nft_dup_ipv6 and nft_fib_ipv4",
			try(cluster.Duplicate, "127.77.77.77")),
		cluster.NewCapability(featureDamage, true, "corrupt incoming packets, so that their checksums fail",
			damageRemedy, damageErr),
		cluster.NewCapability(featureQueue, true, "hold and reset single connections",
			"a kernel with the modules nfnetlink_queue and nft_queue", a.tryTraps(netip.MustParseAddr(nobody))),
		cluster.NewCapability(featureNetem, true, "delay and reorder packets",
			"a kernel with the modules sch_netem, sch_htb and cls_u32", try(cluster.Delay, "127.0.0.1")),
	}
}

// Features tests which packet faults the kernel supports in the network namespace of the calling OS thread.
func Features() []cluster.Capability {
	a, err := NewAt(loopback)
	if err != nil {
		return []cluster.Capability{cluster.NewCapability(featureDrop, false, "", "a kernel with the module nf_tables, and NET_ADMIN",
			err)}
	}
	defer a.Close()
	return a.features()
}
