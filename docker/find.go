package docker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"coup/cluster"
)

// The labels that Compose puts on its containers.
const (
	composeProject = "com.docker.compose.project"
	composeService = "com.docker.compose.service"
	composeNumber  = "com.docker.compose.container-number"
	composeOneOff  = "com.docker.compose.oneoff"
)

// A foundNode is a node to attach to: the containers that share a network namespace, its owner first.
type foundNode struct {
	parts []container.InspectResponse
	loses string // why it cannot be killed; see restartObstacle
}

// traits returns the system's traits with the client port of this node.
func (n foundNode) traits(t cluster.Traits) cluster.Traits {
	for _, p := range n.parts {
		t.Port = cmp.Or(t.Attached.ServicePorts[p.Config.Labels[composeService]], t.Port)
	}
	return t
}

// killObstacle returns why any of the nodes cannot be killed, or "" if all can.
func killObstacle(nodes []foundNode) string {
	for _, n := range nodes {
		if n.loses != "" {
			return n.loses
		}
	}
	return ""
}

// sharesProcesses reports whether a node has a container without a PID namespace of its own.
func sharesProcesses(n foundNode) bool {
	return slices.ContainsFunc(n.parts, func(c container.InspectResponse) bool {
		return c.HostConfig.PidMode.IsHost() || c.HostConfig.PidMode.IsContainer()
	})
}

// Attachable returns the number of nodes in an attachment. It returns an error if faults cannot be injected into its
// containers.
func Attachable(ctx context.Context, a cluster.Attachment) (int, error) {
	if a.Compose != "" {
		return countComposeNodes(ctx, a)
	}
	engine, err := dial(ctx)
	if err != nil {
		return 0, err
	}
	nodes, err := find(ctx, engine, a)
	return len(nodes), err
}

// find returns the nodes that an attachment names.
func find(ctx context.Context, c *client.Client, a cluster.Attachment) (nodes []foundNode, err error) {
	list, err := c.ContainerList(ctx, client.ContainerListOptions{All: true})
	if err != nil {
		return nil, fmt.Errorf("docker: list the containers: %w", err)
	}
	wanted, err := chosen(list.Items, a)
	if err != nil {
		return nil, err
	}
	var owners []string
	for _, w := range wanted {
		owner, err := ownerOf(list.Items, w)
		if err != nil {
			return nil, err
		}
		if slices.Contains(owners, owner.ID) {
			continue
		}
		owners = append(owners, owner.ID)
		node := foundNode{}
		for _, other := range list.Items {
			at, err := ownerOf(list.Items, other)
			if err != nil || at.ID != owner.ID || other.ID != owner.ID && other.State != container.StateRunning {
				continue
			}
			if run := other.Labels[labelRun]; other.Labels[labelGuest] != "" {
				return nil, fmt.Errorf("docker: the run %s is testing %s: wait for it to finish or, if it was killed, run `coup clean`",
					run, nameOf(owner))
			}
			part, err := inspect(ctx, c, other.ID)
			if err != nil {
				return nil, err
			}
			node.parts = append(node.parts, part)
			node.loses = cmp.Or(node.loses, restartObstacle(ctx, c, part))
		}
		slices.SortStableFunc(node.parts, func(x, y container.InspectResponse) int {
			return cmp.Compare(strconv.FormatBool(y.ID == owner.ID), strconv.FormatBool(x.ID == owner.ID))
		})
		if err := checkFaultable(node.parts[0]); err != nil {
			if state := node.parts[0].State; state.Status == container.StateExited || state.Restarting {
				return nil, explainExit(ctx, c, a, node.parts[0])
			}
			return nil, err
		}
		nodes = append(nodes, node)
	}
	return nodes, nil
}

// nodesAdvice is for a Compose project in which not every service may be a node.
const nodesAdvice = "If it is not a node, name the nodes' services in the system file: `nodes = [\"a\", \"b\"]`."

