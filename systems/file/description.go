package file

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"coup/checker"
	"coup/cluster"
	"coup/internal/faultspec"
	"coup/internal/judge/failure"
	"coup/internal/plaintext"
	"coup/systems/findings"
	"coup/workload"
	"coup/workload/sqlspec"
)

// description holds the contents of a system file.
type description struct {
	Name  string `toml:"name"`
	Like  string `toml:"like"`  // a file in the same directory that provides defaults
	Image string `toml:"image"` // the container image of a node
	Build string `toml:"build"` // a directory with a Dockerfile; replaces Image
	User  string `toml:"user"`  // the user in the container; defaults to the image's
	// Start is the program and its arguments, with placeholders. For an image, it is what follows the entry point.
	Start    []string            `toml:"start"`
	Programs map[string][]string `toml:"program"`  // commands that build the node's programs, by name
	Version  string              `toml:"version"`  // the default version of those programs
	Packages []string            `toml:"packages"` // Debian packages that provide the programs, the product's first
	Needs    []string            `toml:"needs"`    // other programs that nodes need when they run on this machine
	Project  string              `toml:"project"`  // a running Compose project whose services are the nodes
	Compose  string              `toml:"compose"`  // a Compose file whose services are started for the run
	Shared   []string            `toml:"shared"`   // the parts of that project that a run uses as they are
	Unit     string              `toml:"unit"`     // a systemd unit that is already running on each machine
	Data     string              `toml:"data"`     // the data directory of an already running node
	// PIDFile is the PID file of a process that is already running on each machine, and that Start restarts.
	PIDFile string `toml:"pidfile"`
	// Nodes is the required number of nodes; by default any number works. With Project or Compose, it lists the
	// services that are nodes, as NAME or NAME:PORT; by default all are.
	Nodes       any                `toml:"nodes"`
	Port        int                `toml:"port"`        // the port on which a node serves clients
	Ports       []int              `toml:"ports"`       // additional ports, whose URLs the client program receives
	Ready       string             `toml:"ready"`       // how long a start may take, such as 90s
	Peer        string             `toml:"peer"`        // the format of one peer in {peers}
	Peers       map[string]string  `toml:"peers"`       // by NAME, the format of one peer in {peers.NAME}
	Separator   string             `toml:"separator"`   // the separator in {peers}
	Environment map[string]string  `toml:"environment"` // environment variables, with placeholders
	Files       map[string]string  `toml:"files"`       // file contents by name, with placeholders; written to {files}
	Vary        map[string][]any   `toml:"vary"`        // by NAME, the values of {vary.NAME}; see cluster.Variations
	Service     map[string]service `toml:"service"`     // auxiliary services by name
	Fault       map[string]fault   `toml:"fault"`       // custom faults by name
	Membership  *membership        `toml:"membership"`  // how a node joins; nil if the members are fixed
	Client      []string           `toml:"client"`      // the client program and its arguments
	Workloads   []string           `toml:"workloads"`   // the workloads that the client supports; default registers
	Isolation   string             `toml:"isolation"`   // the isolation level guaranteed; default strict-serializable
	Consistency string             `toml:"consistency"` // what registers and sets guarantee; default linearizable
	Delivery    string             `toml:"delivery"`    // how often a queue delivers an element; default exactly-once
	Ordering    string             `toml:"ordering"`    // the order in which a queue delivers; default fifo
	Broken      []string           `toml:"broken"`      // log text that means that a node found its own state corrupt
	Failover    string             `toml:"failover"`    // how long it may take until a new leader serves, such as 10s
	Stop        stop               `toml:"stop"`        // how to stop a node gracefully

	Terminal    bool  `toml:"terminal"`     // see cluster.Process.LineBuffered
	WatchWrites *bool `toml:"watch_writes"` // see cluster.Process

	Server      string     `toml:"server"`       // the program under test, if Start runs it through a wrapper
	Formation   *formation `toml:"formation"`    // nil if a first start is like a restart
	FirstNumber *int       `toml:"first_number"` // the {number} of n1; default 1
	OmitSelf    bool       `toml:"omit_self"`    // {peers} lists only the other nodes

	MaxValueSize   int    `toml:"max_value_size"`   // see cluster.Traits
	MaxClockOffset string `toml:"max_clock_offset"` // see cluster.Traits; such as 500ms

	SurvivesDiskStall bool `toml:"survives_disk_stall"` // see cluster.Traits

	ExpectedErrors []string `toml:"expected_errors"`  // see cluster.Traits
	AcceptedDoubts []string `toml:"accepted_doubts"`  // see systems.Server
	Witnesses      []string `toml:"witnesses"`        // see cluster.Traits
	QuorumLossExit string   `toml:"quorum_loss_exit"` // see cluster.Traits
	OptionalLogs   []string `toml:"optional_logs"`    // see cluster.Traits

	MaxGrowth map[string]any `toml:"max_growth"` // see systems.GrowthLimited

	FileSystem string `toml:"file_system"` // see cluster.Traits

	Maintenance map[string]maintenanceTable `toml:"maintenance"` // maintenance operations by name

	SQL *sqlTable `toml:"sql"` // the settings of the built-in SQL client; nil if there is none

	Known []findings.Entry `toml:"known_failures"`
}

