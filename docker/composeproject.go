package docker

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"coup/cluster"
	"coup/cluster/buildlog"
	"coup/docker/compose"
	"coup/internal/process"
)

// openCompose returns the project of an attachment and the services that are its nodes. It returns an error if a
// cluster would touch anything of the user's.
func openCompose(ctx context.Context, to cluster.Attachment) (p *compose.Project, owners []string, err error) {
	if p, err = compose.Open(ctx, to.Compose); err != nil {
		return nil, nil, fmt.Errorf("docker: %w", err)
	}
	if owners, err = p.NodeServices(to.Services); err == nil {
		err = p.Check(composeOptions(to))
	}
	if err != nil {
		return nil, nil, fmt.Errorf("docker: %s: %w", to.Compose, err)
	}
	return p, owners, nil
}

// sharedDataError explains why the nodes of a project cannot lose power on a machine that could cut it.
func sharedDataError(to cluster.Attachment) error {
	if to.Data == "" {
		return fmt.Errorf("%w: set `data` in the system file to their data directory", cluster.ErrDataOutOfReach)
	}
	return fmt.Errorf("%w: give each node a plain volume at %s that no other service uses and that `shared` does not list",
		cluster.ErrDataOutOfReach, to.Data)
}

func composeOptions(to cluster.Attachment) compose.Options {
	return compose.Options{Shared: to.Shared, Data: to.Data}
}

// countComposeNodes returns the number of nodes that a Compose file starts.
func countComposeNodes(ctx context.Context, to cluster.Attachment) (count int, err error) {
	p, owners, err := openCompose(ctx, to)
	for _, service := range owners {
		count += p.Replicas(service)
	}
	return count, err
}

// composeUp starts a private copy of a Compose project, and returns the attachment to its nodes. Everything that it
// creates gets the run's labels, by which it is later removed.
func (a *attached) composeUp(ctx context.Context, to cluster.Attachment) (cluster.Attachment, error) {
	p, owners, err := openCompose(ctx, to)
	if err != nil {
		return to, err
	}
	if len(to.Services) == 0 && len(p.Added) > 0 {
		a.caveats.warn("override", fmt.Sprintf("The services that only an override file has do not count as nodes: %s. "+
			"If they are nodes, list all of those in `nodes`.", strings.Join(p.Added, ", ")))
	}
	// The name is a part of host names, whose length is limited.
	a.project = "coup-" + strings.ToLower(rand.Text()[:12])
	to.Project, to.Services = a.project, owners
	a.nodeParts = p.PartsOf(owners)
	a.loses = composeRestartObstacle(p.File, a.nodeParts)

	log, err := os.OpenFile(filepath.Join(a.Options.Dir, composeLog), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return to, err
	}
	defer log.Close()
	var latest process.Tail
	if err = a.startCopy(ctx, p, to, io.MultiWriter(log, &latest)); err == nil || ctx.Err() != nil {
		return to, err
	}
	if latest.String() != "" {
		err = fmt.Errorf("%w:\n%s%s%s", err, buildlog.Excerpt(latest.String()), a.describeFailedStart(ctx),
			isolationAdvice(to))
	}
	return to, fmt.Errorf("docker: %s: %w", to.Compose, err)
}

// isolationAdvice returns a sentence with a leading space for a service that has failed, or "" if it does not apply.
func isolationAdvice(to cluster.Attachment) string {
	if to.Compose == "" || !composeOptions(to).Isolated() {
		return ""
	}
	return " " + compose.IsolationAdvice
}

// startCopy creates and starts the cluster's copy of p.
func (a *attached) startCopy(ctx context.Context, p *compose.Project, to cluster.Attachment, output io.Writer) error {
	options := composeOptions(to)
	built, err := p.Build(ctx, options, output) // usually, the system has done that
	if err != nil {
		return err
	}
	if err := a.checkAdvertisedPorts(ctx, p.File); err != nil {
		return err
	}
	release, err := a.awaitSubnets(ctx, p.Subnets(options))
	if err != nil {
		return err
	}
	defer release()
	target := compose.Target{Name: a.project, Labels: a.labels, Nodes: a.nodeParts}
	onDisks := a.loses == "" && p.OwnsVolumes(to.Services, options) && a.servesDisks(ctx)
	if onDisks && a.Options.LoseUnsynced {
		target.Separate = to.Services
	}
	if err := a.copyBindMounts(ctx, p.Copies(options), &target); err != nil {
		return err
	}
	private, err := p.Private(built, options, target)
	if err != nil {
		return err
	}
	start := func() error { return private.Start(ctx, output) }
	if !onDisks {
		return start()
	}
	if err := private.Create(ctx, output); err != nil {
		return err
	}
	return a.startOnDisks(ctx, p, target.Separate, options, start)
}

