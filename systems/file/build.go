package file

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strings"

	"coup/cluster/buildlog"
	"coup/docker/buildcontext"
	"coup/docker/compose"
	"coup/docker/dockerignore"
	"coup/internal/process"
	"coup/systems"
)

// BuildLog returns the output of the commands that have built the system's programs or images.
func (s *System) BuildLog() []byte { return s.buildLog.Bytes() }

// logged calls build with a writer for its output. what is for the progress line.
func (s *System) logged(ctx context.Context, what string, build func(output io.Writer) error) error {
	if s.buildLog == nil {
		s.buildLog = buildlog.New()
	}
	systems.ReportProgress(ctx, "building "+what)
	report := func(line string) { systems.ReportProgress(ctx, fmt.Sprintf("building %s: %.80s", what, line)) }
	return s.buildLog.Record(ctx, report, build)
}

// build builds the images of a file that sets build or compose.
func (s *System) build(ctx context.Context) error {
	switch {
	case s.to.Compose != "":
		return s.logged(ctx, "the images of "+s.Name(), func(output io.Writer) error { return s.buildProject(ctx, output) })
	case s.Build != "":
		return s.logged(ctx, "the image of "+s.Name(), func(output io.Writer) error { return s.buildImage(ctx, output) })
	}
	return nil
}

func (s *System) buildProject(ctx context.Context, output io.Writer) error {
	project, err := compose.Open(ctx, s.to.Compose)
	if err != nil {
		return fmt.Errorf("compose: %w", err)
	}
	options := compose.Options{Shared: s.Shared, Data: s.Data, Patterns: dockerignore.Compile}
	built, err := project.Build(ctx, options, output)
	if err != nil {
		return fmt.Errorf("compose: %w", err)
	}
	s.content = built.Digest
	return nil
}

func (s *System) buildDir() string {
	if filepath.IsAbs(s.Build) {
		return s.Build
	}
	return filepath.Join(s.dir, s.Build)
}

// Dockerfile returns the path of the file from which the nodes' image is built, or "" if there is none. A relative path
// refers to the directory of the system file.
func (s *System) Dockerfile() string {
	if s.Build == "" {
		return ""
	}
	return filepath.Join(s.Build, filepath.Base(dockerfileIn(s.buildDir())))
}

// buildImage builds the image of a file that sets build, unless it exists.
func (s *System) buildImage(ctx context.Context, output io.Writer) error {
	dir := s.buildDir()
	input, err := buildcontext.Read(ctx, dockerignore.Compile, dir, dockerfileIn(dir), "")
	if err != nil {
		return fmt.Errorf("build: %w", err)
	}
	tag := input.Kept(ctx, input.Digest)
	if tag != "" {
		fmt.Fprintf(output, "The image %s is up to date.\n", tag)
	} else {
		tag = buildcontext.Tag(input.Digest)
		if err := s.runBuilder(ctx, input, tag, output); err != nil {
			return fmt.Errorf("build: docker build %s: %w", dir, err)
		}
		input.Keep(ctx, input.Digest)
	}
	inspect := exec.CommandContext(ctx, "docker", "image", "inspect", "--format", "{{.Id}}", tag)
	inspect.Stderr = output
	id, err := inspect.Output()
	if err != nil {
		return fmt.Errorf("build: docker build %s succeeded, but the daemon does not have its image: %w", dir, err)
	}
	s.built, s.content = strings.TrimSpace(string(id)), input.Digest
	return nil
}

// runBuilder runs `docker build`. The image gets a label by which `coup clean --images` removes it.
func (s *System) runBuilder(ctx context.Context, input *buildcontext.Context, tag string, output io.Writer) error {
	staged, remove, err := input.Stage()
	if err != nil {
		return err
	}
	defer remove()
	build := exec.CommandContext(ctx, "docker", "build", "--force-rm", "--tag", tag,
		"--label", buildcontext.Label+"="+s.Name(), staged)
	build.Stdout, build.Stderr = output, output // older builders log to stdout, newer ones to stderr
	return process.RunBuild(build)
}

// dockerfileIn returns the path of the file that `docker build`, or Podman in its place, reads in a directory.
func dockerfileIn(dir string) string {
	for _, name := range []string{"Dockerfile", "dockerfile", "Containerfile"} {
		if path := filepath.Join(dir, name); isRegular(path) {
			return path
		}
	}
	return filepath.Join(dir, "Dockerfile")
}
