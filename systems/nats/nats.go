// Package nats tests NATS JetStream, at any version that the go command can build.
package nats

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"coup/cluster"
	"coup/systems"
	"coup/workload"
)

// Latest is the default version.
const Latest = "v2.15.3"

// peerPort is the port for traffic between servers.
const peerPort = 6222

// configuration is the template of a server's configuration file. Clients use a separate account, because the system
// account has no streams.
const configuration = `server_name: %q
listen: %q
%s
jetstream { store_dir: %q%s }
accounts {
  SYS { users: [{user: %[6]s, password: %[6]s}] }
  APP { jetstream: enabled, users: [{user: %[7]s, password: %[7]s}] }
}
system_account: SYS
`

// The users in the configuration.
const (
	observer = "observer"
	client   = "client"
)

// Default names NATS with its default settings, under which it syncs its data every two minutes. Under the name nats,
// it syncs each message before acknowledging it.
const Default = "nats-default"

// System is a cluster of NATS servers with JetStream, or one standalone server.
type System struct{ *systems.Server }

var _ systems.System = System{}

// firstToRestore is the first minor version of v2 that restores a stream's missing replicas when a server joins.
const firstToRestore = 15

// fixed wraps a System to hide its membership methods, for versions before firstToRestore.
type fixed struct{ versioned }

type versioned interface {
	systems.System
	systems.Declarer
	systems.MaintenanceProvider
	cluster.Upgradable
}

// New returns the system for the name nats or Default, with an optional @VERSION.
func New(name string) (systems.System, error) {
	base, version, err := systems.SplitVersion(name, Latest)
	s := System{&systems.Server{
		SystemName: base + "@" + version, Source: systems.Source{Name: "nats", Version: version, Package: "github.com/nats-io/nats-server/v2"},
		// Servers start an election after 4 to 9 s, which is not configurable.
		Leads: true, Failover: 10 * time.Second, Workloads: []string{workload.Default, "set", "log", retention},
		Operations: []string{"delete", workload.LargeValues, "trim", "purge"}, Maintenance: maintenance,
		Exits: systems.ExitPatterns{Begins: "Starting nats-server"},
	}}
	var minor int
	if _, failure := fmt.Sscanf(version, "v2.%d.", &minor); failure == nil && minor < firstToRestore {
		return fixed{s}, err
	}
	return s, err
}

// Upgrade implements cluster.Upgradable.
func (s System) Upgrade(ctx context.Context, to string) (cluster.Program, error) {
	return systems.Another(ctx, systems.System(s), to, New)
}

// file is the name of the configuration file.
const file = "nats.conf"

// Process implements cluster.Software.
func (s System) Process(l cluster.Launch) (cluster.Process, error) {
	if l.Begins == cluster.JoinReadOnly {
		return cluster.Process{}, fmt.Errorf("%s has no read-only members", s.Name())
	}
	if l.Nodes == 1 && l.Begins == cluster.Join {
		return cluster.Process{}, fmt.Errorf("no server can join a single %s server: use at least 2 nodes", s.Name())
	}
	sync := ", sync_interval: always"
	if strings.HasPrefix(s.Name(), Default) {
		sync = ""
	}
	listen := fmt.Sprintf("%s:%d", l.ListenHost(), cluster.ClientPort)
	text := fmt.Sprintf(configuration, serverName(l), listen, clustering(l), l.Data, sync, observer, client)
	return cluster.Process{
		Arguments: append([]string{"-c", filepath.Join(l.Kept, file)}, l.NodeArguments...),
		Files:     map[string][]byte{file: []byte(text)},
	}, nil
}

// clustering returns the cluster block of a server's configuration. A single server runs standalone, without one,
// because JetStream's meta group counts at least two servers and would never have a quorum.
func clustering(l cluster.Launch) string {
	if l.Nodes == 1 {
		return ""
	}
	var routes []string
	for _, p := range l.Peers {
		if p.ID != l.ID || len(l.Peers) == 1 {
			routes = append(routes, fmt.Sprintf(`"nats-route://%s:%d"`, p.Address, peerPort))
		}
	}
	return fmt.Sprintf(`cluster { name: coup, listen: "%s:%d", routes: [%s] }`, l.ListenHost(), peerPort,
		strings.Join(routes, ", "))
}

// Check implements systems.System.
func (s System) Check(o systems.Settings) error {
	if o.Cluster.Nodes > mostReplicas {
		return &systems.OptionError{Option: "nodes", Problem: fmt.Sprintf("%s replicates a stream to at most %d servers",
			s.Name(), mostReplicas)}
	}
	return s.Server.Check(o)
}
