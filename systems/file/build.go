package file

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"coup/internal/format"
	"coup/internal/process"
	"coup/systems"
)

// build runs `docker build` if the file sets build. Unchanged steps come from Docker's cache. The image gets a label by
// which `coup clean --images` removes it.
func (s *System) build(ctx context.Context) error {
	if s.Build == "" {
		return nil
	}
	dir := s.Build
	if !filepath.IsAbs(dir) {
		dir = filepath.Join(s.dir, dir)
	}
	made, err := os.CreateTemp("", "coup-image-")
	if err != nil {
		return err
	}
	defer os.Remove(made.Name())
	defer made.Close()
	output := building{of: s.Name(), report: func(text string) { systems.ReportProgress(ctx, text) }}
	build := exec.CommandContext(ctx, "docker", "build", "--iidfile", made.Name(), "--label", "coup.image="+s.Name(),
		dir)
	systems.ReportProgress(ctx, "building the image of "+s.Name())
	build.Stdout, build.Stderr = &output, &output // older builders log to stdout, newer ones to stderr
	if err := process.RunBuild(build); err != nil {
		return fmt.Errorf("build: docker build %s: %w: %s", dir, err, format.LastLine(output.text.String()))
	}
	id, err := os.ReadFile(made.Name())
	s.built = strings.TrimSpace(string(id))
	return err
}

// building collects a builder's output and reports its last line as progress.
type building struct {
	of     string
	report func(string)
	text   process.Tail
}

func (b *building) Write(p []byte) (int, error) {
	b.text.Write(p)
	b.report(fmt.Sprintf("building the image of %s: %.80s", b.of, format.LastLine(b.text.String())))
	return len(p), nil
}