// stop is the TOML form of cluster.Stop.
type stop struct {
	Signal string `toml:"signal"` // default TERM
	Codes  []int  `toml:"codes"`  // the exit codes of a clean stop
	Within string `toml:"within"` // time until the node is killed, such as 30s
}

func (s stop) order() (o cluster.Stop, err error) {
	o.Signal, o.Codes = strings.TrimPrefix(s.Signal, "SIG"), s.Codes
	if _, known := cluster.StopSignals[o.Signal]; !known && o.Signal != "" {
		return o, fmt.Errorf("stop: unknown signal %q: use TERM, INT or QUIT", s.Signal)
	}
	for _, code := range s.Codes {
		if code < 0 || code > 255 {
			return o, fmt.Errorf("stop: %d is not an exit code: use 0 to 255", code)
		}
	}
	o.Within, err = duration("stop.within", s.Within, time.Minute)
	return o, err
}

// A service is an auxiliary program or image that the nodes need, such as a coordinator.
type service struct {
	Image       string            `toml:"image"` // defaults to the nodes' image
	User        string            `toml:"user"`
	Start       []string          `toml:"start"`
	Environment map[string]string `toml:"environment"`
	Files       map[string]string `toml:"files"`
}

// A fault is the TOML form of nemesis.Own: a custom fault defined by commands that run in the target node.
type fault struct {
	Does        string   `toml:"does"`
	On          string   `toml:"on"`           // leader or follower; by default any node
	Begin       []string `toml:"begin"`        // injects the fault; may have placeholders
	End         []string `toml:"end"`          // undoes Begin; omitted if there is nothing to undo
	Proof       []string `toml:"proof"`        // prints different output while the fault is active
	Side        []string `toml:"side"`         // replaces the three above: prints the nodes to partition off
	Timeout     string   `toml:"timeout"`      // for each command, such as 10s
	KeepsQuorum bool     `toml:"keeps_quorum"` // operations must keep succeeding

	Effect faultspec.Effect `toml:"effect"` // what the commands may do to the node
}

// KnownFailures implements systems.KnownToFail.
func (s *System) KnownFailures() []checker.KnownFailure {
	var version string
	if slices.ContainsFunc(s.Known, func(e findings.Entry) bool { return len(e.Versions) > 0 }) {
		version, _ = s.Product(context.Background())
		if version == "" && len(s.Packages) > 0 && s.release == "" && !s.attached() && !s.containers() {
			version = "unpackaged" // the program comes from elsewhere, and may have the fix
		}
	}
	return findings.In(version, s.Known)
}

// Is reports whether name is the path of a system file, judging by its extension.
func Is(name string) bool { return strings.EqualFold(filepath.Ext(name), ".toml") }

// Read reads a system file. An error is a single line.
func Read(path string) (*System, error) { return ReadAttached(path, cluster.Attachment{}, nil) }

// ReadAttached is like [Read]. If to names containers or pods, the system is already running there, and its file need
// not describe how to start a node. convert, unless nil, gets the text of each file, including that of an upgrade.
func ReadAttached(path string, to cluster.Attachment, convert func([]byte) []byte) (*System, error) {
	s := newSystem(to, convert)
	if err := s.decode(path); err != nil {
		return nil, err
	}
	if err := s.complete(path); err != nil {
		return nil, err
	}
	return s, nil
}

func newSystem(to cluster.Attachment, convert func([]byte) []byte) *System {
	return &System{to: to, made: map[string]string{}, admins: &adminPrograms{idle: map[*program]*time.Timer{}},
		transport: &transport{}, convert: convert,
		Peer: "{id}={address}", Separator: ","}
}

