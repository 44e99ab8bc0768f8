package file

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"coup/cluster"
)

// formation is the [formation] table of a system file. Its lists are arguments that a first start has in addition.
type formation struct {
	Initial   []string `toml:"initial"`    // for every initial node
	Bootstrap []string `toml:"bootstrap"`  // for the first node
	Join      []string `toml:"join"`       // for all other nodes, including those that faults add
	AddMember bool     `toml:"add_member"` // those nodes are added with the client's request add-member
	OnRestart bool     `toml:"on_restart"` // restarts have the arguments too
}

// formationPlaceholder marks the place of those arguments.
const formationPlaceholder = "{formation}"

// joins reports whether the other nodes join the first one. f may be nil.
func (f *formation) joins() bool { return f != nil && (f.Join != nil || f.AddMember) }

// words returns the arguments of all kinds of nodes. f may be nil.
func (f *formation) words() []string {
	if f == nil {
		return nil
	}
	return slices.Concat(f.Initial, f.Bootstrap, f.Join)
}

// arguments returns the additional arguments of one start.
func (f *formation) arguments(l cluster.Launch) []string {
	switch {
	case l.Begins == cluster.Join: // at a restart too, because a fault may have interrupted the join
		return f.Join
	case !l.First && !f.OnRestart:
		return nil
	case l.ID == seedOf(l).ID:
		return slices.Concat(f.Initial, f.Bootstrap)
	}
	return slices.Concat(f.Initial, f.Join)
}

// seedOf returns the node through which a node joins: the oldest one.
func seedOf(l cluster.Launch) cluster.Member {
	if len(l.Peers) == 0 {
		return l.Member
	}
	return l.Peers[0]
}

// withFormation returns the system as it performs one start of a node, with formationPlaceholder replaced.
func (s *System) withFormation(l cluster.Launch) *System {
	if s.Formation == nil {
		return s
	}
	arguments := s.Formation.arguments(l)
	fill := strings.NewReplacer(formationPlaceholder, strings.Join(arguments, " ")).Replace
	fillAll := func(table map[string]string) map[string]string {
		filled := map[string]string{}
		for name, text := range table {
			filled[name] = fill(text)
		}
		return filled
	}
	node := *s
	node.Environment = fillAll(s.Environment)
	node.description.Files = fillAll(s.description.Files)
	node.Start = nil
	for _, word := range s.Start {
		if word == formationPlaceholder {
			node.Start = append(node.Start, arguments...)
		} else {
			node.Start = append(node.Start, fill(word))
		}
	}
	complete := l.Begins == cluster.Join && len(s.Membership.Join) > 0
	if !complete && !s.mentions(formationPlaceholder) {
		node.Start = append(node.Start, arguments...)
	}
	return &node
}

// mentions reports whether a node's command, environment or files contain a placeholder.
func (s *System) mentions(placeholder string) bool {
	texts := slices.AppendSeq(slices.Clone(s.Start), maps.Values(s.Environment))
	texts = slices.AppendSeq(texts, maps.Values(s.description.Files))
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, placeholder) })
}

// validateFormation reports the first error in the [formation] table.
func (s *System) validateFormation() error {
	f := s.Formation
	switch {
	case f == nil || s.nodesGiven():
		return nil
	case s.attached():
		return errors.New("formation: coup does not choose the arguments of these nodes: remove the table")
	case len(f.words()) == 0 && !f.joins():
		return errors.New("formation: set initial, bootstrap, join or add_member")
	case f.AddMember && len(s.Client) == 0:
		return errors.New("formation.add_member needs a client program that answers the request add-member")
	case strings.Contains(strings.Join(f.words(), " "), formationPlaceholder):
		return errors.New("formation: {formation} stands for these arguments: move it to start")
	case !s.containers() && strings.Contains(s.Start[0], formationPlaceholder):
		return errors.New("start must begin with a program, and not with {formation}")
	}
	return nil
}
