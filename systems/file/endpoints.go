package file

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"

	"coup/cluster"
	"coup/history"
	"coup/internal/namespace"
	"coup/internal/plaintext"
	"coup/nemesis/catalogue"
)

// An Endpoint tells a client program how to use a node that coup did not start. It is the field endpoint of a request.
type Endpoint struct {
	URL      string `json:"url"` // as the user gave it, without the password
	Scheme   string `json:"scheme"`
	Host     string `json:"host"`
	Port     int    `json:"port"`
	Path     string `json:"path"` // without the leading slash
	User     string `json:"user"`
	Password string `json:"password"`
	Reader   bool   `json:"reader"`

	SSLMode     string `json:"sslmode"`
	SSLRootCert string `json:"sslrootcert"`
	SSLCert     string `json:"sslcert"`
	SSLKey      string `json:"sslkey"`

	Namespace string   `json:"namespace"` // the run's schema, and the start of its keys
	Allowed   []string `json:"allowed"`   // HOST:PORT and IP:PORT of all endpoints
}

// EndpointAccess describes endpoints that take the place of a file's nodes.
type EndpointAccess struct {
	Endpoints *cluster.Endpoints
	Name      string                      // of a system without a file
	Workloads []string                    // the default for a file without a client program
	Describe  func(node string) *Endpoint // returns the current details of a node
	Convert   func([]byte) []byte         // as for ReadAttached
}

// ReadForEndpoints reads the file of a system that coup reaches only as a client. The file need not name a client
// program, and an empty path stands for an empty file.
func ReadForEndpoints(path string, access EndpointAccess) (*System, error) {
	s := newSystem(cluster.Attachment{Endpoints: access.Endpoints}, access.Convert)
	s.endpoint = access.Describe
	workloads := s.description.Workloads
	s.description.Workloads = nil
	if path == "" {
		s.description.Name = access.Name
	} else if err := s.decode(path); err != nil {
		return nil, err
	}
	s.forgetNodes()
	if len(s.Client) == 0 && s.SQL == nil && access.Workloads != nil {
		workloads = access.Workloads
	}
	if s.description.Workloads == nil {
		s.description.Workloads = workloads
	}
	for name, m := range s.Maintenance {
		if m.Request != "" && len(s.Client) == 0 {
			return nil, fmt.Errorf("%s: maintenance %q: a request needs a client program", path, name)
		}
	}
	return s, s.complete(path)
}

// forgetNodes removes all that a file says about nodes of its own. That includes commands that were written to run
// inside such a node, and that would now run on the user's machine.
func (s *System) forgetNodes() {
	d := &s.description
	if len(d.Start) > 0 || cmp.Or(d.Image, d.Build, d.Project, d.Compose, d.Unit, d.PIDFile) != "" {
		d.Fault = nil
		maps.DeleteFunc(d.Maintenance, func(_ string, m maintenanceTable) bool { return len(m.Command) > 0 })
	}
	d.Shared = nil
	d.Image, d.Build, d.Project, d.Compose, d.Unit, d.PIDFile, d.User, d.Data = "", "", "", "", "", "", "", ""
	d.Start, d.Nodes, d.Ports, d.Environment, d.Files, d.Service, d.Membership = nil, nil, nil, nil, nil, nil, nil
}

// describe returns the field endpoint of a request to a node, or nil if the nodes are not endpoints.
func (s *System) describe(node string) *Endpoint {
	if s.endpoint == nil {
		return nil
	}
	return s.endpoint(node)
}

// longestFailover returns the limit on the keys failover and timeout. Managed services take minutes.
func (s *System) longestFailover() time.Duration {
	if s.to.Endpoints != nil {
		return 15 * time.Minute
	}
	return time.Minute
}

// OwnFaultList returns the list that selects the faults that the file defines.
func (s *System) OwnFaultList() string {
	return cmp.Or(strings.Join(slices.Sorted(maps.Keys(s.Fault)), ","), "none")
}

// DefineFaults adds the commands in a faults file to the system's faults, and returns the file's selection as a list.
func (s *System) DefineFaults(text []byte, path string) (list string, err error) {
	var f struct {
		Faults any `toml:"faults"`
		Fault  map[string]struct {
			fault
			Weight any `toml:"weight"`
		} `toml:"fault"`
	}
	if err := plaintext.DecodeTOML(text, &f); err != nil {
		return "", err
	}
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return "", err
	}
	s.ofFaultsFile = plaintext.RepeatedKeys(text, reflect.TypeOf(f))
	beside, selected := &System{dir: dir}, map[string]map[string]any{}
	for name, entry := range f.Fault {
		if selected[name] = map[string]any{}; entry.Weight != nil {
			selected[name]["weight"] = entry.Weight
		}
		_, isFault := s.Fault[name]
		_, isMaintenance := s.Maintenance[name]
		switch defines := len(entry.Begin)+len(entry.End)+len(entry.Proof)+len(entry.Side) > 0; {
		case !defines && (isFault || isMaintenance):
			if !reflect.ValueOf(entry.fault).IsZero() {
				s.ofFaultsFile = append(s.ofFaultsFile, fmt.Sprintf("fault.%s can only set weight, because the system file "+
					"defines it. Move its other keys there.", name))
			}
			continue
		case isFault || isMaintenance:
			return "", fmt.Errorf("fault.%s: the system file already has this name: choose another", name)
		}
		for _, words := range [][]string{entry.Begin, entry.End, entry.Proof} {
			for i, word := range words {
				words[i] = beside.resolve(word)
			}
		}
		if s.Fault == nil {
			s.Fault = map[string]fault{}
		}
		s.Fault[name] = entry.fault
	}
	if s.faults, err = s.ownFaults(placeholders); err != nil {
		return "", err
	}
	selection, err := toml.Marshal(struct {
		Faults any                       `toml:"faults,omitempty"`
		Fault  map[string]map[string]any `toml:"fault"`
	}{f.Faults, selected})
	if err != nil {
		return "", err
	}
	return catalogue.ReadFile(selection)
}

// Commands returns the command lines of the file's faults and maintenance, with their placeholders unexpanded.
func (s *System) Commands() (all [][]string) {
	for _, name := range slices.Sorted(maps.Keys(s.Fault)) {
		all = append(all, s.Fault[name].Begin, s.Fault[name].End, s.Fault[name].Proof)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Maintenance)) {
		all = append(all, s.Maintenance[name].Command)
	}
	all = slices.DeleteFunc(all, func(words []string) bool { return len(words) == 0 })
	for i, words := range all {
		all[i] = append([]string{s.resolve(words[0])}, words[1:]...)
	}
	return all
}

// requestCleanUp asks a client program to remove the keys that begin with the request's key.
const requestCleanUp history.F = "clean-up"

// CleansUp reports whether the client program can remove the keys of a run. It is known only after Check.
func (s *System) CleansUp() bool { return s.declares(requestCleanUp) }

// CleanUp makes the client program remove the keys with a prefix.
func (s *System) CleanUp(ctx context.Context, at cluster.Node, nodes []cluster.Node, prefix string) error {
	if prefix == "" {
		return errors.New("an empty prefix would remove all keys")
	}
	_, err := s.adminRequest(ctx, nodes, at, request{Op: requestCleanUp, Key: prefix, Namespace: namespace.Of(prefix)})
	return err
}
