package player

import (
	"fmt"
	"slices"
	"strings"

	"coup/nemesis"
	"coup/nemesis/script"
)

// checkUndoes returns an error if a step that undoes a fault has missed all nodes with that fault, as "start leader"
// does once another node leads. A name is taken at its word, because its step may have been omitted or minimized away.
func (p *player) checkUndoes(s selected) error {
	faulty := p.undoneBy(s.Form)
	named := slices.ContainsFunc(s.Nodes, func(term string) bool { return p.resolver.Named(term) != nil })
	if p.builtIn || named || len(faulty) == 0 || len(nemesis.Without(faulty, s.nodes...)) < len(faulty) {
		return nil
	}
	return fmt.Errorf(`it selected %s instead of %s; name the node with "as" in the step that hits it`,
		strings.Join(s.nodes, " "), strings.Join(faulty, " "))
}

// undoneBy returns the nodes that have a fault which a form of step undoes.
func (p *player) undoneBy(form script.Form) (nodes []string) {
	switch form {
	case script.Start:
		nodes = p.where(p.nodes, func(process *playerProcess) bool { return process.crashed })
	case script.Resume:
		nodes = p.where(p.nodes, func(process *playerProcess) bool { return process.paused != nil })
	case script.Heal:
		for _, c := range p.network.cuts {
			nodes = append(nodes, c.owners...)
		}
	case script.Repair:
		for _, b := range p.breakages {
			nodes = append(nodes, b.node)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}
