package docker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"coup/cluster"
	"coup/internal/plaintext"
	"coup/internal/process"
)

// composeFile holds the parts of a Compose file that coup needs.
type composeFile struct {
	Version  string         `yaml:"version" json:"version,omitempty"`
	Services map[string]any `yaml:"services" json:"services"`
	Networks map[string]any `yaml:"networks" json:"networks"`
	Volumes  map[string]any `yaml:"volumes" json:"volumes"`
}

// compose runs `docker compose`, or `docker-compose` if only that is installed.
func compose(ctx context.Context, arguments ...string) ([]byte, error) {
	command := []string{"docker", "compose"}
	if exec.CommandContext(ctx, "docker", "compose", "version").Run() != nil {
		if _, err := exec.LookPath("docker-compose"); err != nil {
			return nil, errors.New("docker: neither `docker compose` nor `docker-compose` is installed")
		}
		command = []string{"docker-compose"}
	}
	var out process.Output
	var stderr process.Tail
	c := exec.CommandContext(ctx, command[0], append(command[1:], arguments...)...)
	c.Stdout, c.Stderr = &out, &stderr
	if err := c.Run(); err != nil {
		err = cmp.Or(out.Err(), err)
		return nil, fmt.Errorf("docker: %s %s: %w: %s", strings.Join(command, " "), strings.Join(arguments, " "), err,
			cluster.SummarizeOutput(stderr.String()))
	}
	return []byte(out.String()), nil
}

// readCompose returns a Compose file as resolved by `docker compose config`.
func readCompose(ctx context.Context, path string, options ...string) (f composeFile, err error) {
	written, err := plaintext.ReadConfig(path) // first, so that Compose never gets a file that is too large
	if err != nil {
		return f, fmt.Errorf("docker: %w", err)
	}
	text, err := compose(ctx, append(options, "-f", path, "config")...)
	if err != nil {
		return f, err
	}
	if err := yaml.Unmarshal(text, &f); err != nil {
		return f, fmt.Errorf("docker: %s: %w", path, err)
	}
	// An override file must have the same version as the original, if that has one.
	var own struct {
		Version string `yaml:"version"`
	}
	err = yaml.Unmarshal(written, &own)
	f.Version = own.Version
	return f, err
}

// composeServices returns the services of a Compose file that are nodes.
func composeServices(ctx context.Context, a cluster.Attachment) ([]string, error) {
	f, err := readCompose(ctx, a.Compose)
	if err != nil {
		return nil, err
	}
	all := slices.Sorted(maps.Keys(f.Services))
	for _, s := range a.Services {
		if f.Services[s] == nil {
			return nil, fmt.Errorf("docker: %s has no service %s: it has %s", a.Compose, s, strings.Join(all, ", "))
		}
	}
	if len(a.Services) > 0 {
		return a.Services, nil
	}
	return all, nil
}

// labelOverride returns an override file that adds labels to everything that f creates. It repeats the full definitions
// of networks and volumes, because docker-compose 1 replaces those instead of merging them.
func (f composeFile) labelOverride(labels map[string]string) composeFile {
	second := composeFile{f.Version, map[string]any{}, map[string]any{}, map[string]any{}}
	for name := range f.Services {
		second.Services[name] = map[string]any{"labels": labels}
	}
	if f.Networks == nil {
		f.Networks = map[string]any{"default": nil}
	}
	whole := func(things, into map[string]any) {
		for name, thing := range things {
			has, _ := thing.(map[string]any)
			if has["external"] != nil && has["external"] != false {
				continue
			}
			all := map[string]any{}
			maps.Copy(all, has)
			own, _ := has["labels"].(map[string]any)
			marks := map[string]any{}
			maps.Copy(marks, own)
			for label, value := range labels {
				marks[label] = value
			}
			all["labels"] = marks
			into[name] = all
		}
	}
	whole(f.Networks, second.Networks)
	whole(f.Volumes, second.Volumes)
	return second
}

// composeUp starts the services of a Compose file as a project named after the run. Everything that it creates gets the
// run's labels, by which it is later removed.
func (a *attached) composeUp(ctx context.Context, path string) (project string, err error) {
	project = strings.ReplaceAll(strings.ToLower(containerName(a.Options.Run)), ".", "-")
	f, err := readCompose(ctx, path, "-p", project) // newer versions derive network names from the project
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(f.labelOverride(a.labels))
	if err != nil {
		return "", err
	}
	labels := filepath.Join(a.Options.Dir, "compose-labels.yaml")
	if err := os.WriteFile(labels, text, 0o644); err != nil {
		return "", err
	}
	_, err = compose(ctx, "-p", project, "-f", path, "-f", labels, "up", "-d")
	return project, err
}
