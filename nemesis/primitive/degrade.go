package primitive

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"coup/cluster"
	"coup/internal/faultspec"
	"coup/internal/plaintext"
	"coup/nemesis"
)

// A degradation describes a fault that degrades links without cutting them.
type degradation struct {
	of        cluster.Degradation
	parameter nemesis.Parameter[cluster.Degradation]
	// quorum reports whether operations must still succeed under the given degradation.
	quorum func(cluster.Degradation) bool
	one    bool // always degrade the links of one node, never all links
}

const (
	lossProof = "the fraction of test datagrams lost on each link"
	rateProof = "the number of test datagrams that arrive when they are sent faster than the rate limit"
)

func atMostOneFifth(d cluster.Degradation) bool { return d.Share <= 0.2 }

func always(cluster.Degradation) bool { return true }
func never(cluster.Degradation) bool  { return false }

// on fills in f so that it degrades either all links or the links of one node.
func (d degradation) on(f nemesis.Fault) nemesis.Fault {
	f.Effect.Network = faultspec.NetworkDegraded
	f.Class, f.Groups, f.KeepsQuorum, f.Minimum, f.Uses = nemesis.ClassNetwork, []string{"network", "link"}, d.quorum(d.of),
		3, []nemesis.Ability{nemesis.ToDegrade}
	f.Needs = "; real nodes also need kernel support (see `coup doctor`)"
	if d.of.Kind == "" {
		f.Needs = "; the nodes must be real, and need kernel support (see `coup doctor`)"
	}
	f.Value = d.parameter.Value(d.of, func(of cluster.Degradation) nemesis.Fault {
		other := d
		other.of = of
		return other.on(f)
	})
	f.Suits = func(c cluster.Cluster) error {
		for _, kind := range d.kinds() {
			if err := c.(cluster.Degrader).Degrades(context.Background(), kind); err != nil {
				return fmt.Errorf("%s does not work in %s: %w", f.Name, c.Environment(), err)
			}
		}
		return nil
	}
	f.Takes, f.Do = []nemesis.Resource{nemesis.ClaimLinks}, d.install
	return f
}

// kinds returns the disturbances that the fault may apply. If there are several, each injection picks one at random.
func (d degradation) kinds() []cluster.Disturbance {
	if d.of.Kind == "" {
		return []cluster.Disturbance{cluster.Silence, cluster.Refuse}
	}
	return []cluster.Disturbance{d.of.Kind}
}

func (d degradation) install(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	c, of := s.Cluster, d.of
	nodes := nemesis.IDs(c)
	targets, links := nodes, nemesis.AllLinks(nodes)
	if kinds := d.kinds(); len(kinds) > 1 {
		of.Kind = kinds[s.Rand.IntN(len(kinds))]
	}
	if selected := s.Rand.IntN(3); selected > 0 || d.one {
		targets = []string{s.Leader}
		if selected == 2 {
			targets = nemesis.AFollower(s)
		}
		links = nemesis.Between(targets, nemesis.Without(nodes, targets...))
	}
	b := &degradedLinks{Cluster: c, of: of, links: links,
		others: nemesis.LinksWithout(nemesis.AllLinks(nodes), links)}
	network, left := c.(cluster.Degrader), slices.Clone(links) // left holds the links that may still be degraded
	outcome := nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: targets, Links: links, Degradation: &of}
	err := network.Degrade(ctx, links, of)
	if err == nil {
		outcome.Measurements, err = b.measured(ctx, checkDegraded)
	}
	return nemesis.Cleanup{By: b.Executor, Undo: func(ctx context.Context, healed *nemesis.Outcome) (err error) {
		healed.Targets, healed.Links, healed.Degradation = targets, links, &of
		failed := nemesis.AllOrEach(left, func(links []cluster.Link) error { return network.Repair(ctx, links, of.Kind) })
		if failed == nil {
			left = nil
		}
		if healed.Measurements, err = b.measured(ctx, recovered); err != nil {
			return errors.Join(failed, err)
		}
		left = nil
		return nil
	}}, outcome.Unless(err)
}

// degradedLinks is a set of degraded links.
type degradedLinks struct {
	nemesis.Executor
	of     cluster.Degradation
	links  []cluster.Link
	others []cluster.Link // must be unaffected
}

