package file

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"coup/cluster/disk"
	"coup/internal/plaintext"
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

// buildPrograms builds the file's programs, except the one named given.
func (s *System) buildPrograms(ctx context.Context, given string) error {
	for name := range s.Programs {
		if name == given {
			continue
		}
		if err := s.buildProgram(ctx, name); err != nil {
			return err
		}
		if other := s.startedInstead(name); other != "" && given == "" {
			return fmt.Errorf("program.%s: start runs %s, which is not this build: make %[1]q a word of start, "+
				"which coup replaces with the path of the build", name, other)
		}
	}
	return nil
}

// startedInstead returns the path of another build of a program that start or its shell script runs, or "". Only the
// bare name as a word of start refers to coup's build.
func (s *System) startedInstead(name string) string {
	if _, err := exec.LookPath(s.made[name]); err != nil || slices.Contains(s.Start, name) || s.Server == name ||
		s.release != "" {
		return ""
	}
	call := regexp.MustCompile(`(?m)(?:^|[;&]|\bexec )[ \t]*((?:\./)?` + regexp.QuoteMeta(name) + `)(?:\s|$)`)
	for _, text := range s.Start {
		if filepath.Ext(text) == ".sh" {
			script, _ := plaintext.ReadBytes(s.resolve(text)) // a missing script fails when the node starts
			text = string(script)
		}
		for _, m := range call.FindAllStringSubmatch(text, -1) {
			if m[1] != name {
				if s.buildsInPlace(name) {
					continue
				}
				m[1] = filepath.Join(s.dir, name)
			}
			path, _ := exec.LookPath(m[1])
			built, _ := disk.Digest(s.made[name])
			if started, err := disk.Digest(path); err == nil && started != built {
				return path
			}
		}
	}
	return ""
}

// buildsInPlace reports whether a program's build derives its output from the file beside the system file, as in
// "make && strip -o {program} kv". That file is then as recent as the build, even if they differ.
func (s *System) buildsInPlace(name string) bool {
	file := `(?:\./)?` + regexp.QuoteMeta(name)
	output := regexp.QuoteMeta(programPlaceholder)
	return regexp.MustCompile(output + ` ` + file + `(?:[\s;&]|$)| ` + file + ` (?:-o |> ?)?` + output).
		MatchString(strings.Join(s.Programs[name], " "))
}

// buildProgram builds one of the file's programs. Only a program whose source cannot change comes from the user's
// cache. For any other, only its build tool knows what it depends on.
func (s *System) buildProgram(ctx context.Context, name string) (err error) {
	command, label := slices.Clone(s.Programs[name]), name
	for i, word := range command {
		if strings.Contains(word, versionPlaceholder) { // users look for a version in the cache by its name
			label = name + "-" + url.PathEscape(s.description.Version)
		}
		command[i] = strings.ReplaceAll(word, versionPlaceholder, s.description.Version)
	}
	fixed := installsRelease(command) || inCache(s.dir) // the catalogue is unpacked there
	if s.release != "" {
		command = append([]string{"unshare", "--mount", shell}, s.inRelease(command)...)
	}
	build := func(dir string) (string, error) {
		return name, s.logged(ctx, name, func(printed io.Writer) error {
			return s.runBuild(ctx, command, filepath.Join(dir, name), printed)
		})
	}
	path := s.made[name]
	if fixed {
		of := slices.Clone(command)
		for _, word := range command {
			text, _ := plaintext.ReadBytes(s.resolve(word))
			of = append(of, string(text))
		}
		path, err = systems.Cached(filepath.Join(systems.CacheName(label, of...), name), build)
	} else if key := systems.CacheName(label, append([]string{s.dir}, command...)...); !strings.Contains(path, key) {
		path, err = buildLocal(key, build)
	}
	if err != nil {
		return fmt.Errorf("program.%s: %w", name, err)
	}
	s.made[name] = path
	return nil
}

// installsRelease reports whether a command is a go install of a published module, which ignores local source.
func installsRelease(command []string) bool {
	at, last := slices.Index(command, "install"), command[len(command)-1]
	return at > 0 && command[at-1] == "go" && strings.Contains(last, "@") && !strings.HasPrefix(last, ".") &&
		!filepath.IsAbs(last)
}

// runBuild runs the command that writes a program to the path output.
func (s *System) runBuild(ctx context.Context, command []string, output string, printed io.Writer) error {
	words := slices.Clone(command)
	for i, word := range words {
		words[i] = strings.ReplaceAll(word, programPlaceholder, output)
	}
	build := exec.CommandContext(ctx, words[0], words[1:]...)
	build.Dir, build.Env = s.dir, append(os.Environ(), "GOBIN="+filepath.Dir(output))
	build.Stdout, build.Stderr = printed, printed
	if err := process.RunBuild(build); err != nil {
		return fmt.Errorf("%s: %w", strings.Join(command, " "), err)
	}
	if _, err := os.Stat(output); err != nil {
		return fmt.Errorf("%s succeeded, but did not write %s", strings.Join(command, " "), programPlaceholder)
	}
	return nil
}
