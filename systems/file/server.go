package file

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"coup/systems"
)

// serverPlaceholder stands for the path of the program under test, if the key server names one.
const serverPlaceholder = "{server}"

var wrapperName = regexp.MustCompile(
	`^((ba|da|z)?sh|env|nice|runuser|setpriv|stdbuf|sudo|taskset|timeout|unshare|java|perl|ruby|(python|pypy)[\d.]*)$`)

// isWrapper reports whether a program only runs another one, as a shell or an interpreter does.
func isWrapper(program string) bool { return wrapperName.MatchString(filepath.Base(program)) }

// tested returns the word that names the program under test.
func (s *System) tested() string { return cmp.Or(s.Server, s.Start[0]) }

// validateServer reports an error in the use of the key server.
func (s *System) validateServer() error {
	switch {
	case s.Server == "" || s.nodesGiven():
		return nil
	case s.attached() || s.containers():
		return errors.New("server names a program on this machine, which these nodes do not run: remove it")
	case !s.mentions(serverPlaceholder):
		return fmt.Errorf("server: write {server} in start where it runs %s, so that coup can substitute another build",
			s.Server)
	case s.Start[0] == serverPlaceholder:
		return fmt.Errorf("server is only for a program behind a wrapper: remove it, and begin start with %q", s.Server)
	}
	return nil
}

// testedProgram returns the path of the program under test, or of the program given that takes its place.
func (s *System) testedProgram(given string) (string, error) {
	switch {
	case given == "":
	case s.Server == "" && isWrapper(s.Start[0]) && !isWrapper(given):
		return "", fmt.Errorf(`--binary would replace %s, which only runs your server: set server = "PATH" in the `+
			"system file, and write {server} for that path in start", s.Start[0])
	case s.Server != "" && isWrapper(given) && !isWrapper(s.Server):
		return "", fmt.Errorf("%s cannot take the place of the server %s: name a build with --binary", given, s.Server)
	}
	if s.Server != "" { // an interpreter does not need an executable file
		path := cmp.Or(given, s.serverPath())
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			return filepath.Abs(path)
		}
	}
	if given != "" {
		return systems.ResolveProgram(given)
	}
	return s.program(s.tested())
}

// serverPath returns where the server is, unless it is in PATH.
func (s *System) serverPath() string {
	if filepath.IsAbs(s.Server) {
		return s.Server
	}
	return cmp.Or(s.made[s.Server], filepath.Join(s.dir, s.Server))
}
