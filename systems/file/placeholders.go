package file

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"coup/cluster"
)

// checkPlaceholders returns an error if text contains a placeholder that is not in known.
func checkPlaceholders(text string, known []string) error {
	for _, found := range placeholder.FindAllStringSubmatch(text, -1) {
		if !slices.Contains(known, found[1]) {
			return fmt.Errorf("%q: unknown placeholder %s: use one of {%s}, or write {lbrace}%s} for literal braces", text,
				found[0], strings.Join(known, "}, {"), found[1])
		}
	}
	return nil
}

// placeholder matches the syntax of a placeholder. Any other braces are literal.
var placeholder = regexp.MustCompile(`\{([a-z]+|peers\.[a-z]+|vary\.[a-z0-9_-]+)\}`)

var placeholders = []string{"id", "number", "address", "port", "data", "files", "peers", "lbrace", "rbrace"}

// placeholders returns the built-in placeholders of this file. Some exist only with their key, because other files may
// use those names for services, or as literal text.
func (s *System) placeholders() []string {
	known := slices.Clone(placeholders)
	if s.Formation != nil {
		known = append(known, "formation", "seed")
	}
	if s.Server != "" {
		known = append(known, "server")
	}
	for _, name := range slices.Sorted(maps.Keys(s.Peers)) {
		known = append(known, "peers."+name)
	}
	for _, name := range s.variations().Names() {
		known = append(known, "vary."+name)
	}
	return known
}

// peerLists returns the format of one node in each list of peers, by the list's placeholder.
func (s *System) peerLists() map[string]string {
	lists := map[string]string{"{peers}": s.Peer}
	for name, format := range s.Peers {
		lists["{peers."+name+"}"] = format
	}
	return lists
}

// braces replaces the two placeholders that stand for literal braces.
var braces = []string{"{lbrace}", "{", "{rbrace}", "}"}

// maxExpanded limits the bytes that all uses of {peers} can expand to, and likewise those of {formation}. No other
// placeholder has a size that the file chooses.
const maxExpanded = 16 << 20

// checkExpansion returns an error if {peers} or {formation} could expand to too much in texts, in the largest cluster.
func (s *System) checkExpansion(texts []string) error {
	const longestValue = 64 // of any other placeholder, such as an address
	longest := func(text string) int { return len(text) + longestValue*strings.Count(text, "{") }
	exceeds := func(placeholder string, size int) bool {
		uses := 0
		for _, text := range texts {
			uses += strings.Count(text, placeholder)
		}
		return uses > 0 && size > maxExpanded/uses
	}
	peers := 0
	for _, format := range s.peerLists() {
		peers = max(peers, maxNodes*(longest(format)+len(s.Separator)))
	}
	if exceeds("{peers", peers) {
		return fmt.Errorf("{peers} could expand to more than the limit of %d MiB: shorten peer or separator, or use it "+
			"less often", maxExpanded>>20)
	}
	arguments := strings.Join(s.Formation.words(), " ")
	if exceeds(formationPlaceholder, longest(arguments)+peers*strings.Count(arguments, "{peers")) {
		return fmt.Errorf("{formation} could expand to more than the limit of %d MiB: shorten the arguments in "+
			"[formation], or use it less often", maxExpanded>>20)
	}
	return nil
}

// expander returns a function that expands the placeholders for one node.
func (s *System) expander(l cluster.Launch) func(text string) string {
	words := []string{"{data}", l.Data, "{files}", l.Kept}
	for list, format := range s.peerLists() {
		var peers []string
		for _, p := range l.Peers {
			if !s.OmitSelf || p.ID != l.ID {
				peers = append(peers, strings.NewReplacer(s.member(p)...).Replace(format))
			}
		}
		words = append(words, list, strings.Join(peers, s.Separator))
	}
	for _, resolve := range l.Services {
		words = append(words, "{"+resolve.ID+"}", resolve.Address)
	}
	variations := s.variations()
	for name := range variations {
		words = append(words, varyPlaceholder(name), variations.Value(name, l.Choices))
	}
	if s.Formation != nil {
		words = append(words, "{seed}", seedOf(l).Address)
	}
	if s.Server != "" {
		path := l.Binary
		if path == "" || s.release != "" { // in a release, Binary is the shell that enters it
			path = s.resolve(s.Server)
		}
		words = append(words, serverPlaceholder, path)
	}
	// One pass, so that the result of one replacement is never taken for another placeholder.
	return strings.NewReplacer(append(words, s.member(l.Member)...)...).Replace
}

// member returns the placeholders that describe one node, each followed by its value.
func (s *System) member(m cluster.Member) []string {
	port := s.Traits().ServingPort()
	if e := s.describe(m.ID); e != nil {
		port = e.Port
	}
	number := strings.TrimPrefix(m.ID, "n")
	if n, err := strconv.Atoi(number); err == nil && s.FirstNumber != nil {
		number = strconv.Itoa(n - 1 + *s.FirstNumber)
	}
	return append([]string{"{id}", m.ID, "{number}", number, "{address}", m.Address,
		"{port}", fmt.Sprint(port)}, braces...)
}
