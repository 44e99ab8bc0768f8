// Package endpoints is the environment of a running system that coup reaches only as a client, such as a managed
// database. Its nodes are URLs, and its only faults are the user's commands.
//
// Other people's data may be on the same servers. A run therefore creates a namespace with a random name, which is a
// schema or a key prefix, writes only there, and removes only that. It connects only to the addresses that the given
// host names resolve to.
package endpoints

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"

	"coup/cluster"
	"coup/internal/plaintext"
	"coup/internal/secret"
	"coup/systems/file"
)

// Name is the name of the environment.
const Name = "endpoints"

// maxEndpoints is the limit on the nodes of a run.
const maxEndpoints = 25

// An Environment holds the user's settings. Its zero value has no endpoints.
type Environment struct {
	// Writers and Readers hold URLs or comma-separated lists of them. [Environment.Parse] removes their passwords.
	Writers, Readers []string
	AcceptedRisks    []string // some of Risks
	FaultsFile       string   // may define commands as faults
	SystemFile       string   // for Capabilities and Clean, which have no system yet
	Leftover         string   // a namespace for Clean to remove, in place of those that this machine has recorded

	// Resolve returns the IP addresses of a host. Nil means the machine's resolver.
	Resolve func(ctx context.Context, host string) ([]string, error)
	// ConvertFile, if not nil, gets the text of the system file before it is decoded.
	ConvertFile func([]byte) []byte
	// Warnf, if not nil, gets problems that do not affect the verdict.
	Warnf func(format string, args ...any)

	parsed []endpoint
}

// Given reports whether the user has named any endpoint.
func (e *Environment) Given() bool { return len(e.Writers)+len(e.Readers) > 0 }

// Parse validates the URLs, and moves their passwords out of Writers and Readers. It contacts nothing.
func (e *Environment) Parse() error {
	if e.parsed != nil {
		return nil
	}
	if len(e.Writers) == 0 {
		return errors.New("--endpoints must give the URL of a server that accepts writes, such as postgresql://HOST/DATABASE")
	}
	if err := checkRisks(e.AcceptedRisks); err != nil {
		return err
	}
	var all []endpoint
	for _, flag := range []struct {
		name string
		urls *[]string
	}{{"--endpoints", &e.Writers}, {"--readers", &e.Readers}} {
		var public []string
		for i, text := range splitLists(*flag.urls) {
			p, err := parseURL(text)
			if err != nil {
				return fmt.Errorf("%s: URL %d: %w", flag.name, i+1, err)
			}
			p.Reader, p.Password = flag.urls == &e.Readers, cmp.Or(p.Password, passwordFor(p))
			if protocols[p.Scheme] == redisProtocol && p.User != "" && p.Password == "" { // it may be the password
				return fmt.Errorf("%s: URL %d has a user but no password: set $%s. If that word is the password, put a "+
					"colon before it", flag.name, i+1, PasswordVariable)
			}
			if wanted := p.settings["target_session_attrs"]; !p.Reader && (wanted == "standby" || wanted == "read-only") {
				return fmt.Errorf("%s: URL %d has target_session_attrs=%s: name it in --readers", flag.name, i+1, wanted)
			}
			all, public = append(all, p), append(public, p.URL)
		}
		*flag.urls = public
	}
	if err := checkTogether(all); err != nil {
		return fmt.Errorf("--endpoints: %w", err)
	}
	e.parsed = all
	return nil
}

// checkTogether rejects endpoints that cannot be those of one system.
func checkTogether(all []endpoint) error {
	if len(all) > maxEndpoints {
		return fmt.Errorf("%d URLs exceed the limit of %d", len(all), maxEndpoints)
	}
	for i, p := range all {
		if protocols[p.Scheme] != protocols[all[0].Scheme] {
			return fmt.Errorf("%s and %s have different protocols", all[0].URL, p.URL)
		}
		if slices.ContainsFunc(all[:i], func(other endpoint) bool { return other.URL == p.URL }) {
			return fmt.Errorf("%s is named twice", p.URL)
		}
	}
	return nil
}

// System returns the system behind the endpoints. path is its system file, or empty if it has none.
func (e *Environment) System(path string) (_ *System, err error) {
	if err := e.Parse(); err != nil {
		return nil, err
	}
	s := &System{protocol: protocols[e.parsed[0].Scheme], warnf: e.Warnf, accepted: e.AcceptedRisks}
	if s.warnf == nil {
		s.warnf = func(string, ...any) {}
	}
	resolve := e.Resolve
	if resolve == nil {
		resolve = net.DefaultResolver.LookupHost
	}
	var secrets []string
	for i, p := range e.parsed {
		s.targets = append(s.targets, &target{endpoint: p, node: fmt.Sprint("n", i+1), resolve: resolve,
			budget: budget{reclaim: s.idle.closeOldest}})
		if secrets = append(secrets, p.Password, p.settings["password"]); s.protocol == postgreSQL {
			if config, err := postgreSQLConfig(p, nil); err == nil { // it may have one from the password file
				secrets = append(secrets, config.Password)
			}
		}
	}
	s.secrets = secret.NewRedactor(secrets...)
	defer func() { err = s.secrets.Error(err) }()

	to := &cluster.Endpoints{Writers: e.Writers, Readers: e.Readers}
	if e.FaultsFile != "" {
		if to.FaultsFile, err = filepath.Abs(e.FaultsFile); err != nil {
			return nil, err
		}
	}
	access := file.EndpointAccess{Endpoints: to, Name: e.parsed[0].Scheme, Describe: s.describe, Convert: e.ConvertFile}
	if s.protocol != nil {
		access.Name, access.Workloads = s.protocol.name, s.protocol.workloads
	}
	if s.System, err = file.ReadForEndpoints(path, access); err != nil {
		return nil, fmt.Errorf("--system: %w", err)
	}
	if s.builtIn() && s.protocol == nil {
		return nil, fmt.Errorf("--endpoints: coup has clients for postgresql, mysql and redis, but not for %s: "+
			"use --system with a file that names your client program", access.Name)
	}
	if s.speaksSQL() {
		if _, err := s.prepareSQL("", ""); err != nil {
			return nil, fmt.Errorf("--system: %w", err)
		}
	}
	return s, s.readFaults(e.FaultsFile)
}

// readFaults adds the faults of a faults file, if there is one, and selects the default faults.
func (s *System) readFaults(path string) error {
	if path == "" {
		s.selection = s.OwnFaultList()
		return nil
	}
	text, err := plaintext.ReadConfig(path)
	if err != nil {
		return fmt.Errorf("--faults-file: %w", err)
	}
	if s.selection, err = s.DefineFaults(text, path); err != nil {
		return fmt.Errorf("--faults-file: %s: %w", path, err)
	}
	s.faultsText = []byte(s.secrets.Text(string(text)))
	return nil
}
