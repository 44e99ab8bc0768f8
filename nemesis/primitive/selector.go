package primitive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"coup/cluster"
	"coup/nemesis"
)

// A selector is a target selector: the value of a fault such as kill=minority.
type selector struct {
	word string
	does string // describes the targets to users
	// keeps guarantees that the remaining nodes are a quorum of the current configuration. If that is impossible, the
	// fault is skipped.
	keeps bool
	// real means that the selector needs nodes that report their configuration.
	real bool
	// draw returns the targets, or an error that explains why there are none.
	draw  func(s clusterView, rng nemesis.Rand) ([]string, error)
	nodes []string // the nodes that the value lists explicitly, if any
}

// A clusterView is the state of the cluster from which targets are chosen.
type clusterView struct {
	nodes   []string
	leaders []string // self-reported leaders, highest term last
	config  cluster.Members
	index   uint64 // log index of the configuration; 0 if the nodes do not report it
}

var selectors = []selector{
	{word: "one", does: "one voter that is not needed for a quorum", keeps: true,
		draw: func(s clusterView, rng nemesis.Rand) ([]string, error) {
			return s.spared(rng, 1)
		}},
	{word: "minority", does: "some voters, but a quorum remains", keeps: true,
		draw: func(s clusterView, rng nemesis.Rand) ([]string, error) {
			most, err := s.spared(rng, len(s.nodes))
			if err != nil {
				return nil, err
			}
			return nemesis.Shuffled(most, rng)[:1+rng.IntN(len(most))], nil
		}},
	{word: "majority", does: "more than half of the voters", draw: func(s clusterView, rng nemesis.Rand) ([]string, error) {
		voters := s.config.Voters
		return nemesis.Shuffled(voters, rng)[:len(voters)/2+1], nil
	}},
	{word: "all", does: "every node", draw: func(s clusterView, _ nemesis.Rand) ([]string, error) { return s.nodes, nil }},
	{word: "leader", does: "the leader of the highest term", keeps: true,
		draw: func(s clusterView, _ nemesis.Rand) ([]string, error) {
			return s.leaders[len(s.leaders)-1:], nil
		}},
	{word: "leaders", does: "all nodes that claim to be the leader", draw: func(s clusterView, _ nemesis.Rand) ([]string, error) {
		return s.leaders, nil
	}},
	{word: "followers", does: "all nodes but the leader", draw: func(s clusterView, _ nemesis.Rand) ([]string, error) {
		return nemesis.Without(s.nodes, s.leaders[len(s.leaders)-1]), nil
	}},
	{word: "learners", does: "all members without a vote, read-only peers included", keeps: true, real: true,
		draw: func(s clusterView, _ nemesis.Rand) ([]string, error) {
			all := slices.Concat(s.config.Learners, s.config.ReadOnly)
			if len(all) == 0 {
				return nil, errors.New("there are no non-voting members")
			}
			return all, nil
		}},
	{word: "break-quorum", does: "the fewest voters whose loss breaks the quorum", real: true,
		draw: func(s clusterView, rng nemesis.Rand) ([]string, error) { return s.quorumBreakers(rng), nil }},
	{word: "spare-quorum", does: "as many voters as possible while a quorum remains", keeps: true, real: true,
		draw: func(s clusterView, rng nemesis.Rand) ([]string, error) { return s.spared(rng, len(s.nodes)) }},
}

// A SelectorDoc describes one value of the faults kill, pause and isolate to users.
type SelectorDoc struct {
	Word, Targets string
	KeepsQuorum   bool
}

// Selectors describes the values of the faults kill, pause and isolate.
func Selectors() (all []SelectorDoc) {
	for _, s := range selectors {
		if s.word == nemesis.RoleLeader {
			s.does += " (only for reboot: the others have a fault such as kill-leader)"
		}
		all = append(all, SelectorDoc{s.word, s.does, s.keeps})
	}
	return append(all,
		SelectorDoc{anySelector, "one of the above, chosen at random for each injection (the default)", false})
}

// keepsQuorum reports whether a quorum remains without the lost nodes. A joint configuration needs a majority of both
// the old and the new voters.
func keepsQuorum(c cluster.Members, lost []string) bool {
	half := func(voters []string) bool {
		return 2*len(nemesis.Without(voters, lost...)) > len(voters)
	}
	return half(c.Voters) && (len(c.Outgoing) == 0 || half(c.Outgoing))
}

