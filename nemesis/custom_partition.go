package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"coup/cluster"
)

// cutting fills in f for a custom fault with a Side command. The partition is injected and verified like any other.
func (o Own) cutting(f Fault) Fault {
	f = Cutting(nil, f)
	f.Do, f.Instant, f.Uses = o.cutSide, false, append(f.Uses, ToCommand)
	return f
}

// cutSide runs the Side command on one node and partitions the nodes that it lists from the rest.
func (o Own) cutSide(ctx context.Context, s *Scene) (Installed, Outcome) {
	healthy, candidates := Serving(s.View, s.Cluster), o.candidates(s)
	at := slices.IndexFunc(candidates, func(id string) bool { return slices.Contains(healthy, id) })
	if at < 0 {
		return nil, Skipped(errors.New("no node in a healthy majority is available to run the side command"))
	}
	c := &customFault{Own: o, in: s.Cluster.(cluster.Commander), node: candidates[at]}
	output, err := c.run(ctx, "side", o.Side)
	if err != nil {
		return nil, Skipped(err)
	}
	side, err := sideOf(output, s.Cluster.Nodes())
	if err != nil {
		return nil, Skipped(fmt.Errorf("side of %s %w", o.Name, err))
	}
	return CutLinks(ctx, s.Cluster, side, Between(side, Without(IDs(s.Cluster), side...)))
}

// sideOf parses a list of node names or addresses and returns the sorted names.
func sideOf(text string, nodes []cluster.Node) (side []string, err error) {
	between := func(r rune) bool { return unicode.IsSpace(r) || r == ',' || r == '+' }
	for word := range strings.FieldsFuncSeq(text, between) {
		at := slices.IndexFunc(nodes, func(n cluster.Node) bool { return word == n.ID || word == n.Address })
		if at < 0 {
			return nil, fmt.Errorf("printed %q, which is neither the name nor the address of a node", brief(word))
		}
		side = append(side, nodes[at].ID)
	}
	slices.Sort(side)
	if side = slices.Compact(side); len(side) == 0 || len(side) == len(nodes) {
		return nil, fmt.Errorf("named %d of %d nodes: each side needs at least one", len(side), len(nodes))
	}
	return side, nil
}
