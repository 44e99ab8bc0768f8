package kubernetes

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/cluster/kubernetes/helper"
	"coup/cluster/kubernetes/kubeapi"
	"coup/cluster/nodes"
	"coup/cluster/packet"
)

// trialPatience is how long a trial waits for a stream to a running helper, and for probes between two helpers. It is
// as long as a run would wait for a stream.
const trialPatience = maxOutage

// portsRemedy says how to open the ports that the helpers use among themselves.
var portsRemedy = fmt.Sprintf("let the pods reach each other on UDP port %d and on the TCP ports %[1]d and %d, as "+
	"deploy/kubernetes/network-policy-*.yaml do", packet.ProbePort, helper.WitnessPort)

// trialPods returns one pod of each machine, and at least two. That covers every architecture and every kernel,
// although the Role cannot read the machines' Node objects.
func trialPods(pods []kubeapi.Pod) (chosen []kubeapi.Pod) {
	seen := map[string]bool{}
	for _, p := range pods {
		if !seen[p.Spec.NodeName] {
			chosen, seen[p.Spec.NodeName] = append(chosen, p), p.Spec.NodeName != ""
		}
	}
	if len(chosen) == 1 && len(pods) > 1 {
		return pods[:2]
	}
	return chosen
}

// A trial is a server that runs in a pod only to test what a run would need there.
type trial struct {
	*link
	noHelper, noStream error
	features           []cluster.Capability
}

// try tests the helper image, the streams, the kernels and the links between pods. It injects no fault.
func (found *survey) try(ctx context.Context, api *kubeapi.Client, s cluster.Pods, patience time.Duration) {
	var trials []*trial
	var names []string
	for _, p := range trialPods(found.pods) {
		l := newLink(context.WithoutCancel(ctx), api, s, p, newName(trialPrefix), found.privilege)
		trials, names = append(trials, &trial{link: l}), append(names, p.Name)
	}
	defer func() { _ = nodes.Each(trials, func(t *trial) error { return t.end(ctx) }) }() // or else its lease expires
	_ = nodes.Each(trials, func(t *trial) error { t.start(ctx, patience); return nil })
	var noHelper, noStream error
	for _, t := range trials {
		noHelper, noStream = cmp.Or(noHelper, t.noHelper), cmp.Or(noStream, t.noStream)
	}
	found.add("helper", false, "it runs on each machine, in "+strings.Join(names, " "),
		"name an image that has a static build of this coup at /coup for each machine's architecture, and that the "+
			"pods' own pull secrets can pull; see deploy/kubernetes/helper.Dockerfile", noHelper)
	if noHelper != nil {
		return
	}
	found.add("stream", false, "exec reaches the helpers",
		"check that `kubectl exec` works in the namespace", noStream)
	if noStream != nil || found.privilege != privileged {
		return
	}
	for _, c := range commonFeatures(trials) {
		if found.capabilities = append(found.capabilities, c); c.Name == helper.FilterFeature && !c.OK {
			found.privilege = rootOnly
			found.network = fmt.Errorf("%s, but %s", c.Remedy, c.Detail)
		}
	}
	if found.network == nil && len(trials) > 1 {
		found.add("link", false, "probes pass between "+names[0]+" and "+names[1], portsRemedy,
			probeLink(ctx, trials[0].link, trials[1].link, patience))
	}
}

// start adds the server, waits until it responds, and asks for the kernel's features.
func (t *trial) start(ctx context.Context, patience time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, attachTime)
	defer cancel()
	t.noHelper = addEphemeral(ctx, t.api, t.pod, false, serverSpec(t.settings, t.pod, t.server, t.privilege))
	if t.noHelper != nil {
		return
	}
	var running time.Time
	p, current := t.pod, poller(ctx, t.api, t.pod)
	err := await(ctx, func() (done bool, err error) {
		if status, beat := t.latest(); !beat.IsZero() {
			return true, checkProtocol(t.settings.HelperImage, status.Protocol)
		}
		if p, err = current(); err != nil {
			return false, err
		}
		if running.IsZero() && p.StatusOf(t.server).State.Running != nil {
			running = time.Now()
			go t.keepAlive()
		}
		if !running.IsZero() && time.Since(running) > patience && t.failed() {
			t.noStream = t.problem(p)
		}
		return t.noStream != nil, t.serverFailure(p)
	})
	if err != nil && ctx.Err() != nil {
		err = t.problem(t.pod)
	}
	if err != nil {
		t.noHelper = fmt.Errorf("%w%s", err, onMachine(t.pod))
	} else if t.noStream == nil && t.privilege == privileged {
		t.features, t.noStream = t.Packets().Features(ctx)
	}
}

func onMachine(p kubeapi.Pod) string {
	if p.Spec.NodeName == "" {
		return ""
	}
	return " (on the machine " + p.Spec.NodeName + ")"
}

// end makes a server that has responded exit, also after an interrupt.
func (t *trial) end(ctx context.Context) error {
	defer t.close()
	if _, beat := t.latest(); beat.IsZero() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), helper.Lease)
	defer cancel()
	return t.quitAndWait(ctx)
}

// commonFeatures returns the features of the kernels. One is missing if any machine lacks it.
func commonFeatures(trials []*trial) (all []cluster.Capability) {
	for _, t := range trials {
		for _, c := range t.features {
			if !c.OK {
				c.Detail += onMachine(t.pod)
			}
			if i := slices.IndexFunc(all, func(other cluster.Capability) bool { return other.Name == c.Name }); i < 0 {
				all = append(all, c)
			} else if all[i].OK {
				all[i] = c
			}
		}
	}
	return all
}

// probeLink tests each port that the helpers of two pods use, in both directions.
func probeLink(ctx context.Context, a, b *link, patience time.Duration) error {
	members := map[string]packet.Member{}
	for _, l := range []*link{a, b} {
		address, err := netip.ParseAddr(l.pod.Status.PodIP)
		if err != nil {
			return err
		}
		members[l.pod.Name] = packet.Member{Address: address, Endpoint: l.Packets()}
	}
	if err := packet.NewNetwork(members).Settle(ctx, patience); err != nil {
		return fmt.Errorf("UDP port %d is closed between %s and %s: %w", packet.ProbePort, a.pod.Name, b.pod.Name, err)
	}
	for _, ends := range [][2]*link{{a, b}, {b, a}} {
		for _, port := range []int{packet.ProbePort, helper.WitnessPort} {
			if err := probePort(ctx, ends[0], ends[1], port); err != nil {
				return err
			}
		}
	}
	return nil
}

func probePort(ctx context.Context, from, to *link, port int) error {
	const attempts = 5 // one may time out on a busy machine
	for range attempts {
		if result, err := from.Reach(ctx, to.address(port)); err != nil || result == cluster.Carries {
			return err
		}
	}
	return fmt.Errorf("TCP port %d is closed from %s to %s", port, from.pod.Name, to.pod.Name)
}

// address returns the address of one of the pod's ports.
func (l *link) address(port int) string {
	return net.JoinHostPort(l.pod.Status.PodIP, fmt.Sprint(port))
}