// spared returns as many random voters as can fail without loss of the quorum, but no more than most.
func (s clusterView) spared(rng nemesis.Rand, most int) ([]string, error) {
	voters, outgoing := s.config.Voters, s.config.Outgoing
	var single, both []string
	for _, id := range voters {
		if slices.Contains(outgoing, id) {
			both = append(both, id)
		} else {
			single = append(single, id)
		}
	}
	single = append(single, nemesis.Without(outgoing, voters...)...)
	// Start with nodes that vote in only one half of a joint configuration, since losing them does not affect the other
	// half.
	var lost []string
	for _, id := range append(nemesis.Shuffled(single, rng), nemesis.Shuffled(both, rng)...) {
		if len(lost) < most && keepsQuorum(s.config, append(slices.Clone(lost), id)) {
			lost = append(lost, id)
		}
	}
	if len(lost) == 0 {
		return nil, errors.New("every voter is needed for a quorum")
	}
	return lost, nil
}

// quorumBreakers returns a smallest set of voters whose loss breaks the quorum.
func (s clusterView) quorumBreakers(rng nemesis.Rand) []string {
	half := s.config.Voters
	if n := len(s.config.Outgoing); n > 0 && (n < len(half) || n == len(half) && rng.IntN(2) == 0) {
		half = s.config.Outgoing
	}
	return nemesis.Shuffled(half, rng)[:(len(half)+1)/2]
}

// An Action is an operation, such as killing, that can be applied to any set of nodes. Combining it with a choice of
// targets gives a Fault.
type Action struct {
	does          string // describes the action, without its targets
	did           string // the same in the past tense
	nemesis.Fault        // the fields shared by all faults that use the action
	Hit           func(ctx context.Context, c cluster.Cluster, targets []string) (nemesis.Installed, nemesis.Outcome)
}

// claim claims the processes of the targets, unless the action lists other resources in Takes.
func (d Action) claim(view nemesis.View, targets []string) error {
	if d.Takes != nil {
		return nil
	}
	return nemesis.Claim(view, nemesis.ResourcesOf(nemesis.TheProcess, targets)...)
}

// describe fills in the fields of f that all faults with this action share.
func (d Action) describe(f nemesis.Fault) nemesis.Fault {
	f.Class, f.Groups, f.Instant, f.Halts, f.Uses, f.Proof, f.Evidence = d.Class, d.Groups, true, d.Halts,
		d.Uses, d.Proof, d.Evidence
	f.Takes = d.Takes
	return f
}

// to fills in f so that it applies the action to the nodes that choose returns.
func (d Action) to(choose func(s *nemesis.Scene) []string, f nemesis.Fault) nemesis.Fault {
	f = d.describe(f)
	f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		targets := choose(s)
		if err := d.claim(s.View, targets); err != nil {
			return nil, nemesis.Skipped(err)
		}
		return d.Hit(ctx, s.Cluster, targets)
	}
	return f
}

// anySelector is the value that picks a random selector for each injection.
const anySelector = "any"

// at returns the fault that applies the action to the nodes that a selects. If a is nil, each injection picks a random
// selector.
func (d Action) at(name string, a *selector) nemesis.Fault {
	f := d.Fault
	f.Name, f.Summary, f.Groups, f.OnRequest = name, d.does+" the nodes selected by the value", []string{"aimed"}, true
	f.Role, f.Minimum, f.Value = nemesis.Role{Did: d.did}, 3, nemesis.Value{Meaning: describeSelectors(), Now: anySelector}
	f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		return d.targeted(ctx, s, a)
	}
	f.Value.With = func(value string) (nemesis.Fault, error) {
		if value == anySelector {
			return d.at(name, nil), nil
		}
		words := []string{anySelector}
		for _, a := range selectors {
			if a.word == value {
				return d.at(name, &a), nil
			}
			words = append(words, a.word)
		}
		if nodes := nemesis.ParseNodeList(value); nodes != nil {
			return d.at(name, &selector{word: value, does: strings.Join(nodes, " and "), nodes: nodes,
				draw: func(clusterView, nemesis.Rand) ([]string, error) { return nodes, nil }}), nil
		}
		return nemesis.Fault{}, fmt.Errorf("%q does not select any nodes: use one of %s, or node names such as n1+n4", value,
			strings.Join(words, ", "))
	}
	if a == nil {
		return f
	}
	f.Summary, f.KeepsQuorum, f.Value.Now = d.does+" "+a.does, a.keeps, a.word
	f.Suits = func(c cluster.Cluster) error {
		if a.real && reporting(c) == nil {
			return fmt.Errorf("%s=%s needs nodes that report the membership: use %s and raftnode, or select other nodes",
				name, a.word, nemesis.RealEnvironment)
		}
		return nemesis.HasAll(c, a.nodes)
	}
	return f
}

