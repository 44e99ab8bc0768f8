package scenario

import (
	"slices"
	"strings"
)

// Complete returns the completions for the last word of an unfinished line, and the byte offset at which that word
// begins. The word is empty if the line ends with a space. A dotted name is completed up to its next dot.
func (s *Session) Complete(line string) (begins int, fit []string) {
	begins = strings.LastIndexAny(line, " \t"+marks) + 1
	before, partial := line[:begins], line[begins:]
	words, err := tokens(before)
	if err != nil || strings.ContainsAny(partial, `"#`) || strings.Contains(before, "#") {
		return begins, nil
	}
	p := &parser{scope: s.scope.clone(), tokens: words, end: len(line) + 1}
	s.offer(p)
	offers := p.offers
	if p.offersName {
		offers = append(offers, s.completeName(partial, isSet(p))...)
	}
	for _, o := range offers {
		// The optional article "a" is not a useful completion.
		if strings.HasPrefix(o, partial) && o != "a" && !slices.Contains(fit, o) {
			fit = append(fit, o)
		}
	}
	return begins, fit
}

// isSet reports whether the next word is the target of a set statement.
func isSet(p *parser) bool { return len(p.tokens) == 1 && p.tokens[0].text == "set" }

// offer makes the parser collect the words that could follow the end of its line.
func (s *Session) offer(p *parser) {
	switch {
	case len(p.tokens) == 0 && !p.begun:
		p.offer("cluster")
		p.offer(directiveNames()...)
	case len(p.tokens) == 0:
		p.offer(slices.DeleteFunc(verbNames(), func(v string) bool { return v == "cluster" || v == "expect" })...)
		p.offer(directiveNames()...)
	case p.tokens[0].text == "help" && len(p.tokens) == 1:
		p.at = 1
		p.offer(helpTopics()...)
	case (p.tokens[0].text == "ls" || p.tokens[0].text == "get") && len(p.tokens) == 1:
		p.offersName = true
	case findDirective(p.tokens[0]) == nil:
		p.statement() // only to collect offers; the line is incomplete
	}
}

// completeName completes a name up to its next dot.
func (s *Session) completeName(partial string, toSet bool) (names []string) {
	if s.stage.hand == nil {
		return nil
	}
	if !strings.Contains(partial, ".") {
		for _, h := range s.heads() {
			names = append(names, h+".")
		}
	} else {
		above := partial[:strings.LastIndexByte(partial, '.')]
		names, _ = s.children(above)
	}
	if toSet {
		names = slices.DeleteFunc(names, func(n string) bool { return !s.canSet(n) })
	}
	return names
}

// canSet reports whether a name is settable or, if it ends with a dot, has a settable name below it.
func (s *Session) canSet(name string) bool {
	head, rest, _ := strings.Cut(name, ".")
	return slices.ContainsFunc(fields(s.whose(head)), func(f field) bool {
		return f.set != nil && (f.name == rest || strings.HasSuffix(name, ".") && strings.HasPrefix(f.name, rest))
	})
}
