package docker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"coup/cluster/buildlog"
)

// The files of a Compose project in a run's directory.
const (
	composeLog  = "compose.log" // the output of Compose
	serviceLogs = "services"    // a directory with the logs that no node has
)

// saveServiceLogs stores the logs of a Compose project that is about to be removed. The nodes have their own logs,
// unless the start has failed.
func (a *attached) saveServiceLogs(ctx context.Context) error {
	if a.project == "" {
		return nil
	}
	all, err := a.projectContainers(ctx)
	for _, c := range all {
		if a.started && slices.Contains(a.nodeParts, c.Labels[composeService]) {
			continue
		}
		name := c.Labels[composeService] + "-" + c.Labels[composeNumber] + ".log"
		err = errors.Join(err, a.saveLog(ctx, c.ID, filepath.Join(a.Options.Dir, serviceLogs, name)))
	}
	return err
}

func (a *attached) saveLog(ctx context.Context, id, path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	err = readLog(ctx, a.client, id, client.ContainerLogsOptions{}, func(_ time.Time, text []byte) error {
		_, err := file.Write(text)
		return err
	})
	if err != nil { // some log drivers keep nothing, which is no fault of the run
		_, err = fmt.Fprintln(file, "coup could not read the rest of this log:", err)
	}
	return errors.Join(err, file.Close())
}

// describeFailedStart returns lines that name the failed services, and say where the logs are.
func (a *attached) describeFailedStart(ctx context.Context) string {
	return fmt.Sprintf("%s\nThe whole output of Compose is in %s, and the services' logs are in %s beside it.",
		a.describeFailedServices(ctx), filepath.Join(a.Options.Dir, composeLog), serviceLogs)
}

// describeFailedServices returns a paragraph for each of the first containers that have failed.
func (a *attached) describeFailedServices(ctx context.Context) string {
	const most = 3
	var paragraphs []string
	all, _ := a.projectContainers(ctx) // the caller has an error to report already
	for _, c := range all {
		found, err := inspect(ctx, a.client, c.ID)
		if err != nil || len(paragraphs) == most {
			continue
		}
		output := strings.Join(lastLines(ctx, a.client, c.ID), "\n")
		var how string
		switch state := found.State; {
		case state.ExitCode != 0:
			how = "exited (" + exitText(state.ExitCode) + ")"
		case found.RestartCount > 0:
			how = "keeps exiting"
		case state.Health != nil && state.Health.Status == container.Unhealthy:
			how = "is unhealthy"
			if checks := state.Health.Log; len(checks) > 0 && state.Running {
				output += "\nhealth check: " + checks[len(checks)-1].Output
			}
		default:
			continue
		}
		paragraphs = append(paragraphs, fmt.Sprintf("\nThe service %s %s:\n%s", c.Labels[composeService], how,
			buildlog.Excerpt(output)))
	}
	return strings.Join(paragraphs, "")
}