// complete interprets and validates the description that was read from path.
func (s *System) complete(path string) (err error) {
	if s.dir, err = filepath.Abs(filepath.Dir(path)); err != nil {
		return err
	}
	s.addSecrets()
	if s.description.Workloads == nil && s.SQL != nil && len(s.Client) == 0 {
		s.description.Workloads = []string{sqlspec.Workload}
	} else if s.description.Workloads == nil {
		s.description.Workloads = []string{workload.Default}
	}
	if s.description.Name == "" {
		s.description.Name = strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
	}
	services, err := s.readNodes()
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	services, ports, err := splitPorts(services)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if !s.nodesGiven() {
		s.to = cluster.Attachment{Project: s.Project, Services: services, Unit: s.Unit, PIDFile: s.PIDFile, Data: s.Data}
		s.to.ServicePorts = ports
		if s.PIDFile != "" {
			for _, word := range s.Start {
				s.to.Start = append(s.to.Start, strings.NewReplacer(braces...).Replace(word))
			}
		}
		if s.Compose != "" {
			s.to.Compose = s.resolve(s.Compose)
			s.to.Shared = s.Shared
		}
	}
	if err := cmp.Or(s.validate(), failure.Validate(findings.In("", s.Known))); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// decode reads a file into s. If the file sets like, it decodes that file first, to provide defaults.
func (s *System) decode(path string) error {
	d := &s.description
	text, err := plaintext.ReadConfig(path)
	if err != nil {
		return err
	}
	if s.convert != nil {
		text = s.convert(text)
	}
	var own description
	if err := plaintext.DecodeTOML(text, &own); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if own.Like != "" {
		if own.Like != filepath.Base(own.Like) || d.Like != "" {
			return fmt.Errorf("%s: like must name a file in the same directory that does not use like itself", path)
		}
		d.Like = own.Like
		if err := s.decode(filepath.Join(filepath.Dir(path), own.Like)); err != nil {
			return err
		}
		d.Name = "" // the name is not inherited
	}
	inherited := d.Known
	// These would hide the violations of a new guarantee.
	if own.Consistency != "" && (d.Consistency == "" || !sameValue("consistency", own.Consistency, d.Consistency)) {
		inherited = slices.DeleteFunc(inherited, func(k findings.Entry) bool {
			return failure.CoversStaleOrLost(k.Signature)
		})
	}
	d.Known = nil // decoding would merge the entries by position
	err = plaintext.DecodeTOML(text, d)
	d.Known = append(d.Known, inherited...)
	d.canonicalize()
	s.own, s.repeated = own, append(s.repeated, plaintext.RepeatedKeys(text, reflect.TypeOf(own))...)
	return err
}

// readNodes interprets the key nodes, which is a number or a list of services.
func (s *System) readNodes() (services []string, err error) {
	composed := s.Project != "" || s.Compose != ""
	switch nodes := s.Nodes.(type) {
	case nil:
		return nil, nil
	case int64:
		if composed {
			return nil, errors.New(`nodes: list the services that are nodes, such as nodes = ["a", "b"]`)
		}
		if nodes < 1 || nodes > maxNodes {
			return nil, fmt.Errorf("nodes: %d is not a number from 1 to %d", nodes, maxNodes)
		}
		s.nodes = int(nodes)
		return nil, nil
	case []any:
		if !composed {
			return nil, errors.New(
				"nodes can list services only with project or compose: set one of them, or give a number, such as nodes = 3")
		}
		for _, one := range nodes {
			name, ok := one.(string)
			if !ok {
				return nil, fmt.Errorf("nodes: %v is not a service name", one)
			}
			services = append(services, name)
		}
		return services, nil
	}
	return nil, errors.New("nodes is neither a number nor a list of services: write, for example, nodes = 3")
}

// splitPorts separates entries of the form NAME or NAME:PORT. ports is nil if no entry has one.
func splitPorts(entries []string) (services []string, ports map[string]int, err error) {
	for _, entry := range entries {
		service, number, hasPort := strings.Cut(entry, ":")
		services = append(services, service)
		if !hasPort {
			continue
		}
		port, err := strconv.ParseUint(number, 10, 16)
		if err != nil || port == 0 {
			return nil, nil, fmt.Errorf("nodes: %q does not end in a valid port: use 1 to 65535", entry)
		}
		if ports == nil {
			ports = map[string]int{}
		}
		ports[service] = int(port)
	}
	return services, ports, nil
}

// maxNodes is the maximum number of nodes in a run.
const maxNodes = 25
