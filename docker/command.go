package docker

import (
	"context"
	"fmt"
	"strings"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/client"

	"coup/cluster"
	"coup/internal/process"
)

// command runs a command in a running container, with the container's user and environment, and returns its standard
// output. The daemon cannot cancel a command, so it may still be running after ctx is done.
func command(ctx context.Context, c *client.Client, container string, words []string) (string, error) {
	made, err := c.ExecCreate(ctx, container, client.ExecCreateOptions{AttachStdout: true, AttachStderr: true, Cmd: words})
	if err != nil {
		return "", err
	}
	stream, err := c.ExecAttach(ctx, made.ID, client.ExecAttachOptions{})
	if err != nil {
		return "", err
	}
	defer stream.Close()
	stop := context.AfterFunc(ctx, stream.Close)
	defer stop()
	var out process.Output
	var wrote process.Tail
	_, err = stdcopy.StdCopy(&out, &wrote, stream.Reader)
	if out.Err() != nil {
		return "", fmt.Errorf("%s: %w", strings.Join(words, " "), out.Err())
	}
	if ctx.Err() != nil {
		return "", fmt.Errorf("%s did not finish in time, and may still be running", strings.Join(words, " "))
	}
	if err != nil {
		return "", err
	}
	ended, err := c.ExecInspect(ctx, made.ID, client.ExecInspectOptions{})
	if err != nil {
		return "", err
	}
	if ended.ExitCode != 0 {
		return "", &cluster.CommandError{Command: words, Exit: exitText(ended.ExitCode),
			Wrote: cluster.SummarizeOutput(wrote.String(), out.String())}
	}
	return out.String(), nil
}

// Command implements nodes.Host. The command gets the container's environment variables.
func (b *instance) Command(words, _ []string) func(context.Context) (string, error) {
	id := b.id
	return func(ctx context.Context) (string, error) { return command(ctx, b.engine, id, words) }
}
