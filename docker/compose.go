package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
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

	project string // the name for which it was resolved
}

// hasComposePlugin reports whether `docker compose` is installed.
func hasComposePlugin(ctx context.Context) bool {
	return exec.CommandContext(ctx, "docker", "compose", "version").Run() == nil
}

// compose runs `docker compose`, or `docker-compose` if only that is installed.
func compose(ctx context.Context, project string, files []string, arguments ...string) ([]byte, error) {
	command := []string{"docker", "compose"}
	if !hasComposePlugin(ctx) {
		if _, err := exec.LookPath("docker-compose"); err != nil {
			return nil, errors.New("docker: neither `docker compose` nor `docker-compose` is installed")
		}
		command = []string{"docker-compose"}
	}
	command = append(command, "-p", project)
	for _, file := range files {
		command = append(command, "-f", file)
	}
	var out process.Output
	var stderr process.Tail
	c := exec.CommandContext(ctx, command[0], append(command[1:], arguments...)...)
	c.Env = append(c.Environ(), "COMPOSE_PROJECT_NAME="+project) // docker-compose 1 does not set it
	c.Stdout, c.Stderr = &out, &stderr
	if err := c.Run(); err != nil {
		err = cmp.Or(out.Err(), err)
		return nil, fmt.Errorf("docker: %s %s: %w: %s", strings.Join(command, " "), strings.Join(arguments, " "), err,
			cluster.SummarizeOutput(stderr.String()))
	}
	return []byte(out.String()), nil
}

// composeFiles returns path and the override file that Compose would merge into it, if path has a default name.
func composeFiles(path string) []string {
	defaults := []string{"compose.yml", "compose.yaml", "docker-compose.yml", "docker-compose.yaml"}
	if slices.Contains(defaults, filepath.Base(path)) {
		for _, name := range defaults {
			override := filepath.Join(filepath.Dir(path), strings.Replace(name, ".", ".override.", 1))
			if _, err := os.Stat(override); err == nil {
				return []string{path, override}
			}
		}
	}
	return []string{path}
}

// unstartedProject is the project name for reading a Compose file before a run.
const unstartedProject = "coup-plan"

// readCompose returns the services that a Compose file starts, as resolved by `docker compose config`.
func readCompose(ctx context.Context, path, project string) (f composeFile, err error) {
	var own struct{ Version, Name string }
	for _, file := range composeFiles(path) {
		written, err := plaintext.ReadConfig(file) // first, so that Compose never gets a file that is too large
		if err != nil {
			return f, fmt.Errorf("docker: %w", err)
		}
		_ = yaml.Unmarshal(written, &own) // Compose reports any error
	}
	text, err := compose(ctx, project, composeFiles(path), "config")
	if err != nil {
		return f, err
	}
	if err := yaml.Unmarshal(text, &f); err != nil {
		return f, fmt.Errorf("docker: %s: %w", path, err)
	}
	f.Version = own.Version // an override file must have the same version as the original, if that has one
	f.project = project
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return f, err
	}
	if !hasComposePlugin(ctx) {
		f.keepProfiles(strings.Split(composeVariable(dir, "COMPOSE_PROFILES"), ","))
	}
	usual := cmp.Or(composeVariable(dir, "COMPOSE_PROJECT_NAME"), own.Name, strings.ToLower(filepath.Base(dir)))
	if err := f.checkProjectName(usual); err != nil {
		return f, fmt.Errorf("docker: %s: %w", path, err)
	}
	return f, nil
}

// composeVariable returns a setting of Compose itself from the environment, or else from the file .env in dir.
func composeVariable(dir, name string) string {
	if value, set := os.LookupEnv(name); set {
		return value
	}
	text, _ := plaintext.ReadConfig(filepath.Join(dir, ".env")) // it is optional
	match := regexp.MustCompile(`(?m)^(?:export )?` + name + ` *= *["']?([\w.,*-]*)`).FindSubmatch(text)
	if match == nil {
		return ""
	}
	return string(match[1])
}

// keepProfiles removes the services of inactive profiles, which docker-compose 1 prints but does not start.
func (f composeFile) keepProfiles(active []string) {
	maps.DeleteFunc(f.Services, func(_ string, service any) bool {
		profiles, _ := setting(service, "profiles").([]any)
		return len(profiles) > 0 && !slices.ContainsFunc(active, func(name string) bool {
			return name == "*" || slices.Contains(profiles, any(name))
		})
	})
}

// countComposeNodes returns the number of nodes that a Compose file starts.
func countComposeNodes(ctx context.Context, a cluster.Attachment) (count int, err error) {
	f, err := readCompose(ctx, a.Compose, unstartedProject)
	if err != nil {
		return 0, err
	}
	services, err := f.nodeServices(a.Services)
	if err != nil {
		return 0, fmt.Errorf("docker: %s: %w", a.Compose, err)
	}
	for _, service := range services {
		count += f.replicas(service)
	}
	return count, nil
}

// labelOverride returns an override file that adds labels to everything that f creates. It repeats the full definitions
// of networks and volumes, because docker-compose 1 replaces those instead of merging them.
func (f composeFile) labelOverride(labels map[string]string) composeFile {
	second := composeFile{Version: f.Version, Services: map[string]any{}, Networks: map[string]any{},
		Volumes: map[string]any{}}
	for name := range f.Services {
		second.Services[name] = map[string]any{"labels": labels}
	}
	networks := map[string]any{"default": nil} // docker-compose 1 does not print it
	maps.Copy(networks, f.Networks)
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
	whole(networks, second.Networks)
	whole(f.Volumes, second.Volumes)
	return second
}
