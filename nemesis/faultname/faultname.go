// Package faultname translates between the names of faults that coup prints and those that it stores. They differ for a
// few faults that were renamed: programs read the records of runs, so records keep the original name. Input may use
// either.
package faultname

import (
	"cmp"
	"maps"
	"slices"
	"sync"
)

// printed maps the stored name of each renamed fault to its current name.
var printed = map[string]string{
	"administrators": "joint-reconfig", "island": "isolated-removal", "rehang": "switch-upstream",
	"strangers": "unknown-members", "outdate-snapshot": "superseded-snapshot",
}

// former maps other names that input may use to the stored name of a fault, or to the name of a group.
var former = map[string]string{"concurrent-reconfiguration": "administrators", "rest": "corruption"}

// kept holds the stored names that belong to a user's faults.
var kept sync.Map

// Keep makes [Printed] leave a name unchanged from now on, because a user's fault has it. Most records do not say whose
// fault they name, so this applies to the whole process. At worst, a built-in fault is then shown by its older name.
func Keep(name string) {
	if printed[name] != "" {
		kept.Store(name, true)
	}
}

// Printed returns the name to show for a stored name.
func Printed(stored string) string {
	if _, custom := kept.Load(stored); custom {
		return stored
	}
	return cmp.Or(printed[stored], stored)
}

// AllPrinted applies [Printed] to each name.
func AllPrinted(stored []string) (names []string) {
	for _, name := range stored {
		names = append(names, Printed(name))
	}
	return names
}

// Stored returns the stored name of the fault or group that a word of the input denotes. It returns any other word
// unchanged.
func Stored(word string) string {
	for stored, name := range printed {
		if name == word {
			return stored
		}
	}
	return cmp.Or(former[word], word)
}

// Older returns the older names of a fault or group, given its stored name.
func Older(stored string) (names []string) {
	if printed[stored] != "" {
		names = append(names, stored)
	}
	for _, word := range slices.Sorted(maps.Keys(former)) {
		if former[word] == stored {
			names = append(names, word)
		}
	}
	return names
}
