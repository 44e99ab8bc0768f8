package compose

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// A mount is an element of a service's volumes.
type mount struct {
	kind, source, target string
	readOnly             bool
}

// mountsOf returns the elements of a service's volumes. A volume that is bound to a directory counts as a bind mount.
func (f File) mountsOf(service string) (all []mount) {
	volumes, _ := f.Services[service]["volumes"].([]any)
	for _, v := range volumes {
		m := mount{kind: "volume"}
		short, isShort := v.(string) // PATH or SOURCE:PATH:rw, as docker-compose 1 prints it
		fields := strings.Split(short, ":")
		switch {
		case !isShort:
			m = mount{kind: text(v, "type"), source: text(v, "source"), target: text(v, "target"),
				readOnly: setting(v, "read_only") == true}
		case len(fields) == 1:
			m.target = short
		default:
			m.source = fields[0]
			m.target = fields[1]
			m.readOnly = slices.Contains(strings.Split(strings.Join(fields[2:], ","), ","), "ro")
			if _, named := f.Volumes[m.source]; !named {
				m.kind = "bind"
			}
		}
		if options := f.Volumes[m.source]["driver_opts"]; m.kind == "volume" && strings.Contains(text(options, "o"), "bind") {
			m.kind = "bind"
			m.source = text(options, "device")
		}
		if m.kind == "bind" {
			m.source = unescape(m.source)
		}
		all = append(all, m)
	}
	return all
}

// mountCopies makes a service of the copy f use the copies of its bind mounts.
func (p *Project) mountCopies(f File, service string, o Options, to Target) {
	copies := p.Copies(o)
	volumes, _ := f.Services[service]["volumes"].([]any)
	for i, m := range p.mountsOf(service) {
		isCopied := slices.ContainsFunc(copies, func(c Copy) bool { return within(c.Path, m.source) })
		if m.kind != "bind" || p.sharesPath(o.Shared, m.source) || !isCopied {
			continue
		}
		switch name := to.Volumes[m.source]; {
		case name != "":
			f.Volumes[name] = object{"external": true}
			volumes[i] = name + ":" + m.target + ":nocopy" // like a bind mount, it hides the files of the image
		case m.readOnly:
			volumes[i] = escape(to.Copies+Place(m.source)) + ":" + m.target + ":ro"
		default:
			volumes[i] = escape(to.Copies+Place(m.source)) + ":" + m.target + ":rw"
		}
	}
	if slices.Contains(to.Nodes, service) && p.lacksDataMount(service, o) {
		f.Services[service]["volumes"] = append(volumes, escape(o.Data))
	}
}

// A Copy is a file or directory of the user, of which each cluster gets its own copy.
type Copy struct {
	Path  string
	Empty bool // it is a data directory or does not exist, so the copy is an empty directory
	Own   bool // it is a directory of one container, so the copy is a volume of its own, which can lose power
}

// Copies returns the sources of the bind mounts through which a cluster could change the user's files, parents first.
func (p *Project) Copies(o Options) (all []Copy) {
	empty := map[string]bool{}
	own := map[string]bool{}
	for service := range p.Services {
		for _, m := range p.mountsOf(service) {
			if m.kind != "bind" || p.sharesPath(o.Shared, m.source) || isCharacterDevice(m.source) {
				continue
			}
			info, err := os.Stat(m.source)
			// Docker would create a missing source in the user's project.
			missing := os.IsNotExist(err) && (!m.readOnly || within(p.tool.dir, m.source))
			isData := err == nil && info.IsDir() && o.Data != "" && within(o.Data, m.target)
			if missing || !m.readOnly {
				empty[m.source] = empty[m.source] || missing || isData
				own[m.source] = p.isOwn(m, o)
			}
		}
	}
	for source, isEmpty := range empty {
		all = append(all, Copy{Path: source, Empty: isEmpty, Own: own[source]})
	}
	for service := range p.Services { // a data directory may contain a file of settings that is mounted separately
		for _, m := range p.mountsOf(service) {
			info, err := os.Stat(m.source)
			inData := slices.ContainsFunc(all, func(c Copy) bool { return c.Empty && within(c.Path, m.source) })
			file := Copy{Path: m.source}
			if m.kind == "bind" && inData && err == nil && info.Mode().IsRegular() && !slices.Contains(all, file) {
				all = append(all, file)
			}
		}
	}
	slices.SortFunc(all, func(a, b Copy) int { return strings.Compare(a.Path, b.Path) })
	return all
}

// Place returns the path of the copy of a file, relative to the directory of all copies. The copies are arranged like
// the originals, so that two mounts that overlap still do.
func Place(original string) string {
	return path.Join("/", filepath.ToSlash(strings.TrimPrefix(original, filepath.VolumeName(original))))
}

// within reports whether a path is dir or lies below it.
func within(dir, path string) bool {
	relative, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(relative)
}

// sharesPath reports whether the user allows a bind mount as it is. A relative path starts at the Compose file.
func (p *Project) sharesPath(shared []string, source string) bool {
	return slices.ContainsFunc(shared, func(entry string) bool {
		return filepath.Clean(entry) == source || strings.HasPrefix(entry, ".") && filepath.Join(p.tool.dir, entry) == source
	})
}

// isSystemPath reports whether a bind mount gives access to the machine instead of files. Even a read-only socket does.
func isSystemPath(m mount) bool {
	if info, err := os.Stat(m.source); err == nil && info.Mode()&fs.ModeSocket != 0 {
		return true
	}
	if m.readOnly || isCharacterDevice(m.source) {
		return false
	}
	return m.source == "/" || slices.ContainsFunc([]string{"/dev", "/proc", "/sys", "/run", "/var/run"},
		func(dir string) bool { return within(dir, m.source) })
}

// isCharacterDevice reports whether a path is a device such as /dev/urandom, of which there can be no copy.
func isCharacterDevice(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&fs.ModeCharDevice != 0
}
