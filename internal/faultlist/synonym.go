package faultlist

import (
	"cmp"
	"maps"
	"slices"
)

// synonyms maps standard terms to the canonical names of faults and groups. Runs record the canonical name.
var synonyms = map[string]string{
	"corruption": "rest", "concurrent-reconfiguration": "administrators", "isolated-removal": "island",
	"switch-upstream": "rehang",
	"unknown-members": "strangers", "superseded-snapshot": "outdate-snapshot",
}

// Canonical resolves a synonym to its canonical name. It returns any other word unchanged.
func Canonical(word string) string { return cmp.Or(synonyms[word], word) }

// Synonyms returns all synonyms, sorted.
func Synonyms() []string { return slices.Sorted(maps.Keys(synonyms)) }
