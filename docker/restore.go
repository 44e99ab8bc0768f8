package docker

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"coup/docker/agent"
)

// restoreContainers restores the containers that a helper serves: each is running, on its original volumes, without
// packet rules. It needs only the helper's labels, so it also works for a run that was killed.
func restoreContainers(ctx context.Context, c *client.Client, helper container.Summary) error {
	disks, needed := helper.Labels[labelOwns] == ownsDisks, false
	if disks {
		var err error
		if needed, err = leaveVolumes(ctx, c, helper); err != nil {
			return err
		}
	}
	for _, id := range strings.FieldsFunc(helper.Labels[labelGuest], func(r rune) bool { return r == ',' }) {
		found, err := inspect(ctx, c, id)
		if gone(err) {
			continue // a container started with --rm is removed when it exits
		}
		if err == nil && found.State.Paused {
			_, err = c.ContainerUnpause(ctx, id, client.ContainerUnpauseOptions{})
		}
		switch {
		case err != nil || found.Config.Labels[labelRun] != "":
		case !found.State.Running:
			_, err = c.ContainerStart(ctx, id, client.ContainerStartOptions{})
		case disks && needed:
			_, err = c.ContainerRestart(ctx, id, client.ContainerRestartOptions{})
		}
		if err != nil {
			return fmt.Errorf("%s: %w", strings.TrimPrefix(found.Name, "/"), err)
		}
	}
	if disks || helper.State != container.StateRunning {
		return nil // a stopped helper's network namespace is gone, with all rules
	}
	return execute(ctx, c, helper.ID, agent.Clear)
}

// leaveVolumes reports whether containers may still be using a disk helper's file system. A helper exits with code 0
// once none is. A helper that was killed is started once more, to unmount what it had mounted over the volumes of
// containers that were about to start.
func leaveVolumes(ctx context.Context, c *client.Client, helper container.Summary) (needed bool, err error) {
	found, err := inspect(ctx, c, helper.ID)
	if err != nil || found.State.Running || found.State.ExitCode == 0 {
		return found.State.Running, err
	}
	stream, err := c.ContainerAttach(ctx, helper.ID, client.ContainerAttachOptions{Stream: true, Stdin: true})
	if err != nil {
		return true, err
	}
	defer stream.Close()
	if _, err := c.ContainerStart(ctx, helper.ID, client.ContainerStartOptions{}); err != nil {
		return true, err
	}
	if err := stream.CloseWrite(); err != nil { // tells the helper that coup is gone
		return true, err
	}
	_, err = wait(ctx, c, helper.ID)
	return true, err
}

// execute runs the agent in another role inside a helper container, and waits for it to exit.
func execute(ctx context.Context, c *client.Client, helper, role string) error {
	_, err := command(ctx, c, helper, slices.Concat(agentCommand, []string{role}))
	return err
}
