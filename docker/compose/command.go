package compose

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"

	"coup/cluster/buildlog"
	"coup/internal/process"
)

// A tool runs Compose in the directory of a project.
type tool struct {
	words []string
	dir   string
}

// findTool returns `docker compose`, or `docker-compose` if only that is installed.
func findTool(ctx context.Context, dir string) (tool, error) {
	if exec.CommandContext(ctx, "docker", "compose", "version").Run() == nil {
		return tool{[]string{"docker", "compose"}, dir}, nil
	}
	if _, err := exec.LookPath("docker-compose"); err != nil {
		return tool{}, errors.New("neither `docker compose` nor `docker-compose` is installed")
	}
	return tool{[]string{"docker-compose"}, dir}, nil
}

// standalone reports whether this may be docker-compose 1.
func (t tool) standalone() bool { return len(t.words) == 1 }

func (t tool) command(ctx context.Context, arguments ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, t.words[0], slices.Concat(t.words[1:], arguments)...)
	c.Dir = t.dir
	// The system file has chosen the project.
	c.Env = slices.DeleteFunc(c.Environ(), func(v string) bool { return strings.HasPrefix(v, "COMPOSE_FILE=") })
	return c
}

// answer runs a command, and returns its standard output and its warnings.
func (t tool) answer(c *exec.Cmd) (text, warnings string, err error) {
	var out process.Output
	var stderr process.Tail
	c.Stdout, c.Stderr = &out, &stderr
	if err := c.Run(); err != nil {
		return "", "", fmt.Errorf("%s: %w:\n%s", strings.Join(c.Args, " "), cmp.Or(out.Err(), err),
			buildlog.Excerpt(stderr.String()))
	}
	return out.String(), stderr.String(), nil
}

// commandOn returns a command for a project that has no file. None is written, because a resolved project contains the
// secrets of its environment, and CI publishes a run's directory.
func (t tool) commandOn(ctx context.Context, f File, output io.Writer, arguments ...string) (*exec.Cmd, error) {
	text, err := f.encode()
	if err != nil {
		return nil, err
	}
	c := t.command(ctx, append([]string{"-p", f.Name, "--project-directory", t.dir, "-f", "-"}, arguments...)...)
	c.Stdin = bytes.NewReader(text)
	c.Stdout, c.Stderr = output, output
	return c, nil
}