// measured repeats the measurement until judge accepts every degraded link and the other links are unaffected.
func (b *degradedLinks) measured(ctx context.Context, accept func(cluster.Degradation, cluster.Measurement) error) (
	all []cluster.Measurement, err error) {
	err = b.ProveWithin(ctx, nemesis.MeasureTime, func(ctx context.Context) error {
		latest, failure := b.measure(ctx, b.links, accept)
		if latest != nil {
			all = latest
		}
		if failure != nil {
			return failure
		}
		return b.spared(ctx)
	})
	return all, err
}

// measure measures those links whose nodes are still in the cluster, and returns the first error from judge.
func (b *degradedLinks) measure(ctx context.Context, links []cluster.Link,
	accept func(cluster.Degradation, cluster.Measurement) error) ([]cluster.Measurement, error) {
	found, err := b.Cluster.(cluster.Degrader).Measure(ctx, nemesis.PresentLinks(b.Cluster, links), b.of.Kind,
		sample(b.of))
	if err != nil {
		return nil, err
	}
	for _, m := range found {
		if err := accept(b.of, m); err != nil {
			return found, fmt.Errorf("%s: %w", m.Link, err)
		}
	}
	return found, nil
}

// spared checks that the other links are unaffected.
func (b *degradedLinks) spared(ctx context.Context) error {
	others := nemesis.PresentLinks(b.Cluster, b.others)
	if len(others) == 0 {
		return nil
	}
	switch b.of.Kind {
	case cluster.Loss, cluster.Duplicate, cluster.Corrupt:
		_, err := b.measure(ctx, others, recovered)
		return err
	}
	probes, can := b.Cluster.(cluster.Partitioner)
	if !can { // the environment cannot probe links
		return nil
	}
	found, err := probes.Probe(ctx, others)
	if err != nil {
		return err
	}
	return nemesis.WrongProbe(found, func(cluster.Link) bool { return true })
}

// Degradations lists the faults that degrade links.
var Degradations = []nemesis.Fault{
	degradation{
		of: cluster.Degradation{Kind: cluster.Loss, Share: 0.2}, parameter: Shares(0.01, 0.9), quorum: atMostOneFifth,
	}.on(nemesis.Fault{
		Name: "loss", Summary: "drop a fraction of the packets between nodes", Proof: lossProof,
		Details: "nftables drops the packets at the receiver (`numgen random`).",
	}),
	degradation{
		of: cluster.Degradation{Kind: cluster.Duplicate, Share: 0.2}, parameter: Shares(0.01, 1), quorum: always,
	}.on(nemesis.Fault{
		Name: "duplicate", Summary: "deliver a fraction of the packets twice",
		Proof:   "the fraction of test datagrams that arrive twice on each link",
		Details: "nftables duplicates the packets at the sender (`dup`).",
	}),
	degradation{
		of: cluster.Degradation{Kind: cluster.Corrupt, Share: 0.1}, parameter: Shares(0.01, 0.9), quorum: atMostOneFifth,
	}.on(nemesis.Fault{
		Name: "corrupt", Summary: "corrupt a fraction of the packets, so that the receiver drops them",
		Details: "nftables changes a byte of the IP header at the receiver's interface, before the kernel verifies the " +
			"checksum. Corruption at any later point could reach the process, because virtual interfaces skip checksums.",
		Proof: lossProof + ", and a matching count of checksum errors in the receiver's kernel",
	}),
	degradation{
		of: cluster.Degradation{Kind: cluster.Limit, Rate: 100}, parameter: packetRate, quorum: never,
	}.on(nemesis.Fault{
		Name: "rate", Summary: "limit the packet rate to less than a busy cluster needs, and drop the " +
			"excess", Proof: rateProof,
		Details: "nftables drops the packets at the receiver (`limit`).",
	}),
	degradation{
		of: cluster.Degradation{Kind: cluster.Limit, Rate: 10}, parameter: packetRate, quorum: never,
	}.on(nemesis.Fault{
		Name:    "slow",
		Summary: "allow only a few packets per second: connections stay open, but almost no data arrives",
		Proof:   rateProof,
		Details: "As `rate`.",
	}),
	degradation{
		of: cluster.Degradation{Kind: cluster.Delay, Delay: 50 * time.Millisecond}, parameter: Delays(minDelay, maxDelay),
		quorum: func(d cluster.Degradation) bool { return d.Delay <= 100*time.Millisecond },
	}.on(nemesis.Fault{
		Name: "delay", Summary: "delay all packets by varying amounts", Details: nemesis.NetemQueue,
		Proof: "the median latency of test datagrams",
	}),
	degradation{
		of:        cluster.Degradation{Kind: cluster.Reorder, Share: 0.2, Delay: 20 * time.Millisecond},
		parameter: Shares(0.01, 0.9),
		quorum:    always,
	}.on(nemesis.Fault{
		Name: "reorder", Summary: "delay a fraction of the packets, so that later packets overtake them", Details: nemesis.NetemQueue,
		Proof: "the fraction of test datagrams that are reordered on each link",
	}),
	degradation{parameter: openConnections, quorum: always, one: true}.on(nemesis.Fault{
		Name:    "half-open",
		Summary: "refuse new connections of one node; its existing connections either go silent or keep working",
		Details: "nftables resets or drops packets based on their TCP " +
			"flags.", Proof: "the behavior of an existing connection " +
			"and of a new one",
	}),
}

