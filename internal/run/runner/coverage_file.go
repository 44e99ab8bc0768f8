package runner

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"coup/cluster/crashpoint"
	"coup/internal/results/rundir"
	"coup/internal/spec"
	"coup/systems"
)

// A systemBuild identifies the code under test, for the crash point coverage.
type systemBuild struct {
	system string // its name
	// program identifies the version and the binary that the nodes start. Coverage files of version 1 are named by it.
	program string
	id      string    // also covers the scripts, the server behind them and the command line
	changed time.Time // the last change of a script
}

func identifyBuild(system systems.System, info rundir.Info) systemBuild {
	b := systemBuild{system: system.Name()}
	identity := b.system + " " + info.Versions[rundir.VersionKey(b.system)]
	if info.Program != nil {
		identity += " " + info.Program.SHA256
	}
	b.program = shortHash(identity)
	if info.Server != nil {
		identity += " " + info.Server.SHA256
	}
	if scripted, ok := system.(systems.Scripted); ok {
		description, files := scripted.Code()
		identity += " " + description
		for _, path := range files {
			if file := rundir.ProgramAt(path); file != nil {
				identity += " " + file.SHA256
			}
			if changed := modified(path); changed.After(b.changed) {
				b.changed = changed
			}
		}
	}
	b.id = shortHash(identity)
	return b
}

// configured returns the build under the configuration of a run, since a crash point that was hit under another one has
// not been tested. The default configuration changes nothing.
func (b systemBuild) configured(s Setup) systemBuild {
	declared := DeclaredBy(s.System)
	if key := s.Options.Description(declared).Only(spec.Configuration).Key().Canonical(declared); key != "" {
		b.id = shortHash(b.id + key)
	}
	return b
}

func shortHash(text string) string { return fmt.Sprintf("%.6x", sha256.Sum256([]byte(text))) }

// modified returns the modification time of a file, or the zero time.
func modified(path string) time.Time {
	if info, err := os.Stat(path); err == nil {
		return info.ModTime()
	}
	return time.Time{}
}

var unsafeInFileName = regexp.MustCompile(`[^A-Za-z0-9@._-]+`)

// openCoverage opens the coverage file that all builds of the system share, in a results directory. If there is none
// yet, it imports the files that single builds have left there.
func (b systemBuild) openCoverage(results string) (*crashpoint.Coverage, error) {
	dir := filepath.Join(results, "crash-points")
	name, _, _ := strings.Cut(b.system, "@") // a version is a build
	name = unsafeInFileName.ReplaceAllString(name, "_")
	path := filepath.Join(dir, name[max(0, len(name)-100):]+".json")
	_, missing := os.Stat(path)
	coverage, err := crashpoint.OpenBuild(path, b.id)
	if !errors.Is(missing, fs.ErrNotExist) {
		return coverage, err
	}
	system := unsafeInFileName.ReplaceAllString(filepath.Base(b.system), "_")
	return coverage, errors.Join(err, coverage.Import(system, b.program, b.changed))
}
