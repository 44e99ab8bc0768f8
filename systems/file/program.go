package file

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"coup/internal/format"
	"coup/internal/process"
	"coup/systems"
)

// programPlaceholder is the placeholder for the output path in a command that builds a program.
const programPlaceholder = "{program}"

// checkPrograms validates the [program] table. Each command must mention its output path or be a go install.
func (s *System) checkPrograms() error {
	for name, command := range s.Programs {
		if name != filepath.Base(name) || strings.HasPrefix(name, ".") {
			return fmt.Errorf("program: %q is not a valid program name", name)
		}
		line := " " + strings.Join(command, " ")
		if !strings.Contains(line, programPlaceholder) && !strings.Contains(line, " go install ") {
			return fmt.Errorf(`program.%s: set it to the command that builds the program, such as ["cc", "-o", "%s", "%s.c"]`, name, programPlaceholder,
				name)
		}
	}
	return nil
}

// buildPrograms builds the file's programs that are not in the user's cache, except the one named given. A
// program is rebuilt if its command changes, or a file that the command names.
func (s *System) buildPrograms(ctx context.Context, given string) error {
	for name := range s.Programs {
		if name == given {
			continue
		}
		if err := s.buildProgram(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// buildProgram builds one of the file's programs, unless it is in the user's cache.
func (s *System) buildProgram(ctx context.Context, name string) error {
	command, label := slices.Clone(s.Programs[name]), name
	for i, word := range command {
		if strings.Contains(word, versionPlaceholder) { // users look for a version in the cache by its name
			label = name + "-" + url.PathEscape(s.description.Version)
		}
		command[i] = strings.ReplaceAll(word, versionPlaceholder, s.description.Version)
	}
	if s.release != "" {
		command = append([]string{"unshare", "--mount", shell}, s.inRelease(command)...)
	}
	of := slices.Clone(command)
	for _, word := range command {
		text, _ := os.ReadFile(s.resolve(word))
		of = append(of, string(text))
	}
	path, err := systems.Cached(filepath.Join(systems.CacheName(label, of...), name),
		func(dir string) (string, error) {
			systems.ReportProgress(ctx, fmt.Sprintf("building %s (first use only)", name))
			words := slices.Clone(command)
			for i, word := range words {
				words[i] = strings.ReplaceAll(word, programPlaceholder, filepath.Join(dir, name))
			}
			made := exec.CommandContext(ctx, words[0], words[1:]...)
			made.Dir, made.Env = s.dir, append(os.Environ(), "GOBIN="+dir)
			var output process.Tail
			made.Stdout, made.Stderr = &output, &output
			if err := process.RunBuild(made); err != nil {
				return "", fmt.Errorf("%s: %w: %s", strings.Join(command, " "), err, format.LastLine(output.String()))
			}
			return name, nil
		})
	if err != nil {
		return fmt.Errorf("program.%s: %w", name, err)
	}
	s.made[name] = path
	return nil
}
