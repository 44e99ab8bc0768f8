package docker

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/moby/client"

	"coup/cluster"
)

// composeUp builds and starts the services of a Compose file as a project named after the run, and returns the
// attachment to its nodes. Everything that it creates gets the run's labels, by which it is later removed.
func (a *attached) composeUp(ctx context.Context, to cluster.Attachment) (cluster.Attachment, error) {
	to.Project = strings.ReplaceAll(strings.ToLower(containerName(a.Options.Run)), ".", "-")
	f, err := readCompose(ctx, to.Compose, to.Project)
	if err != nil {
		return to, err
	}
	if to.Services, err = f.nodeServices(to.Services); err != nil {
		return to, fmt.Errorf("docker: %s: %w", to.Compose, err)
	}
	up := func(override composeFile, options ...string) error {
		labels := filepath.Join(a.Options.Dir, "compose-labels.yaml")
		text, err := json.Marshal(override)
		if err != nil {
			return err
		}
		if err := os.WriteFile(labels, text, 0o644); err != nil {
			return err
		}
		_, err = compose(ctx, to.Project, append(composeFiles(to.Compose), labels), append([]string{"up"}, options...)...)
		return err
	}
	labeled := f.labelOverride(a.labels)
	a.composed = f
	a.loses = f.restartObstacle(f.partsOf(to.Services))
	if a.loses != "" || !f.ownsVolumes(to.Services) || !a.servesDisks(ctx) {
		return to, up(labeled, "--build", "--detach")
	}
	if err := up(f.creationOverride(a.labels), "--build", "--no-start"); err != nil {
		return to, err
	}
	start := func() error { return up(labeled, "--no-recreate", "--detach") }
	return to, a.startOnDisks(ctx, f.partsOf(to.Services), start)
}

// creationOverride is like labelOverride, but also removes the conditions of depends_on. docker-compose 1 would wait
// for them forever when it only creates the containers.
func (f composeFile) creationOverride(labels map[string]string) composeFile {
	override := f.labelOverride(labels)
	for name, service := range f.Services {
		dependencies, _ := setting(service, "depends_on").(map[string]any)
		relaxed := map[string]any{}
		for other, dependency := range dependencies {
			if f.Services[other] != nil && setting(dependency, "condition") != "service_started" {
				relaxed[other] = map[string]any{"condition": "service_started"}
			}
		}
		if len(relaxed) > 0 {
			override.Services[name] = map[string]any{"labels": labels, "depends_on": relaxed}
		}
	}
	return override
}

// startOnDisks calls start while coup's file system is mounted over the volumes of the services' containers.
func (a *attached) startOnDisks(ctx context.Context, services []string, start func() error) error {
	list, err := a.client.ContainerList(ctx, client.ContainerListOptions{All: true,
		Filters: client.Filters{}.Add("label", composeProject+"="+a.composed.project)})
	if err != nil {
		return fmt.Errorf("docker: list the containers: %w", err)
	}
	if err := a.serveDisks(ctx, nil); err != nil {
		return err
	}
	for _, c := range list.Items {
		if !slices.Contains(services, c.Labels[composeService]) {
			continue
		}
		inner := start
		start = func() error {
			return a.volumesOf(nameOf(c)).mountDuring(ctx, &instance{engine: a.client, id: c.ID}, inner)
		}
	}
	return start()
}

// removeBuiltImages removes the images that Compose has named after the run's project. Their layers stay cached.
func (a *attached) removeBuiltImages(ctx context.Context) {
	for name, service := range a.composed.Services {
		if setting(service, "build") == nil {
			continue
		}
		for _, separator := range []string{"-", "_"} { // it depends on the version, so one of the two does not exist
			_, _ = a.client.ImageRemove(ctx, a.composed.project+separator+strings.ToLower(name), client.ImageRemoveOptions{})
		}
	}
}