// checkAdvertisedPorts returns an error if the nodes may redirect clients to a running container of the user's.
func (a *attached) checkAdvertisedPorts(ctx context.Context, f compose.File) error {
	running, err := a.client.ContainerList(ctx, client.ContainerListOptions{})
	if err != nil {
		return fmt.Errorf("list the containers: %w", err)
	}
	for _, c := range running.Items {
		for _, port := range c.Ports {
			if f.Advertises(port.PublicPort) {
				return fmt.Errorf("the services may send clients to localhost:%d, where %s would get their requests. Stop that "+
					"container, or let the services advertise their host names", port.PublicPort, nameOf(c))
			}
		}
	}
	return nil
}

// subnetLock is held from the check that fixed subnets are free until they have been created.
var subnetLock = filepath.Join(os.TempDir(), fmt.Sprintf("coup-subnets-%d.lock", os.Getuid()))

// awaitSubnets waits while another run has one of the fixed subnets of a project. It returns an error if anything else
// has one. The caller must call release once it has created its networks.
func (a *attached) awaitSubnets(ctx context.Context, subnets []string) (release func(), err error) {
	if len(subnets) == 0 {
		return func() {}, nil
	}
	lock, err := os.OpenFile(subnetLock, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	for err == nil {
		if !process.IsContended(process.Lock(lock)) {
			var run string
			if run, err = a.subnetHolder(ctx, subnets); err != nil {
				break
			}
			if run == "" {
				return func() { _ = lock.Close() }, nil
			}
			a.Progress("waiting for %s, which has the fixed subnet of the project", run)
		}
		err = process.Sleep(ctx, 500*time.Millisecond)
	}
	_ = lock.Close()
	return nil, err
}

// subnetHolder returns the live run that has a network in one of the subnets, or "" if they are free.
func (a *attached) subnetHolder(ctx context.Context, subnets []string) (run string, err error) {
	networks, err := a.client.NetworkList(ctx, client.NetworkListOptions{})
	if err != nil {
		return "", fmt.Errorf("list the networks: %w", err)
	}
	for _, subnet := range subnets {
		wanted, _ := netip.ParsePrefix(subnet) // Compose reports an invalid one
		for _, n := range networks.Items {
			for _, used := range n.IPAM.Config {
				if !used.Subnet.Overlaps(wanted) {
					continue
				}
				if n.Labels[labelRun] == "" || orphaned(n.Labels) {
					return "", fmt.Errorf("the network %s has the fixed subnet %s, so a run cannot have its own. Remove that "+
						"network, as `docker compose down` or `coup clean` does, or let the nodes use host names", n.Name, subnet)
				}
				run = n.Labels[labelRun]
			}
		}
	}
	return run, nil
}

// projectContainers returns the containers of the project that coup has started.
func (a *attached) projectContainers(ctx context.Context) ([]container.Summary, error) {
	list, err := a.client.ContainerList(ctx, client.ContainerListOptions{All: true,
		Filters: client.Filters{}.Add("label", composeProject+"="+a.project)})
	if err != nil {
		return nil, fmt.Errorf("list the containers: %w", err)
	}
	slices.SortFunc(list.Items, func(x, y container.Summary) int { return strings.Compare(nameOf(x), nameOf(y)) })
	return list.Items, nil
}

// startOnDisks calls start while coup's file system is mounted over the volumes of the nodes' containers. separate is
// as in compose.Target.
func (a *attached) startOnDisks(ctx context.Context, p *compose.Project, separate []string, o compose.Options,
	start func() error) error {
	all, err := a.projectContainers(ctx)
	if err != nil {
		return err
	}
	if err := a.serveDisks(ctx, nil); err != nil {
		return err
	}
	for _, c := range all {
		if !slices.Contains(a.nodeParts, c.Labels[composeService]) {
			continue
		}
		if err := a.copyOwner(ctx, p.SeparatedData(c.Labels[composeService], separate, o), c.ID, o.Data); err != nil {
			return fmt.Errorf("prepare %s in %s: %w", o.Data, nameOf(c), err)
		}
		served := a.volumesOf(nameOf(c))
		served.except = p.CommonVolumes(c.Labels[composeService], separate, o)
		inner := start
		start = func() error {
			err := served.mountDuring(ctx, &instance{engine: a.client, id: c.ID}, inner)
			if err != nil || !p.IsPrepared(c.Labels[composeService]) {
				return err
			}
			return served.agent.Order(ctx, "Persist", served.name) // a kill must lose only what the node wrote
		}
	}
	return start()
}
