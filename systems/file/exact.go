package file

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"coup/internal/format"
	"coup/internal/process"
	"coup/systems"
)

var (
	// exactVersion matches a version of a packaged product, such as 15.18, with an optional Debian revision.
	exactVersion = regexp.MustCompile(`^[0-9][0-9A-Za-z.+~-]*$`)
	// rebuild matches the suffix of a package that Debian has rebuilt without changing its source.
	rebuild = regexp.MustCompile(`\+b[0-9]+$`)

	errInstalledOnly = errors.New("the version is installed, but no longer in the archive")
)

// enterExact is like enterRelease for an exact version, whose files it lays over the machine's /usr. The path of that
// layer is relative, because mount options cannot contain every character.
const enterExact = `{ [ "$0" = / ] || (cd "$0" && mount -t overlay -o ro,lowerdir=usr:/usr overlay /usr); } && hash -r &&
PATH=/usr/sbin:/usr/bin:/sbin:/bin exec "$@"`

// exact reports whether an exact version of the packaged product is tested.
func (s *System) exact() bool { return exactVersion.MatchString(s.release) }

// installExact unpacks the chosen version of the product, unless it is already in the user's cache. The product must
// be installed in some version, because the machine provides its dependencies and users.
func (s *System) installExact(ctx context.Context) error {
	name := systems.CacheName(s.Packages[0]+"-"+s.release, runtime.GOARCH)
	root, err := systems.Cached(filepath.Join("debian", name), func(dir string) (string, error) {
		wanted, err := findPackages(ctx, s.Packages[0], s.release)
		if err != nil {
			return "", err
		}
		systems.ReportProgress(ctx, fmt.Sprintf("downloading %s (first use only)", strings.Join(wanted, ", ")))
		return "root", unpackPackages(ctx, dir, wanted)
	})
	switch {
	case errors.Is(err, errInstalledOnly):
		root = "/"
	case err != nil:
		return fmt.Errorf("%s: %w", s.Name(), err)
	}
	// A start script takes the last match of a pattern such as /usr/lib/postgresql/*/bin/postgres.
	for _, pattern := range s.Needs {
		chosen := strings.TrimPrefix(lastMatch(filepath.Join(root, pattern)), strings.TrimSuffix(root, "/"))
		if other := lastMatch(pattern); filepath.IsAbs(pattern) && chosen != "" && other > chosen {
			return fmt.Errorf("%s: the nodes would run %s instead of %s: uninstall that version", s.Name(), other, chosen)
		}
	}
	s.root = root
	return nil
}

// A debianPackage is a package and one of its versions.
type debianPackage struct{ name, version string }

// is reports whether the package has the given version, with or without its Debian revision.
func (p debianPackage) is(version string) bool {
	return version == upstreamVersion(p.version) || version == p.fullVersion()
}

// fullVersion returns the version with its Debian revision, but without its epoch.
func (p debianPackage) fullVersion() string { return p.version[strings.Index(p.version, ":")+1:] }

// findPackages returns the arguments for apt-get that name a version of all installed parts of a product.
func findPackages(ctx context.Context, product, version string) (wanted []string, err error) {
	parts, err := installedParts(ctx, product)
	if err != nil {
		return nil, err
	}
	offered, err := offeredVersions(ctx, parts)
	if err != nil {
		return nil, err
	}
	server := parts[0].name
	i := slices.IndexFunc(offered, func(p debianPackage) bool { return p.name == server && p.is(version) })
	if i < 0 {
		if !slices.ContainsFunc(parts, func(p debianPackage) bool { return !p.is(version) }) {
			return nil, errInstalledOnly
		}
		return nil, notInArchive(server, version, offered)
	}
	for _, p := range offered {
		if rebuild.ReplaceAllString(p.version, "") == rebuild.ReplaceAllString(offered[i].version, "") &&
			!slices.ContainsFunc(wanted, func(w string) bool { return strings.HasPrefix(w, p.name+"=") }) {
			wanted = append(wanted, p.name+"="+p.version)
		}
	}
	return wanted, nil
}

