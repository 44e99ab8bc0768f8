package file

import (
	"context"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"coup/internal/plaintext"
)

// missingError reports programs or Python modules that a system needs and that are not installed.
type missingError struct {
	System   string
	Missing  []string // the programs, files and modules
	Packages []string // the Debian packages that provide them, as far as they are known
}

func (e *missingError) Error() string {
	text := fmt.Sprintf("%s needs %s, which this machine lacks", e.System, strings.Join(e.Missing, ", "))
	if len(e.Packages) > 0 {
		text += "; on Debian or Ubuntu, run: apt-get install " + strings.Join(e.Packages, " ")
	}
	return text
}

func (e *missingError) add(missing string, packages ...string) {
	if !slices.Contains(e.Missing, missing) {
		e.Missing = append(e.Missing, missing)
	}
	for _, p := range packages {
		if !slices.Contains(e.Packages, p) {
			e.Packages = append(e.Packages, p)
		}
	}
}

// Missing returns a [*missingError] that lists everything the system needs and this machine lacks, or nil. It checks
// the client's needs, and the nodes' needs if local is true, that is, if they would not run from an image. It starts
// neither a node nor the client.
func (s *System) Missing(ctx context.Context, local bool) error {
	e := &missingError{System: s.Name()}
	switch {
	case !local || s.attached():
	case s.release != "" && !s.exact():
		if _, err := exec.LookPath("mmdebstrap"); err != nil {
			e.add("mmdebstrap", "mmdebstrap")
		}
	default:
		for _, program := range s.nodePrograms() {
			switch {
			case s.installed(program):
			case program == "go":
				e.add("the go command")
			default:
				e.add(program, s.Packages...)
			}
		}
	}
	s.missingForClient(ctx, e)
	if len(e.Missing) == 0 {
		return nil
	}
	return e
}

// nodePrograms returns the programs that nodes and services need, other than those that coup builds.
func (s *System) nodePrograms() (programs []string) {
	commands := [][]string{s.Start}
	for _, name := range slices.Sorted(maps.Keys(s.Service)) {
		commands = append(commands, s.Service[name].Start)
	}
	for _, command := range commands {
		if len(command) > 0 && s.Programs[command[0]] == nil {
			programs = append(programs, command[0])
		}
	}
	return append(programs, s.Needs...)
}

// installed reports whether a program exists. A name with a slash can be a pattern, and need not be executable.
func (s *System) installed(program string) bool {
	if found, _ := filepath.Glob(program); strings.Contains(program, "/") && len(found) > 0 {
		return true
	}
	_, err := s.program(program)
	return err == nil
}

// pythonPackages maps the third-party modules that clients commonly import to their Debian packages.
var pythonPackages = map[string]string{
	"etcd3": "python3-etcd3", "grpc": "python3-grpcio", "kazoo": "python3-kazoo", "ldap": "python3-ldap",
	"pika": "python3-pika", "psycopg2": "python3-psycopg2", "pymongo": "python3-pymongo", "pymysql": "python3-pymysql",
	"redis": "python3-redis", "requests": "python3-requests",
}

var pythonImport = regexp.MustCompile(`(?m)^(?:import|from) (\w+)`)

// absentModules prints each argument that cannot be imported, without importing any.
const absentModules = `import importlib.util, sys; print(*(m for m in sys.argv[1:] if not importlib.util.find_spec(m)))`

func (s *System) missingForClient(ctx context.Context, e *missingError) {
	if s.builtInClient || len(s.Client) < 2 || filepath.Base(s.Client[0]) != "python3" {
		return
	}
	source, _ := plaintext.ReadConfig(s.resolve(s.Client[1])) // if it is not a file, starting the client reports that
	var modules []string
	for _, found := range pythonImport.FindAllStringSubmatch(string(source), -1) {
		if pythonPackages[found[1]] != "" {
			modules = append(modules, found[1])
		}
	}
	python, err := s.program(s.Client[0])
	if err != nil {
		e.add(s.Client[0], "python3")
	} else if len(modules) > 0 {
		probe := exec.CommandContext(ctx, python, append([]string{"-c", absentModules}, modules...)...)
		probe.Dir = s.dir
		absent, _ := probe.Output()
		modules = strings.Fields(string(absent))
	}
	for _, module := range modules {
		e.add("the Python module "+module, pythonPackages[module])
	}
}
