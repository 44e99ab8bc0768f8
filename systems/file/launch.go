package file

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"coup/cluster"
	"coup/systems"
)

var _ systems.Unpackable = (*System)(nil)

// Unpack implements systems.Unpackable.
func (s *System) Unpack() error {
	programs := [][]string{s.Start}
	for _, resolve := range s.Service {
		programs = append(programs, resolve.Start)
	}
	for _, start := range programs {
		if len(start) == 0 {
			return fmt.Errorf("%s needs start, to name the program to run without the image", s.Name())
		}
	}
	if err := s.Missing(context.Background(), true); err != nil {
		return err
	}
	if s.User != "" {
		return fmt.Errorf("%s sets user, which applies only to its image: switch users in a start script instead", s.Name())
	}
	s.bare = true
	return nil
}

// arguments returns a node's arguments with their placeholders unexpanded.
func (s *System) arguments() []string {
	if s.containers() || s.release != "" || len(s.Start) == 0 {
		return s.Start
	}
	return s.Start[1:]
}

// Process implements cluster.Software.
func (s *System) Process(l cluster.Launch) (cluster.Process, error) {
	if s.attached() {
		return cluster.Process{}, fmt.Errorf("%s is already running", s.Name())
	}
	if l.Begins == cluster.Join && s.Membership != nil {
		return s.joining().withFormation(l).process(l)
	}
	if l.Begins != cluster.Bootstrap && l.Begins != cluster.Auxiliary {
		return cluster.Process{}, fmt.Errorf("%s does not support this kind of joining node", s.Name())
	}
	return s.withFormation(l).process(l)
}

// process expands the command, the environment and the files of a node or service.
func (s *System) process(l cluster.Launch) (cluster.Process, error) {
	fill := s.expander(l)
	p := cluster.Process{Stop: s.stop, LineBuffered: s.Terminal, WatchWrites: s.WatchWrites,
		FindLogs: len(s.Broken) > 0, OptionalLogs: s.OptionalLogs, Project: s.dir}
	if s.containers() {
		p.Image, p.User = cmp.Or(s.built, s.Image), s.User
	}
	arguments, environment, files := s.arguments(), s.Environment, s.description.Files
	if l.Begins == cluster.Auxiliary {
		resolve := s.Service[l.ID]
		p.Image, p.User = cmp.Or(resolve.Image, p.Image), resolve.User
		arguments, environment, files = resolve.Start, resolve.Environment, resolve.Files
		if s.release != "" {
			p.Program = shell
		} else if !s.containers() {
			var err error
			if p.Program, err = s.program(arguments[0]); err != nil {
				return p, err
			}
			arguments = arguments[1:]
		}
	} else if s.Server != "" && s.release == "" {
		var err error
		if p.Program, err = s.program(s.Start[0]); err != nil {
			return p, err
		}
	}
	for _, argument := range arguments {
		if !s.containers() {
			argument = s.resolve(argument)
		}
		p.Arguments = append(p.Arguments, fill(argument))
	}
	if l.Begins != cluster.Auxiliary {
		p.Arguments = append(p.Arguments, l.NodeArguments...)
	}
	if s.release != "" {
		p.Arguments = s.inRelease(p.Arguments)
	}
	for name, value := range environment {
		p.Environment = append(p.Environment, name+"="+fill(value))
	}
	p.Files = map[string][]byte{}
	for name, text := range files {
		p.Files[name] = []byte(fill(text))
	}
	return p, nil
}

// resolve returns the absolute path of word if it names a built program or a file in the system file's directory, and
// word itself otherwise. This lets a run start in any directory.
func (s *System) resolve(word string) string {
	if made := s.made[word]; made != "" {
		return made
	}
	if path := filepath.Join(s.dir, word); word != "" && !strings.HasPrefix(word, "-") && filepath.IsLocal(word) {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			return path
		}
	}
	return word
}

// program finds a program next to the system file or in PATH.
func (s *System) program(word string) (string, error) {
	if path := s.resolve(word); path != word {
		word = path
	}
	path, err := exec.LookPath(word)
	if err != nil {
		return "", fmt.Errorf("%s: %w", s.Name(), err)
	}
	return filepath.Abs(path)
}

// Program implements systems.System.
func (s *System) Program(ctx context.Context, given string) (string, error) {
	if s.attached() || s.containers() {
		if given != "" {
			return "", fmt.Errorf("%s is already running or runs in containers, so its program cannot be replaced", s.Name())
		}
		return "", s.build(ctx)
	}
	// A program that the user names takes the place of the program under test, which then need not be installed.
	if err := s.Missing(ctx, given == ""); err != nil {
		return "", err
	}
	if given != "" && s.release == "" {
		if err := s.buildPrograms(ctx, s.tested()); err != nil {
			return "", err
		}
		return s.testedProgram(given)
	}
	if err := s.install(ctx); err != nil {
		return "", err
	}
	if err := s.buildPrograms(ctx, ""); err != nil {
		return "", err
	}
	if s.release != "" {
		return shell, nil
	}
	return s.testedProgram("")
}

// Upgrade implements cluster.Upgradable. to is another system file or the path of a program. The client program does
// not change.
func (s *System) Upgrade(ctx context.Context, to string) (cluster.Program, error) {
	next, given := s, to
	if Is(to) {
		var err error
		if next, err = ReadAttached(to, cluster.Attachment{}, s.convert); err != nil {
			return cluster.Program{}, err
		}
		if given = ""; s.bare {
			err = next.Unpack()
		}
		if now, then := s.Traits(), next.Traits(); err == nil && (then.Attached != nil || now.Containers != then.Containers ||
			now.ServingPort() != then.ServingPort() || !slices.Equal(now.Services, then.Services)) {
			err = fmt.Errorf("%s: its nodes must have the port and services of %s, and an image if those have one", to, s.Name())
		}
		if err != nil {
			return cluster.Program{}, err
		}
	}
	binary, err := next.Program(ctx, given)
	return cluster.Program{Software: next, Binary: binary}, err
}
