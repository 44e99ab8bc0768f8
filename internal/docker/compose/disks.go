package compose

import (
	"os"
	"path"
	"regexp"
	"slices"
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
		if p.lacksDataMount(service, o) {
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

// CommonVolumes returns the paths at which a service has volumes that are not its own, such as one with certificates.
// They lose no data when it is killed.
func (p *Project) CommonVolumes(service string, o Options) (targets []string) {
	for _, m := range p.mountsOf(service) {
		if m.kind == "volume" && !p.isOwn(m, o) {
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

// users returns how many mounts of all containers reach the files of m. One of the whole project is for its code, and
// does not count for the directories below. Nor does a job count for a volume, since it has exited when the test begins.
func (p *Project) users(m mount) (count int) {
	for service := range p.Services {
		if m.kind == "volume" && p.isJob(service) {
			continue
		}
		for _, other := range p.mountsOf(service) {
			above := within(other.source, m.source) && !within(other.source, p.tool.dir)
			if other.kind == m.kind && (within(m.source, other.source) || above) {
				count += p.Replicas(service)
			}
		}
	}
	return count
}

// overlap reports whether one of two absolute paths contains the other. It is false if either is empty.
func overlap(a, b string) bool { return within(a, b) || within(b, a) }
