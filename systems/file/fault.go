package file

import (
	"fmt"
	"maps"
	"slices"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/primitive"
	"coup/systems"
)

var _ systems.FaultProvider = (*System)(nil)

// Faults implements systems.FaultProvider.
func (s *System) Faults() []nemesis.Fault { return s.faults }

// ownFaults returns the file's custom faults, sorted by name, followed by the faults of its services. known lists the
// valid placeholders.
func (s *System) ownFaults(known []string) (all []nemesis.Fault, err error) {
	known = s.inCommands(known)
	for _, name := range slices.Sorted(maps.Keys(s.Fault)) {
		f := s.Fault[name]
		own := nemesis.Own{Name: name, Does: f.Does, On: canonicalTarget(f.On), KeepsQuorum: f.KeepsQuorum,
			Effect: f.Effect}
		for _, c := range []struct {
			words []string
			to    *nemesis.Command
		}{{f.Begin, &own.Begin}, {f.End, &own.End}, {f.Proof, &own.Proof}, {f.Side, &own.Side}} {
			if len(c.words) == 0 || c.words[0] == "" {
				continue
			}
			*c.to = s.command(c.words)
			for _, word := range c.words {
				if err := checkPlaceholders(word, known); err != nil {
					return nil, fmt.Errorf("fault.%s: %w", name, err)
				}
			}
		}
		if own.Bound, err = duration("timeout", f.Timeout, s.longestFailover()); err != nil {
			return nil, fmt.Errorf("fault.%s: %w", name, err)
		}
		row, err := own.Fault()
		if err != nil {
			return nil, fmt.Errorf("fault.%s: %w", name, err)
		}
		all = append(all, row)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Service)) {
		attacks, err := primitive.OfService(name)
		if err != nil {
			return nil, fmt.Errorf("service.%s: %w", name, err)
		}
		for _, f := range attacks {
			if slices.ContainsFunc(all, func(own nemesis.Fault) bool { return own.Name == f.Name }) {
				return nil, fmt.Errorf("fault.%s: the service %s already has a fault with this name: choose another name", f.Name, name)
			}
		}
		all = append(all, attacks...)
	}
	return all, nil
}

// inCommands returns those of the placeholders that a command may use.
func (s *System) inCommands(known []string) []string {
	if s.attached() { // coup does not know the directories of attached nodes
		return nemesis.Without(known, "data", "files")
	}
	return known
}

// command returns a nemesis.Command that expands the placeholders in words.
func (s *System) command(words []string) nemesis.Command {
	return func(l cluster.Launch) (all []string) {
		fill := s.expander(l)
		for _, word := range words {
			if !s.containers() && !s.attached() || s.to.Endpoints != nil {
				word = s.resolve(word)
			}
			all = append(all, fill(word))
		}
		return all
	}
}
