package file

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"coup/internal/format"
	"coup/internal/process"
	"coup/systems"
)

// versionPlaceholder is the placeholder for the version under test in a command that builds a program.
const versionPlaceholder = "{version}"

var (
	// releaseName matches the name of a Debian release, such as trixie.
	releaseName = regexp.MustCompile(`^[a-z]+$`)
	packageName = regexp.MustCompile(`^[a-z0-9][a-z0-9+.-]+$`)
)

// checkVersions validates the keys packages and version.
func (s *System) checkVersions() error {
	for _, name := range s.Packages {
		if !packageName.MatchString(name) {
			return fmt.Errorf("packages: %q is not a valid Debian package name", name)
		}
	}
	named := false
	for _, command := range s.Programs {
		named = named || strings.Contains(strings.Join(command, " "), versionPlaceholder)
	}
	if named != (s.description.Version != "") {
		return errors.New("version and " + versionPlaceholder + " in a command of [program] belong together: write both, or neither")
	}
	return nil
}

// Choose selects the version to test. That is a version of the programs that coup builds or, for a system installed
// from packages, the product's own version or the name of a Debian release.
func (s *System) Choose(version string) error {
	switch {
	case s.description.Version != "":
		_, chosen, err := systems.SplitVersion(s.Name()+"@"+version, s.description.Version)
		if err != nil {
			return err
		}
		s.description.Version = chosen
	case len(s.Packages) == 0 || len(s.Start) == 0 || s.attached():
		return fmt.Errorf("%s has no other versions: omit @%s", s.Name(), version)
	case !releaseName.MatchString(version) && !exactVersion.MatchString(version):
		return fmt.Errorf("%q is not a Debian release or the version of a package, and %s is installed from Debian packages: "+
			"name a release such as trixie, or a version such as 15.18", version, s.Name())
	default:
		s.release, s.bare = version, true
	}
	s.description.Name += "@" + version
	return nil
}

// Version returns the chosen version of the product, or else the installed version of the first package. It
// returns "" if the version is unknown, as it is for a Debian release that has not been unpacked yet.
func (s *System) Version(ctx context.Context) string {
	if s.description.Version != "" || len(s.Packages) == 0 {
		return s.description.Version
	}
	if s.exact() {
		return upstreamVersion(s.release)
	}
	query := []string{"--show", "--showformat=${Version}", s.Packages[0]}
	if s.release != "" {
		if s.root == "" {
			return ""
		}
		query = slices.Insert(query, 0, "--admindir="+filepath.Join(s.root, "var/lib/dpkg"))
	}
	output, _ := exec.CommandContext(ctx, "dpkg-query", query...).Output()
	return upstreamVersion(string(output))
}

// upstreamVersion returns the upstream part of a Debian package version.
func upstreamVersion(debian string) string {
	version := debian[strings.Index(debian, ":")+1:]
	if end := strings.IndexAny(version, "+-~"); end >= 0 {
		return version[:end]
	}
	return version
}

// install unpacks the release's packages and their dependencies, unless they are already in the user's cache.
func (s *System) install(ctx context.Context) (err error) {
	if s.release == "" {
		return nil
	}
	if s.exact() {
		return s.installExact(ctx)
	}
	s.root, err = systems.Cached(filepath.Join("debian", systems.CacheName(s.release, s.Packages...)),
		func(dir string) (string, error) {
			if _, err := exec.LookPath("mmdebstrap"); err != nil || os.Geteuid() != 0 {
				return "", fmt.Errorf("%s: install mmdebstrap and run as root, so that coup can unpack the packages of %s", s.Name(),
					s.release)
			}
			systems.ReportProgress(ctx, fmt.Sprintf("installing %s from Debian %s (first use only)", strings.Join(s.Packages, ", "), s.release))
			unpack := exec.CommandContext(ctx, "mmdebstrap", "--quiet", "--variant=essential",
				"--include="+strings.Join(s.Packages, ","), s.release, filepath.Join(dir, "root"))
			var output process.Tail
			unpack.Stdout, unpack.Stderr = &output, &output
			if err := process.RunBuild(unpack); err != nil {
				return "", fmt.Errorf("%s: mmdebstrap: %w: %s", s.Name(), err, format.LastLine(output.String()))
			}
			return "root", mergeUsr(filepath.Join(dir, "root"))
		})
	return err
}

// mergeUsr moves /bin, /sbin, /lib and /lib64 under /usr. Releases before Debian 12 keep them separate, but nodes see
// only the release's /usr and /etc.
func mergeUsr(root string) error {
	for _, name := range []string{"bin", "sbin", "lib", "lib64"} {
		if found, err := os.Lstat(filepath.Join(root, name)); err == nil && found.IsDir() {
			if err := moveInto(filepath.Join(root, name), filepath.Join(root, "usr", name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// moveInto merges the directory from into the directory to. If both have a file, one is a link to the other, and the
// link is dropped.
func moveInto(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(to, 0o755); err != nil {
		return err
	}
	for _, entry := range entries {
		old, next := filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name())
		there, missing := os.Lstat(next)
		switch {
		case missing != nil || there.Mode().Type() == os.ModeSymlink && entry.Type().IsRegular():
			err = os.Rename(old, next)
		case there.IsDir() && entry.IsDir():
			err = moveInto(old, next)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// shell starts the programs of a release.
const shell = "/bin/sh"

// enterRelease is a script that mounts the release's /etc and /usr, found under $0, over those of the machine, and then
// runs its arguments. It needs a private mount namespace, which each node has. The node's data and files stay in place.
const enterRelease = `mount --bind "$0/etc" /etc && mount --bind "$0/usr" /usr && hash -r &&
PATH=/usr/sbin:/usr/bin exec "$@"`

// inRelease returns the shell arguments that run a command with the release's packages.
func (s *System) inRelease(command []string) []string {
	script := enterRelease
	if s.exact() {
		script = enterExact
	}
	return slices.Concat([]string{"-c", script, s.root}, command)
}
