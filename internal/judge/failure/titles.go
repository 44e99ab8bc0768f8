package failure

import (
	"maps"
	"slices"
)

// Titles returns the titles of the failures that have a fixed signature, by that signature.
func Titles() map[string][]string {
	titles := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(kinds)) {
		k := kinds[name]
		if k.signature != "" && k.role != summary && !slices.Contains(titles[k.signature], k.headline) {
			titles[k.signature] = append(titles[k.signature], k.headline)
		}
	}
	return titles
}