func notInArchive(server, version string, offered []debianPackage) error {
	var others []string
	for _, p := range offered {
		other := fmt.Sprintf("%s (%s)", upstreamVersion(p.version), p.fullVersion())
		if p.name == server && !slices.Contains(others, other) {
			others = append(others, other)
		}
	}
	if len(others) == 0 {
		return fmt.Errorf("the package lists have no version of %s: run apt-get update", server)
	}
	return fmt.Errorf("the package archive does not have version %s of %s, or no longer has it. It has %s. "+
		"If you need a newer one, run apt-get update", version, server, strings.Join(others, ", "))
}

// installedParts returns the installed packages that are built from the same source as a product's server, starting
// with the server's. For a metapackage such as postgresql, that is its numbered dependency, such as postgresql-15.
func installedParts(ctx context.Context, product string) (parts []debianPackage, err error) {
	const fields = "${db:Status-Status}\t${Package}\t${Version}\t${source:Package}\t${Depends}\n"
	output, err := exec.CommandContext(ctx, "dpkg-query", "--show", "--showformat="+fields).Output()
	if err != nil {
		return nil, fmt.Errorf("list the installed packages: %w", err)
	}
	numbered := regexp.MustCompile(`(?:^|, )(` + regexp.QuoteMeta(product) + `-[0-9.]+)(?:[ ,]|$)`)
	server, sources := product, map[string]string{}
	for line := range strings.Lines(string(output)) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(f) != 5 || f[0] == "not-installed" || f[0] == "config-files" {
			continue
		}
		parts, sources[f[1]] = append(parts, debianPackage{f[1], f[2]}), f[3]
		if m := numbered.FindStringSubmatch(f[4]); f[1] == product && m != nil {
			server = m[1]
		}
	}
	parts = slices.DeleteFunc(parts, func(p debianPackage) bool { return sources[p.name] != sources[server] })
	i := slices.IndexFunc(parts, func(p debianPackage) bool { return p.name == server })
	if i < 0 {
		return nil, fmt.Errorf("an exact version uses the dependencies of the installed one: run apt-get install %s", product)
	}
	parts[0], parts[i] = parts[i], parts[0]
	return parts, nil
}

// offeredVersions returns the versions of the packages that the archive has, with the newest of each package first.
func offeredVersions(ctx context.Context, packages []debianPackage) (offered []debianPackage, err error) {
	arguments := []string{"madison"}
	for _, p := range packages {
		arguments = append(arguments, p.name)
	}
	output, err := exec.CommandContext(ctx, "apt-cache", arguments...).Output()
	if err != nil {
		return nil, fmt.Errorf("apt-cache madison: %w", err)
	}
	for line := range strings.Lines(string(output)) {
		if f := strings.Split(line, "|"); len(f) == 3 && strings.HasSuffix(strings.TrimSpace(f[2]), "Packages") {
			offered = append(offered, debianPackage{strings.TrimSpace(f[0]), strings.TrimSpace(f[1])})
		}
	}
	return offered, nil
}

// unpackPackages downloads packages into the empty directory dir, and unpacks them into dir/root.
func unpackPackages(ctx context.Context, dir string, wanted []string) error {
	run := func(program string, arguments ...string) error {
		command := exec.CommandContext(ctx, program, arguments...)
		var output process.Tail
		command.Dir, command.Stdout, command.Stderr = dir, &output, &output
		if err := process.RunBuild(command); err != nil {
			return fmt.Errorf("%s: %w: %s", program, err, format.LastLine(output.String()))
		}
		return nil
	}
	if err := run("apt-get", slices.Concat([]string{"download", "--quiet"}, wanted)...); err != nil {
		return fmt.Errorf("%w; the archive may no longer have this version: run apt-get update, and try again", err)
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, file := range files {
		if err := run("dpkg-deb", "--extract", file.Name(), "root"); err != nil {
			return err
		}
	}
	return mergeUsr(filepath.Join(dir, "root"))
}
