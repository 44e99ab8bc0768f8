package file

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"coup/checker/guarantee"
	"coup/checker/txn"
	"coup/cluster"
	"coup/internal/format"
	"coup/internal/plaintext"
	"coup/workload"
)

// validate reports the first error in the system file, and parses its durations and custom faults.
func (s *System) validate() error {
	var given []string
	for _, k := range []struct{ key, value string }{{"image", s.Image}, {"build", s.Build}, {"project", s.Project},
		{"compose", s.Compose}, {"unit", s.Unit}, {"pidfile", s.PIDFile}} {
		if k.value != "" {
			given = append(given, k.key)
		}
	}
	switch {
	case len(given) > 1:
		return fmt.Errorf("%s each define the nodes: keep only one of them", strings.Join(given, " and "))
	case s.Data != "" && (!s.attached() || !filepath.IsAbs(s.Data)):
		return errors.New(
			"data must be an absolute path, and applies only to compose or to a system that is already running; other nodes use {data}")
	case len(s.Shared) > 0 && s.Compose == "":
		return errors.New("shared applies only to a compose file: remove it, or set compose")
	case strings.HasPrefix(s.Unit, "-"):
		return fmt.Errorf("unit: %q is not a valid unit name", s.Unit)
	case s.PIDFile != "" && (!filepath.IsAbs(s.PIDFile) || len(s.Start) == 0 || s.Start[0] == ""):
		return errors.New(
			"pidfile must be an absolute path on each machine, and requires start, the command that restarts the process")
	case s.PIDFile != "" && checkPlaceholders(strings.Join(s.Start, " "), []string{"lbrace", "rbrace"}) != nil:
		return errors.New("with pidfile, start runs unchanged on each machine: it has no placeholders except {lbrace} and {rbrace}")
	case s.PIDFile != "" && len(s.Environment)+len(s.description.Files) == 0:
	case s.attached() && len(s.Start)+len(s.Environment)+len(s.description.Files) > 0 && !s.nodesGiven():
		return fmt.Errorf("%s defines how nodes start: remove start, environment and files", given[0])
	case s.attached():
	case !s.containers() && s.User != "":
		return errors.New("user applies only to an image: remove it, or set image")
	case !s.containers() && (len(s.Start) == 0 || s.Start[0] == ""):
		return errors.New(
			`start is missing: the program of a node and its arguments, such as start = ["./server", "--listen", ":{port}"]; ` +
				`or set image = "NAME"`)
	}
	key := "port"
	for _, port := range append([]int{cmp.Or(s.Port, cluster.ClientPort)}, s.Ports...) {
		if port < 1 || port > 65535 {
			return fmt.Errorf("%s: %d is not a valid port: use 1 to 65535", key, port)
		}
		key = "ports"
	}
	if len(s.Client) == 0 && s.to.Endpoints == nil && s.SQL == nil || len(s.Client) > 0 && s.Client[0] == "" {
		return errors.New(`client is missing: the program that sends requests to nodes, such as client = ["python3", "client.py"]`)
	}
	for _, argument := range slices.Concat(s.Start, s.Client, s.Formation.words()) {
		if cause := mistyped(argument); cause != "" {
			return fmt.Errorf("%q: %s", argument, cause)
		}
	}
	texts := slices.Concat(s.arguments(), []string{s.Peer}, slices.Collect(maps.Values(s.Environment)))
	texts = append(texts, s.Formation.words()...)
	for name, format := range s.Peers {
		if !serviceName.MatchString(name) {
			return fmt.Errorf("peers: %q is not a valid name: use lowercase letters", name)
		}
		texts = append(texts, format)
	}
	known := s.placeholders()
	for name, resolve := range s.Service {
		if !serviceName.MatchString(name) || slices.Contains(s.placeholders(), name) {
			return fmt.Errorf("service: %q is not a valid name: use lowercase letters, and none of %s", name,
				strings.Join(s.placeholders(), ", "))
		}
		if !s.containers() && resolve.Image != "" || resolve.Image == "" && len(resolve.Start) == 0 {
			return fmt.Errorf("service.%s: set start to its command; it may have an image only if the nodes have one", name)
		}
		texts = slices.Concat(texts, resolve.Start, slices.Collect(maps.Values(resolve.Environment)))
		known = append(slices.Clone(known), name)
	}
	for _, text := range texts {
		if err := checkPlaceholders(text, known); err != nil {
			return err
		}
	}
	texts = slices.AppendSeq(texts, maps.Values(s.description.Files))
	for _, resolve := range s.Service {
		texts = slices.AppendSeq(texts, maps.Values(resolve.Files))
	}
	for _, f := range s.Fault {
		texts = slices.Concat(texts, f.Begin, f.End, f.Proof, f.Side)
	}
	for _, m := range s.Maintenance {
		texts = append(texts, m.Command...)
	}
	err := cmp.Or(s.checkExpansion(texts), s.validateVary(texts), s.checkPrograms(), s.checkVersions())
	if err != nil {
		return err
	}
	if s.faults, err = s.ownFaults(known); err != nil {
		return err
	}
	if s.failover, err = duration("failover", s.Failover, s.longestFailover()); err != nil {
		return err
	}
	if s.stop, err = s.description.Stop.order(); err != nil {
		return err
	}
	if s.ready, err = duration("ready", s.Ready, time.Hour); err != nil {
		return err
	}
	if _, err := txn.FindLevel(s.description.Isolation); s.description.Isolation != "" && err != nil {
		return fmt.Errorf("isolation: %w", err)
	}
	if _, err := guarantee.Parse(s.Consistency); err != nil {
		return fmt.Errorf("consistency: %w", err)
	}
	if err := s.QueueGuarantee().Validate(); err != nil {
		return err
	}
	if len(s.description.Workloads) == 0 {
		return errors.New("workloads: list at least one, or remove the key")
	}
	for _, name := range s.description.Workloads {
		if _, err := workload.Find(name); err != nil {
			return fmt.Errorf("workloads: %w", err)
		}
	}
	for name := range s.description.Files {
		if name != filepath.Base(name) || name == "." || name == ".." {
			return fmt.Errorf("files: %q must be a file name without a directory", name)
		}
	}
	if s.FirstNumber != nil && *s.FirstNumber < 0 {
		return errors.New("first_number must not be negative")
	}
	return cmp.Or(s.validateLimits(), s.validateSQL(), s.validateMaintenance(known), s.validateServer(),
		s.validateFormation(), s.validateMembership())
}

// duration parses the value of a key as a duration of at most most. An omitted value is 0.
func duration(key, text string, most time.Duration) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	d, err := plaintext.ParseDuration(text)
	if err != nil || d <= 0 || d > most {
		return 0, fmt.Errorf("%s: %q is not a duration of up to %s, such as 10s", key, text, format.Short(most))
	}
	return d, nil
}

// mistyped describes a typographic character in argument that a word processor probably substituted. It returns "" if
// there is none.
func mistyped(argument string) string {
	if strings.HasPrefix(argument, "–") || strings.HasPrefix(argument, "—") {
		return "it starts with a typographic dash: write - or --"
	}
	return plaintext.Typographic(strings.Map(func(r rune) rune {
		if plaintext.IsQuotationMark(r) {
			return -1 // typographic quotation marks may be intended
		}
		return r
	}, argument))
}

// serviceName matches valid service names. The name is also the placeholder for the service's address.
var serviceName = regexp.MustCompile(`^[a-z]+$`)
