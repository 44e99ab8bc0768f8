package file

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"coup/cluster"
)

// filled refuses a text with a placeholder that nothing fills.
func filled(text string, known []string) error {
	for _, found := range placeholder.FindAllStringSubmatch(text, -1) {
		if !slices.Contains(known, found[1]) {
			return fmt.Errorf("%q: there is no %s; there are {%s}", text, found[0], strings.Join(known, "}, {"))
		}
	}
	return nil
}

// placeholder is what looks like one: other braces stand for themselves.
var placeholder = regexp.MustCompile(`\{([a-z]+)\}`)

var placeholders = []string{"id", "number", "address", "port", "data", "files", "peers"}

// filler fills in the placeholders of what is said of a node.
func (s *System) filler(l cluster.Launch) func(text string) string {
	var peers []string
	for _, p := range l.Peers {
		peers = append(peers, s.member(p).Replace(s.Peer))
	}
	words := []string{"{data}", l.Data, "{files}", l.Kept, "{peers}", strings.Join(peers, s.Separator)}
	for _, beside := range l.Services {
		words = append(words, "{"+beside.ID+"}", beside.Address)
	}
	here := strings.NewReplacer(words...)
	return func(text string) string { return s.member(l.Member).Replace(here.Replace(text)) }
}

// member fills in what is told of one node.
func (s *System) member(m cluster.Member) *strings.Replacer {
	return strings.NewReplacer("{id}", m.ID, "{number}", strings.TrimPrefix(m.ID, "n"), "{address}", m.Address, "{port}",
		fmt.Sprint(s.Traits().ServingPort()))
}