func describeSelectors() string {
	var all []string
	for _, a := range selectors {
		all = append(all, fmt.Sprintf("%s (%s)", a.word, a.does))
	}
	return "the target nodes: " + strings.Join(all, ", ") + ", node names such as n1+n4, or any (a random selector for " +
		"each injection)"
}

// targeted applies the action to the nodes that a selects.
func (d Action) targeted(ctx context.Context, scene *nemesis.Scene, a *selector) (nemesis.Installed, nemesis.Outcome) {
	s, err := queryClusterView(ctx, scene.Cluster, scene.View.Leaders(ctx))
	if err != nil {
		return nil, nemesis.Skipped(err)
	}
	for a == nil {
		if drawn := &selectors[scene.Rand.IntN(len(selectors))]; !drawn.real || s.index > 0 {
			a = drawn
		}
	}
	targets, err := a.draw(s, scene.Rand)
	targets = slices.DeleteFunc(slices.Clone(targets), func(id string) bool { return !slices.Contains(s.nodes, id) })
	switch {
	case err != nil:
		return nil, nemesis.Skipped(err)
	case len(targets) == 0:
		return nil, nemesis.Skipped(errors.New("the chosen nodes are not in the cluster"))
	case a.keeps && !keepsQuorum(s.config, targets):
		return nil, nemesis.Skipped(fmt.Errorf("targeting %s would leave no quorum among %s", strings.Join(targets, ", "), s))
	}
	slices.Sort(targets)
	if err := d.claim(scene.View, targets); err != nil {
		return nil, nemesis.Skipped(err)
	}
	installed, outcome := d.Hit(ctx, scene.Cluster, targets)
	outcome.Aim = fmt.Sprintf("%s: %s, given %s", a.word, a.does, s)
	if s.index > 0 {
		outcome.Members = &s.config
	}
	return installed, outcome
}

// reporting returns the cluster's software if its nodes report their membership, and nil otherwise.
func reporting(c cluster.Cluster) cluster.Reporting {
	if r, ok := c.(cluster.Running); ok {
		software, _ := r.Software().(cluster.Reporting)
		return software
	}
	return nil
}

// queryClusterView queries the current membership. If the nodes do not report it, as in the simulator, all nodes count
// as voters.
func queryClusterView(ctx context.Context, c cluster.Cluster, leaders []string) (s clusterView, err error) {
	s.nodes, s.leaders = nemesis.IDs(c), leaders
	if len(leaders) == 0 {
		return s, nemesis.ErrNoLeader
	}
	if by := reporting(c); by != nil {
		now, index, err := by.Members(ctx, c.Nodes(), leaders[len(leaders)-1])
		if err == nil {
			s.config, s.index = *now, index
		}
		return s, err
	}
	s.config.Voters = s.nodes
	return s, nil
}

// String describes the configuration.
func (s clusterView) String() string {
	text := "the voters " + strings.Join(s.config.Voters, " ")
	if len(s.config.Outgoing) > 0 {
		text += " and the outgoing voters " + strings.Join(s.config.Outgoing, " ")
	}
	if s.index > 0 {
		text += fmt.Sprintf(" (configuration at index %d)", s.index)
	}
	return text
}

// Aimed lists the faults whose value selects their targets.
var Aimed = []nemesis.Fault{
	Killing.at("kill", nil), Freezing.at("pause", nil), Isolating.at("isolate", nil), rebooting.at("reboot", nil),
}
