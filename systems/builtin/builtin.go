// Package builtin resolves the argument of --system, which is a name or the path of a system file, to the system under
// test.
package builtin

import (
	"context"
	"fmt"
	"strings"

	"coup/systems"
	"coup/systems/catalogue"
	"coup/systems/etcd"
	"coup/systems/file"
	"coup/systems/hashicorp"
	"coup/systems/nats"
	"coup/systems/raftnode"
)

// all lists the systems that are implemented in Go, in the order in which they are shown to users. All but the first
// accept NAME@VERSION.
var all = []system{
	{raftnode.Name, "The Raft node that comes with coup.", "",
		func(string) (systems.System, error) { return raftnode.System{}, nil }},
	{"etcd", "etcd, with linearizable reads.", etcd.Latest, by(etcd.New)},
	{"nats", "NATS JetStream streams that sync each message.", nats.Latest, by(nats.New)},
	{"hashicorp", "A store built on hashicorp/raft.", hashicorp.Latest, by(hashicorp.New)},
}

type system struct {
	name, about, version string
	make                 func(name string) (systems.System, error)
}

func by[S systems.System](make func(string) (S, error)) func(string) (systems.System, error) {
	return func(name string) (systems.System, error) { return make(name) }
}

// Names returns the names of the systems that are implemented in Go.
func Names() (names []string) {
	for _, s := range all {
		names = append(names, s.name)
	}
	return names
}

// Every returns all systems that come with coup, including those in the catalogue.
func Every() (every []catalogue.Setting) {
	for _, s := range all {
		every = append(every, catalogue.Setting{Name: s.name, About: s.about})
	}
	return append(every, catalogue.Settings()...)
}

// Version returns the default version of a system, or "" if it is unknown.
func Version(ctx context.Context, name string) string {
	for _, s := range all {
		if s.name == name {
			return s.version
		}
	}
	found, _ := Find(name)
	if described, is := found.(*file.System); is {
		return described.Version(ctx)
	}
	return ""
}

// usage describes the names that Find accepts.
func usage() string {
	return strings.Join(Names(), ", ") + ", others that \"coup systems\" lists, or the path of a TOML file that describes yours"
}

// File returns the path of the TOML file that describes a system, or "" if it has none.
func File(name string) (path string, err error) {
	if file.Is(name) {
		return name, nil
	}
	base, _, _ := strings.Cut(name, "@")
	for _, s := range all { // the catalogue has further configurations of some built-in systems
		if s.name == base || base == nats.Default {
			return "", nil
		}
	}
	return catalogue.Find(name)
}

// Find returns the system that --system names. An empty name means raftnode.
func Find(name string) (systems.System, error) {
	if name == "" {
		name = raftnode.Name
	}
	base, version, versioned := strings.Cut(name, "@")
	if base == nats.Default {
		base = "nats"
	}
	for i, s := range all {
		if s.name == base && (i > 0 || !versioned) {
			return s.make(name)
		}
	}
	if file.Is(name) { // an @ in a path does not start a version
		base, versioned = name, false
	}
	path, err := File(base)
	if err != nil {
		return nil, err
	}
	if path == "" {
		return nil, fmt.Errorf("there is no system %q: use %s", name, usage())
	}
	s, err := file.Read(path)
	if err == nil && versioned {
		err = s.Choose(version)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}
