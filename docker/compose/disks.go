package compose

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// logDirectory matches the paths that are more likely to hold messages than data.
var logDirectory = regexp.MustCompile(`(^/var/log/|/logs?/?$)`)

// OwnsVolumes reports whether, in a private copy, each node keeps its data in a plain volume that the run creates for
// one container. Only those may lose data without the user's request. owners are as [File.NodeServices] returns them.
func (p *Project) OwnsVolumes(owners []string, o Options) bool {
	if slices.ContainsFunc(p.names(), func(service string) bool { return p.Has(service, "volumes_from") }) {
		return false
	}
	hasVolume := map[string]bool{}
	for _, service := range p.PartsOf(owners) {
		if _, shares := p.sharedDataMount(service, owners, o); shares || p.lacksDataMount(service, o) {
			hasVolume[p.networkOwner(service)] = true
		}
		for _, m := range p.mountsOf(service) {
			holdsData := overlap(o.Data, m.target) || o.Data == "" && !logDirectory.MatchString(m.target)
			switch {
			case p.isOwn(m, o) && holdsData:
				hasVolume[p.networkOwner(service)] = true
			case m.kind == "volume" && !m.readOnly && !p.isPlainVolume(m, o):
				return false // it may be the user's data, which only --disk-helper may put at risk
			}
		}
	}
	return len(owners) > 0 && len(hasVolume) == len(owners)
}

// sharedDataMount returns the mount that has the data directory of a service, if it has that of other nodes too. A
// power loss is impossible there, so each of them can get a volume of its own instead. That is not safe if anything
// else uses the mount, such as a sidecar or a job that prepares it.
func (p *Project) sharedDataMount(service string, owners []string, o Options) (found mount, ok bool) {
	for _, m := range p.mountsOf(service) {
		if within(m.target, o.Data) && len(m.target) > len(found.target) {
			found = m
		}
	}
	isPrivate := found.kind == "bind" && !p.sharesPath(o.Shared, found.source) ||
		found.kind == "volume" && p.isPlainVolume(found, o) && within(o.Data, found.target)
	if !isPrivate || found.readOnly || p.isOwn(found, o) {
		return found, false
	}
	for user := range p.Services {
		uses := slices.ContainsFunc(p.mountsOf(user), func(other mount) bool { return p.reaches(other, found) })
		if uses && !slices.Contains(owners, user) {
			return found, false
		}
	}
	return found, true
}

// SeparatedData returns the user's directory in place of which a node gets a volume with [Target.Separate], or "".
func (p *Project) SeparatedData(service string, owners []string, o Options) string {
	m, shares := p.sharedDataMount(service, owners, o)
	if !shares || m.kind != "bind" {
		return ""
	}
	return filepath.Join(m.source, strings.TrimPrefix(path.Clean(o.Data), path.Clean(m.target)))
}

// separateData gives a node of the copy f a volume of its own for a data directory that it would share.
func (p *Project) separateData(f File, service string, o Options, to Target) {
	shared, shares := p.sharedDataMount(service, to.Separate, o)
	if !shares {
		return
	}
	volumes, _ := f.Services[service]["volumes"].([]any)
	if within(o.Data, shared.target) {
		i := slices.Index(p.mountsOf(service), shared)
		volumes = slices.Delete(volumes, i, i+1)
	}
	f.Services[service]["volumes"] = append(volumes, escape(o.Data))
}

// CommonVolumes returns the paths at which a service has volumes that are not its own, such as one with certificates.
// They lose no data when it is killed.
func (p *Project) CommonVolumes(service string, owners []string, o Options) (targets []string) {
	separated, shares := p.sharedDataMount(service, owners, o)
	for _, m := range p.mountsOf(service) {
		if m.kind == "volume" && !p.isOwn(m, o) && !(shares && m == separated) {
			targets = append(targets, path.Clean(m.target))
		}
	}
	return targets
}

// IsPrepared reports whether Compose or a job may write to the volumes of a service before it starts. Compose copies
// the configs and secrets that are not files into the container.
func (f File) IsPrepared(service string) bool {
	for key, definitions := range map[string]object{"configs": f.Configs, "secrets": f.Secrets} {
		uses, _ := f.Services[service][key].([]any)
		for _, use := range uses {
			if text(definitions, text(use)+text(use, "source"), "file") == "" {
				return true
			}
		}
	}
	for _, job := range slices.DeleteFunc(f.names(), func(other string) bool { return !f.isJob(other) }) {
		for _, m := range f.mountsOf(job) {
			isSame := func(own mount) bool { return own.kind == "volume" && own.source != "" && own.source == m.source }
			if slices.ContainsFunc(f.mountsOf(service), isSame) {
				return true
			}
		}
	}
	return false
}

// lacksDataMount reports whether a service would keep its data in the container itself. As a node, it gets a volume.
func (p *Project) lacksDataMount(service string, o Options) bool {
	targets := p.InMemory(service)
	for _, m := range p.mountsOf(service) {
		targets = append(targets, m.target)
	}
	return o.Data != "" && !slices.ContainsFunc(targets, func(target string) bool { return overlap(o.Data, target) })
}

// isOwn reports whether, in a private copy, a mount is a plain volume that only one container uses. That includes the
// bind mount of a directory, whose copy becomes such a volume.
func (p *Project) isOwn(m mount, o Options) bool {
	switch {
	case m.readOnly:
		return false
	case m.kind == "volume":
		return m.source == "" || p.isPlainVolume(m, o) && p.users(m) == 1
	case m.kind == "bind":
		info, err := os.Stat(m.source)
		isDirectory := os.IsNotExist(err) || err == nil && info.IsDir()
		return isDirectory && !p.sharesPath(o.Shared, m.source) && p.users(m) == 1
	}
	return false
}

func (p *Project) isPlainVolume(m mount, o Options) bool {
	volume := p.Volumes[m.source]
	driver := text(volume, "driver")
	return !isExternal(volume) && volume["driver_opts"] == nil && (driver == "" || driver == "local") &&
		!isShared(o.Shared, m.source, volume)
}

// users returns how many mounts of all containers reach the files of m. A job does not count for a volume, since it has
// exited when the test begins.
func (p *Project) users(m mount) (count int) {
	for service := range p.Services {
		if m.kind == "volume" && p.isJob(service) {
			continue
		}
		for _, other := range p.mountsOf(service) {
			if p.reaches(other, m) {
				count += p.Replicas(service)
			}
		}
	}
	return count
}

// reaches reports whether other has files of m. A mount of the whole project is for its code, and does not count for
// the directories below.
func (p *Project) reaches(other, m mount) bool {
	above := within(other.source, m.source) && !within(other.source, p.tool.dir)
	return other.kind == m.kind && (within(m.source, other.source) || above)
}

// overlap reports whether one of two absolute paths contains the other. It is false if either is empty.
func overlap(a, b string) bool { return within(a, b) || within(b, a) }