// Shares returns a parameter for a fraction of packets, written as 20% or 0.2.
func Shares(least, most float64) nemesis.Parameter[cluster.Degradation] {
	return nemesis.Parameter[cluster.Degradation]{
		Meaning: fmt.Sprintf("a fraction from %s to %s", percent(least), percent(most)),
		Show:    func(d cluster.Degradation) string { return percent(d.Share) },
		Set: func(d cluster.Degradation, value string) (cluster.Degradation, bool) {
			number, hundredths := strings.CutSuffix(value, "%")
			share, err := strconv.ParseFloat(number, 64)
			if hundredths {
				share /= 100
			}
			d.Share = math.Round(share*1e4) / 1e4 // packet sampling has a resolution of 1/10,000
			return d, err == nil && d.Share >= least && d.Share <= most
		},
	}
}

func percent(share float64) string {
	return strconv.FormatFloat(math.Round(share*1e4)/1e2, 'f', -1, 64) + "%"
}

const maxPacketRate = 500

// packetRate is a number of packets per second: 100/s.
var packetRate = nemesis.Parameter[cluster.Degradation]{
	Meaning: fmt.Sprintf("a packet rate from 1/s to %d/s", maxPacketRate),
	Show:    func(d cluster.Degradation) string { return fmt.Sprintf("%d/s", d.Rate) },
	Set: func(d cluster.Degradation, value string) (cluster.Degradation, bool) {
		number, each := strings.CutSuffix(value, "/s")
		rate, err := strconv.Atoi(number)
		d.Rate = rate
		return d, err == nil && each && rate >= 1 && rate <= maxPacketRate
	},
}

// The limits of a packet delay. A shorter delay is indistinguishable from the latency of a busy machine.
const (
	minDelay = 20 * time.Millisecond
	maxDelay = 500 * time.Millisecond
)

// Delays returns a parameter for a delay, such as 50ms.
func Delays(least, most time.Duration) nemesis.Parameter[cluster.Degradation] {
	return nemesis.Parameter[cluster.Degradation]{
		Meaning: fmt.Sprintf("a duration from %v to %v", least, most),
		Show:    func(d cluster.Degradation) string { return d.Delay.String() },
		Set: func(d cluster.Degradation, value string) (cluster.Degradation, bool) {
			delay, err := plaintext.ParseDuration(value)
			d.Delay = delay.Round(time.Millisecond)
			return d, err == nil && d.Delay >= least && d.Delay <= most
		},
	}
}

// openConnections is the parameter of half-open. It selects what happens to established connections.
var openConnections = nemesis.Parameter[cluster.Degradation]{
	Meaning: fmt.Sprintf("%s (existing connections go silent) or %s (they keep "+
		"working)", cluster.Silence, cluster.Refuse) +
		nemesis.OrDrawn,
	Wrong: fmt.Sprintf("neither %s nor %s", cluster.Silence, cluster.Refuse),
	Show:  func(d cluster.Degradation) string { return string(d.Kind) },
	Set: func(d cluster.Degradation, value string) (cluster.Degradation, bool) {
		d.Kind = cluster.Disturbance(value)
		return d, d.Kind == cluster.Silence || d.Kind == cluster.Refuse
	},
}
