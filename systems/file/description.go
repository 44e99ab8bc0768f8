package file

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"coup/cluster"
	"coup/internal/plaintext"
	"coup/workload"
)

// description is what the file holds.
type description struct {
	Name  string `toml:"name"`
	Like  string `toml:"like"`  // a file of the same folder, whose keys hold where this one has none
	Image string `toml:"image"` // of a node's container
	Build string `toml:"build"` // a folder with a Dockerfile, in place of Image
	User  string `toml:"user"`  // in that image; its own when left out
	// the program and its arguments, with placeholders; of an image what follows its entry point
	Start    []string            `toml:"start"`
	Programs map[string][]string `toml:"program"`  // commands that make programs of a node, by their names
	Version  string              `toml:"version"`  // of those, unless the user names another
	Packages []string            `toml:"packages"` // of Debian, that have the programs; the product's own first
	Needs    []string            `toml:"needs"`    // further programs that must be on this machine if nodes run there
	Project  string              `toml:"project"`  // a compose project that is up, whose services are the nodes
	Compose  string              `toml:"compose"`  // a compose file, whose services are started for the run
	Unit     string              `toml:"unit"`     // of systemd, that runs on each machine already
	Data     string              `toml:"data"`     // on each machine, the folder with the data of what runs there
	// on each machine, of what runs there already and Start starts again
	PIDFile string `toml:"pidfile"`
	// how many there are; any number when left out. Of Project and Compose: the services that are nodes, or all
	Nodes       any                `toml:"nodes"`
	Port        int                `toml:"port"`        // where a node serves clients
	Ports       []int              `toml:"ports"`       // further ones, which the client program is told
	Ready       string             `toml:"ready"`       // how long the first start may take, such as 90s
	Peer        string             `toml:"peer"`        // how one peer is written in {peers}
	Separator   string             `toml:"separator"`   // between peers
	Environment map[string]string  `toml:"environment"` // of the process, with placeholders
	Files       map[string]string  `toml:"files"`       // by name, with placeholders; {files} is their folder
	Service     map[string]service `toml:"service"`     // what runs beside the nodes, by name
	Fault       map[string]fault   `toml:"fault"`       // faults of the system's own, by name
	Membership  *membership        `toml:"membership"`  // how a node joins; nil if the members are fixed
	Client      []string           `toml:"client"`      // the client program and its arguments
	Workloads   []string           `toml:"workloads"`   // that the client knows; registers when left out
	Isolation   string             `toml:"isolation"`   // that it promises transactions; strict-serializable when left out
	Broken      []string           `toml:"broken"`      // words in a log that say that the node found its own state broken
	Failover    string             `toml:"failover"`    // how long it may take until another leader serves, such as 10s
	Stop        stop               `toml:"stop"`        // how a node is told to end
}

// stop is a cluster.Stop.
type stop struct {
	Signal string `toml:"signal"` // TERM when left out
	Codes  []int  `toml:"codes"`  // exit codes with which a node ends as told
	Within string `toml:"within"` // such as 30s; then it is killed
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

// service is a program or an image that nodes need, such as a coordinator.
type service struct {
	Image       string            `toml:"image"` // that of nodes when left out
	User        string            `toml:"user"`
	Start       []string          `toml:"start"`
	Environment map[string]string `toml:"environment"`
	Files       map[string]string `toml:"files"`
}

// fault is one that the file describes by commands, which run in the node that it hits.
type fault struct {
	Does        string   `toml:"does"`
	On          string   `toml:"on"`           // leader or follower; any node when left out
	Begin       []string `toml:"begin"`        // with placeholders
	End         []string `toml:"end"`          // undoes it; none where there is nothing to undo
	Proof       []string `toml:"proof"`        // writes something else while it is in force
	Side        []string `toml:"side"`         // in place of these three: writes the nodes that are to be cut off
	Timeout     string   `toml:"timeout"`      // of each command, such as 10s
	KeepsQuorum bool     `toml:"keeps_quorum"` // operations must go on succeeding
}

// Is tells the path of a system's file from other names.
func Is(name string) bool { return strings.EqualFold(filepath.Ext(name), ".toml") }

// Read reads a system's file. The error is one line.
func Read(path string) (*System, error) { return read(path, cluster.Attachment{}) }

// ReadFor reads the file of a system that runs in these containers already: it need not say how a node starts.
func ReadFor(path string, containers []string) (*System, error) {
	return read(path, cluster.Attachment{Containers: containers})
}

func read(path string, to cluster.Attachment) (*System, error) {
	s := &System{to: to, made: map[string]string{}, admins: &adminPrograms{idle: map[*program]*time.Timer{}},
		description: description{Peer: "{id}={address}", Separator: ",",
			Workloads: []string{workload.Default}}}
	folder, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	s.folder = folder
	if err := s.description.read(path); err != nil {
		return nil, err
	}
	if s.description.Name == "" {
		s.description.Name = strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
	}
	services, err := s.readNodes()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if len(to.Containers) == 0 {
		s.to = cluster.Attachment{Project: s.Project, Services: services, Unit: s.Unit, PIDFile: s.PIDFile, Data: s.Data}
		if s.PIDFile != "" {
			for _, word := range s.Start {
				s.to.Start = append(s.to.Start, strings.NewReplacer(braces...).Replace(word))
			}
		}
		if s.Compose != "" {
			s.to.Compose = s.beside(s.Compose)
		}
	}
	if err := s.validate(); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return s, nil
}

// read takes what a file says, over what the file says that it is like.
func (d *description) read(path string) error {
	text, err := plaintext.ReadConfig(path)
	if err != nil {
		return err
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
		if err := d.read(filepath.Join(filepath.Dir(path), own.Like)); err != nil {
			return err
		}
		d.Name = "" // each has its own
	}
	return plaintext.DecodeTOML(text, d)
}

// readNodes reads the key nodes: a number, or the names of services.
func (s *System) readNodes() (services []string, err error) {
	composed := s.Project != "" || s.Compose != ""
	switch nodes := s.Nodes.(type) {
	case nil:
		return nil, nil
	case int64:
		if composed {
			return nil, errors.New(`nodes: list the services that are nodes, such as nodes = ["a", "b"]`)
		}
		if nodes < 1 || nodes > mostNodes {
			return nil, fmt.Errorf("nodes: %d is not a number from 1 to %d", nodes, mostNodes)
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
	return nil, fmt.Errorf("nodes: %v is neither a number nor a list of services", s.Nodes)
}

// mostNodes is how many nodes a run may have.
const mostNodes = 25
