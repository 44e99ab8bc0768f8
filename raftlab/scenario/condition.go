package scenario

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"coup/internal/plaintext"
)

// A condition is a conjunction of comparisons.
type condition []comparison

type comparison struct {
	left  path
	op    string
	right operand
}

// An operand is the right-hand side of a comparison or assignment.
type operand struct {
	fixed  value
	path   *path
	nodes  *selector
	let    string
	offset int // added to a numeric value
}

// operators lists the comparison operators. An operator precedes any that is a prefix of it.
var operators = []string{"is not", "is", ">=", "<=", ">", "<", "does not contain", "contains"}

func (p *parser) condition() condition {
	c := condition{p.comparison()}
	for p.accept("and") {
		c = append(c, p.comparison())
	}
	return c
}

func (p *parser) comparison() (c comparison) {
	negated := p.accept("not")
	if c.left = p.path(); p.err != nil {
		return c
	}
	kind := c.left.field.kind
	for _, op := range operators {
		words := strings.Fields(op)
		if !p.accept(words...) {
			continue
		}
		needs, ordered := "", strings.ContainsAny(op, "<>")
		switch {
		case ordered && kind != kindNumber || negated:
			needs = "a number"
		case strings.Contains(op, "contain") && (kind == kindNumber || kind == kindFlag):
			needs = "a text, a list or nodes"
		}
		if needs != "" {
			p.at -= len(words)
			p.fail("%q needs %s before it, but got %s", op, needs, c.left.text)
			return c
		}
		c.op = op
		at := p.at
		if c.right = p.operand(kind); p.err == nil && c.idle() {
			p.at = at
			p.refuse(&Error{
				Column: p.column(), Text: fmt.Sprintf("%s %s does not apply to %s", op, p.found(), c.left.text),
				Suggestion: plaintext.Nearest(p.tokens[at].text, c.left.field.among),
			})
		}
		return c
	}
	if kind != kindFlag {
		p.wanted(fmt.Sprintf("a comparison of %s, such as is, is not, >= or contains", c.left.text), "is",
			"contains")
		return c
	}
	c.op, c.right = "is", operand{fixed: flag(!negated)}
	c.left.nodes.any = c.left.nodes.any && !negated // "not any" means that it is false for all
	return c
}

// idle reports whether a comparison is always true or always false. For example, everything contains the empty value,
// no number is below 0, and no node's state is the misspelled "leeder".
func (c *comparison) idle() bool {
	r, v := c.right, c.right.fixed
	if r.path != nil || r.nodes != nil || r.let != "" {
		return false
	}
	if among := c.left.field.among; among != nil {
		same := func(word string) bool { return text(word).compare(c.op, v) == text(among[0]).compare(c.op, v) }
		return !slices.ContainsFunc(among, func(word string) bool { return !same(word) })
	}
	nothing := v.number == 0 && v.text == "" && len(v.nodes)+len(v.list) == 0
	return nothing && (strings.Contains(c.op, "contain") || c.op == ">=" || c.op == "<")
}

// operand parses an operand of the given kind.
func (p *parser) operand(kind kind) operand {
	if !p.more() {
		p.offerName()
		switch kind {
		case kindFlag:
			p.offer("true", "false")
		case kindNodes:
			p.isSelector()
			p.offer("none")
		case kindText, kindList:
			p.offer("none")
		}
		p.wanted("a value")
		return operand{}
	}
	t := p.tokens[p.at]
	if !t.quoted {
		if slices.Contains(p.lets, t.text) {
			p.at++
			return p.plus(operand{let: t.text}, kind)
		}
		if p.looksLikePath() {
			found := p.path()
			if p.err == nil && found.field.kind != kind {
				p.refuse(&Error{Column: found.column, Text: fmt.Sprintf("%s has a different type", found.text)})
			}
			return p.plus(operand{path: &found}, kind)
		}
	}
	switch kind {
	case kindNumber:
		n, err := strconv.ParseUint(t.text, 10, 62)
		if err != nil {
			p.wanted("a number")
		}
		p.at++
		return operand{fixed: number(n)}
	case kindFlag:
		if t.text != "true" && t.text != "false" {
			p.wanted("true or false", "true", "false")
		}
		p.at++
		return operand{fixed: flag(t.text == "true")}
	case kindNodes:
		if p.accept("none") {
			return operand{fixed: nodeSet()}
		}
		s := p.nodes()
		return operand{nodes: &s}
	case kindList:
		if p.accept("none") {
			return operand{fixed: list(nil)}
		}
		items := []string{p.word("a value")}
		for p.accept(",") {
			items = append(items, p.word("a value"))
		}
		return operand{fixed: list(items)}
	}
	p.at++
	if t.text == "none" && !t.quoted {
		return operand{fixed: text("")}
	}
	return operand{fixed: text(t.text)}
}

