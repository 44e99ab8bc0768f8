package scenario

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"coup/internal/plaintext"
)

// heads returns the words that can currently begin a dotted name.
func (s *Session) heads() (heads []string) {
	for i := range s.stage.hand.Len() {
		heads = append(heads, strconv.Itoa(i))
	}
	for _, g := range groups {
		if g.name == "others" { // meaningful only within a statement
			continue
		}
		if found, err := s.stage.part(part{text: g.name, node: -1}); err == nil && len(found) == 1 {
			heads = append(heads, g.name)
		}
	}
	for _, l := range s.scope.lets {
		if len(s.stage.lets[l].nodes) == 1 {
			heads = append(heads, l)
		}
	}
	heads = append(heads, s.scope.clients...)
	return append(heads, "cluster", "messages", "settings")
}

// whose returns the owner of the names that begin with head.
func (s *Session) whose(head string) owner {
	if of := slices.Index(ownerWords, head); of > 0 {
		return owner(of)
	}
	if slices.Contains(s.scope.clients, head) {
		return ownerClient
	}
	return ownerNode
}

// below returns all field names under head, with each wildcard expanded to its current values.
func (s *Session) below(head string) (names []string, err error) {
	whose, of := s.whose(head), 0
	switch whose {
	case ownerClient:
		of = slices.Index(s.scope.clients, head)
	case ownerNode:
		p := &parser{scope: s.scope, tokens: []token{{text: head, column: 1}}}
		one := p.node()
		if p.err != nil {
			return nil, p.err
		}
		picked := s.stage.pick(one)
		if err := s.stage.wrong(); err != nil {
			return nil, err
		}
		if len(picked) > 1 {
			return nil, fmt.Errorf("%s selects %d nodes; name one at a time", head, len(picked))
		}
		of = picked[0]
	}
	for _, f := range fields(whose) {
		if f.words == nil {
			names = append(names, f.name)
			continue
		}
		for _, w := range f.words(s.stage, of) {
			if full := f.full(w); !strings.Contains(w, ".") && !slices.Contains(names, full) {
				names = append(names, full)
			}
		}
	}
	return names, nil
}

// children returns the names one level below name or, if there are none, the names that have it as a prefix. Names that
// have children of their own end with a dot.
func (s *Session) children(name string) (children []string, err error) {
	head, rest, dotted := strings.Cut(name, ".")
	all, err := s.below(head)
	if err != nil {
		return nil, err
	}
	prefix := ""
	if rest = strings.TrimSuffix(rest, "."); dotted && rest != "" {
		prefix = rest + "."
	}
	if slices.Contains(all, rest) {
		return []string{head + "." + rest}, nil
	}
	if !slices.ContainsFunc(all, func(n string) bool { return strings.HasPrefix(n, prefix) }) {
		prefix = rest
	}
	for _, n := range all {
		if !strings.HasPrefix(n, prefix) {
			continue
		}
		from := strings.LastIndexByte(prefix, '.') + 1
		step, _, more := strings.Cut(n[from:], ".")
		child := head + "." + n[:from] + step
		if more {
			child += "."
		}
		if !slices.Contains(children, child) {
			children = append(children, child)
		}
	}
	if len(children) == 0 {
		return nil, &Error{Column: 1, Text: fmt.Sprintf("unknown name %q in %q", rest, name),
			Suggestion: plaintext.Nearest(rest, all)}
	}
	return children, nil
}

// see returns the formatted value of a name, or "-" if it currently has none.
func (s *Session) see(name string) string {
	p := &parser{scope: s.scope, tokens: []token{{text: name, column: 1}}}
	path := p.path()
	if p.err != nil {
		return "-"
	}
	v := s.stage.get(&path)
	if s.stage.wrong() != nil {
		return "-"
	}
	return v.String()
}

func doList(s *Session, p *parser) (string, error) {
	if s.stage.hand == nil {
		return "", errNoWorld
	}
	if !p.more() {
		return s.overview(), nil
	}
	name := p.word("a name")
	p.at--
	s.stage.named = nil
	children, err := s.children(name)
	if err != nil {
		if e, ok := err.(*Error); ok {
			e.Column = p.column()
		}
		return "", err
	}
	var rows [][]string
	for _, c := range children {
		row := []string{c}
		if !strings.HasSuffix(c, ".") {
			row = append(row, s.see(c))
		}
		rows = append(rows, row)
	}
	return table(rows), nil
}

// overview lists the top-level names and what each currently refers to.
func (s *Session) overview() string {
	var rows [][]string
	for _, h := range s.heads() {
		what := ""
		if i, isNode := nodeName(h); isNode {
			what = role(s.stage.hand.Look(i))
		} else if slices.Contains(groupNames(), h) {
			found, _ := s.stage.part(part{text: h, node: -1})
			what = nodeSet(found...).String()
		} else if v, let := s.stage.lets[h]; let {
			what = v.String()
		}
		rows = append(rows, []string{h + ".", what})
	}
	for _, l := range s.scope.lets {
		if v := s.stage.lets[l]; len(v.nodes) != 1 {
			rows = append(rows, []string{l, v.String()})
		}
	}
	return table(rows)
}