// explainExit returns the error for a node that has exited before the test.
func explainExit(ctx context.Context, c *client.Client, a cluster.Attachment, node container.InspectResponse) error {
	name := strings.TrimPrefix(node.Name, "/")
	text := fmt.Sprintf("%s is not running: start it with `docker start %[1]s`.", name)
	if a.Compose != "" { // the container is about to be removed
		text = fmt.Sprintf("the service %s is not running. If it tried to join too early, give it depends_on with the "+
			"condition service_healthy. Its whole log is in %s/ in the run's directory.", node.Config.Labels[composeService],
			serviceLogs)
	}
	if a.Project != "" || a.Compose != "" {
		text += " " + nodesAdvice + isolationAdvice(a)
	}
	output := strings.Join(lastLines(ctx, c, node.ID), "\n")
	return fmt.Errorf("docker: %s It exited with %s. Last log lines: %s", text, exitText(node.State.ExitCode),
		cluster.SummarizeOutput(output))
}

// chosen returns the containers that an attachment names, in the attachment's order.
func chosen(all []container.Summary, a cluster.Attachment) (wanted []container.Summary, err error) {
	for _, name := range a.Containers {
		i := slices.IndexFunc(all, func(c container.Summary) bool {
			return slices.Contains(c.Names, "/"+name) || len(name) >= 6 && strings.HasPrefix(c.ID, name)
		})
		if i < 0 {
			return nil, fmt.Errorf("docker: there is no container %s: `docker ps` lists the running ones", name)
		}
		wanted = append(wanted, all[i])
	}
	if a.Project == "" {
		return wanted, nil
	}
	var services []string
	for _, c := range all {
		service := c.Labels[composeService]
		if c.Labels[composeProject] != a.Project || strings.EqualFold(c.Labels[composeOneOff], "true") {
			continue
		}
		services = append(services, service)
		if len(a.Services) == 0 || slices.Contains(a.Services, service) {
			wanted = append(wanted, c)
		}
	}
	if len(services) == 0 {
		return nil, fmt.Errorf("docker: no container belongs to the project %s: start it with `docker compose -p %s up -d`",
			a.Project, a.Project)
	}
	for _, s := range a.Services {
		if !slices.Contains(services, s) {
			slices.Sort(services)
			return nil, fmt.Errorf("docker: the project %s has no service %s: it has %s", a.Project, s,
				strings.Join(slices.Compact(services), ", "))
		}
	}
	slices.SortFunc(wanted, func(x, y container.Summary) int {
		place := func(c container.Summary) int { return slices.Index(a.Services, c.Labels[composeService]) }
		number := func(c container.Summary) int { n, _ := strconv.Atoi(c.Labels[composeNumber]); return n }
		return cmp.Or(cmp.Compare(place(x), place(y)), cmp.Compare(x.Labels[composeService], y.Labels[composeService]),
			cmp.Compare(number(x), number(y)))
	})
	return wanted, nil
}

// ownerOf returns the container that owns c's network namespace, which is c itself unless it joined another container's
// namespace.
func ownerOf(all []container.Summary, c container.Summary) (container.Summary, error) {
	for range all {
		id, joined := strings.CutPrefix(c.HostConfig.NetworkMode, "container:")
		if !joined {
			break
		}
		i := slices.IndexFunc(all, func(o container.Summary) bool { return o.ID == id || slices.Contains(o.Names, "/"+id) })
		if i < 0 {
			return c, fmt.Errorf("docker: %s is in the network of the container %s, which is gone", nameOf(c), id)
		}
		c = all[i]
	}
	return c, nil
}

// checkFaultable returns an error if faults in this container would have no effect, or would affect something else.
func checkFaultable(c container.InspectResponse) error {
	name := strings.TrimPrefix(c.Name, "/")
	switch {
	case c.State.Paused:
		return fmt.Errorf("docker: %s is paused: resume it with `docker unpause %s`", name, name)
	case !c.State.Running || c.State.Restarting:
		return fmt.Errorf("docker: %s is not running: start it with `docker start %s`", name, name)
	case c.HostConfig.NetworkMode.IsHost():
		return fmt.Errorf(
			"docker: %s has network_mode host: a network partition would affect this whole machine. Give it a network of its own", name)
	case c.HostConfig.NetworkMode.IsNone():
		return fmt.Errorf("docker: %s has no network", name)
	}
	_, _, err := addressesOf(c)
	return err
}