// plus parses an optional "+ N" or "- N" after a numeric operand.
func (p *parser) plus(o operand, kind kind) operand {
	sign := 1
	switch {
	case kind != kindNumber:
		return o
	case p.accept("+"):
	case p.accept("-"):
		sign = -1
	default:
		return o
	}
	o.offset = sign * p.number("a number", 0, maxTicks)
	return o
}

// looksLikePath reports whether the next token is a dotted name rather than a literal that contains a dot.
func (p *parser) looksLikePath() bool {
	head, _, dotted := strings.Cut(p.tokens[p.at].text, ".")
	if !dotted {
		return false
	}
	_, isNode := nodeName(head)
	return isNode || slices.Contains(slices.Concat(groupNames(), p.lets, p.clients,
		[]string{"cluster", "messages", "lastResponse", "settings"}), head)
}

// value evaluates an operand.
func (s *stage) value(o operand) value {
	v := o.fixed
	switch {
	case o.let != "":
		v = s.lets[o.let]
	case o.path != nil:
		v = s.get(o.path)
	case o.nodes != nil:
		v = nodeSet(s.pick(*o.nodes)...)
	}
	if v.kind == kindNumber && o.offset != 0 {
		if o.offset < 0 && v.number < uint64(-o.offset) {
			s.fail(fmt.Errorf("%d - %d is less than 0", v.number, -o.offset))
		}
		v.number += uint64(o.offset)
	}
	return v
}

// holds evaluates a condition. If it is false, holds also describes the actual value.
func (s *stage) holds(c condition) (bool, string) {
	named := len(s.named)
	defer func() { s.named = s.named[:named] }()
	for i := range c {
		if ok, instead := s.compares(&c[i]); !ok {
			return false, instead
		}
	}
	return true, ""
}

func (s *stage) compares(c *comparison) (bool, string) {
	of, right := s.of(&c.left), s.value(c.right)
	if err := s.wrong(); err != nil {
		return false, err.Error()
	}
	instead := ""
	for _, i := range of {
		left, err := c.left.field.get(s, i, c.left.arg)
		if err != nil {
			instead = err.Error()
		} else if left.kind != right.kind {
			return false, fmt.Sprintf("%s and %s cannot be compared", left, right)
		} else if left.compare(c.op, right) {
			if c.left.nodes.any {
				return true, ""
			}
			continue
		} else {
			instead = fmt.Sprintf("%s is %s", s.whose(c.left, i), left)
			if c.right.path != nil || c.right.let != "" || c.right.nodes != nil {
				instead += fmt.Sprintf(", not %s %s", c.op, right)
			}
		}
		if !c.left.nodes.any {
			return false, instead
		}
	}
	return !c.left.nodes.any, instead
}

// whose formats a path as it applies to the single node i.
func (s *stage) whose(p path, i int) string {
	if p.owner != ownerNode {
		return p.text
	}
	return name(i) + "." + p.field.full(p.arg)
}

func (v value) compare(op string, w value) bool {
	switch op {
	case "is":
		return v.equal(w)
	case "is not":
		return !v.equal(w)
	case ">=":
		return v.number >= w.number
	case "<=":
		return v.number <= w.number
	case ">":
		return v.number > w.number
	case "<":
		return v.number < w.number
	case "contains":
		return v.contains(w)
	}
	return !v.contains(w)
}
