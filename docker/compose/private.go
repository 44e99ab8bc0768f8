package compose

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A Private is the copy of a project for one cluster.
type Private struct {
	File
	tool tool
}

// A Target describes where a private copy lives.
type Target struct {
	Name   string            // of the project
	Labels map[string]string // for everything that it creates
	Copies string            // the directory on the Docker host that has the [Project.Copies]
	// Volumes holds the names of the existing volumes that have the copies with [Copy.Own] instead, by [Copy.Path].
	Volumes map[string]string
	Nodes   []string // the services that belong to nodes
	// Separate lists the services that own nodes, if those get a volume each for a data directory that they would share.
	Separate []string
}

// Private returns a copy of the project that runs the images of b. The project must have passed [Project.Check].
func (p *Project) Private(b *Built, o Options, to Target) (*Private, error) {
	f, err := p.clone()
	if err != nil {
		return nil, err
	}
	for _, name := range p.names() {
		s := f.Services[name]
		if image := b.images[name]; image != "" {
			s["image"] = image
		}
		delete(s, "build")
		delete(s, "pull_policy") // the images are there, and their content has been identified
		delete(s, "container_name")
		if !slices.Contains(o.Shared, sharedPorts) {
			delete(s, "ports")
		}
		if p.usesDefaultBridge(name) {
			delete(s, "network_mode") // the user's containers are on that bridge, too
		}
		addLabels(s, to.Labels)
		p.keepHostNames(f, name, to.Name)
		p.mountCopies(f, name, o, to)
		p.separateData(f, name, o, to)
	}
	f.dropUnused()
	for _, section := range []map[string]object{f.Networks, f.Volumes} {
		for key, definition := range section {
			if isShared(o.Shared, key, definition) || isExternal(definition) {
				// As an external one, it is neither replaced nor removed.
				section[key] = object{"external": true, "name": p.usualName(key, definition)}
				continue
			}
			delete(definition, "name")
			if options, ok := definition["driver_opts"].(object); ok {
				delete(options, "com.docker.network.bridge.name")
			}
			addLabels(definition, to.Labels)
		}
	}
	f.isolate(o)
	f.Name = to.Name
	return &Private{f, p.tool}, nil
}

// usualName returns the name of a network or volume in the user's project.
func (f File) usualName(key string, definition object) string {
	if isExternal(definition) {
		return cmp.Or(text(definition, "name"), key)
	}
	return cmp.Or(text(definition, "name"), f.Name+"_"+key)
}

func addLabels(definition object, labels map[string]string) {
	for label, value := range labels {
		child(definition, "labels")[label] = escape(value)
	}
}

// dropUnused leaves exactly the networks and volumes that a service uses.
func (f File) dropUnused() {
	networks := map[string]bool{}
	volumes := map[string]bool{}
	for name, s := range f.Services {
		for _, key := range f.networksOf(name) {
			networks[key] = true
			if f.Networks[key] == nil {
				f.Networks[key] = object{} // docker-compose 1 does not print the default network
			}
		}
		mounts, _ := s["volumes"].([]any)
		for _, m := range mounts {
			source, _, _ := strings.Cut(text(m)+text(m, "source"), ":")
			volumes[source] = true
		}
	}
	maps.DeleteFunc(f.Networks, func(key string, _ object) bool { return !networks[key] })
	maps.DeleteFunc(f.Volumes, func(key string, _ object) bool { return !volumes[key] })
}

// keepHostNames lets the services of the copy f reach one of them under the names that it has in the user's project.
func (p *Project) keepHostNames(f File, service, project string) {
	if p.Replicas(service) > 1 { // an alias would stand for all replicas
		usual := regexp.MustCompile(`(^|[^\w-])` + regexp.QuoteMeta(p.Name) + `([-_]` + regexp.QuoteMeta(service) + `[-_]\d)`)
		for _, s := range f.Services {
			for _, key := range argumentKeys {
				if s[key] != nil {
					s[key] = replace(s[key], usual, "${1}"+project+"${2}")
				}
			}
		}
		return
	}
	hosts := []string{p.Name + "-" + service + "-1", p.Name + "_" + service + "_1"}
	if name := text(p.Services[service], "container_name"); name != "" {
		hosts = []string{name}
	}
	for _, key := range p.networksOf(service) {
		if isExternal(p.Networks[key]) {
			continue // the user's own containers may have these names there
		}
		joined := child(child(f.Services[service], "networks"), key)
		aliases := append(stringsOf(joined["aliases"]), hosts...)
		for _, host := range append(hosts, service) {
			aliases = append(aliases, host+"."+p.usualName(key, p.Networks[key]))
		}
		slices.Sort(aliases)
		joined["aliases"] = slices.Compact(aliases)
	}
}

// replace replaces a pattern in all strings of a value.
func replace(value any, pattern *regexp.Regexp, with string) any {
	switch v := value.(type) {
	case string:
		return pattern.ReplaceAllString(v, with)
	case []any:
		for i := range v {
			v[i] = replace(v[i], pattern, with)
		}
	case object:
		for key := range v {
			v[key] = replace(v[key], pattern, with)
		}
	}
	return value
}

// Create creates the containers without starting them.
func (p *Private) Create(ctx context.Context, output io.Writer) error {
	f, err := p.clone()
	if err != nil {
		return err
	}
	for _, s := range f.Services {
		dependencies, _ := s["depends_on"].(object)
		for name := range dependencies { // docker-compose 1 would wait for any other condition forever
			child(dependencies, name)["condition"] = "service_started"
		}
	}
	return p.up(ctx, f, output, "--no-start")
}

// Start starts the containers, and first creates those that do not exist.
func (p *Private) Start(ctx context.Context, output io.Writer) error {
	return p.up(ctx, p.File, output, "--detach")
}

func (p *Private) up(ctx context.Context, f File, output io.Writer, mode string) error {
	c, err := p.tool.commandOn(ctx, f, output, "up", "--no-recreate", mode)
	if err == nil {
		err = c.Run()
	}
	if err != nil {
		return fmt.Errorf("%s up: %w", strings.Join(p.tool.words, " "), err)
	}
	return nil
}
