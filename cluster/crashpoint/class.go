package crashpoint

import (
	"maps"
	"slices"
	"strings"

	"coup/internal/results/migrate/coverage"
)

// A class is a set of crash points that differ only in the name of a file or directory, such as the fsync of each of a
// database's tables. It is named like its points, with * in place of that name:
//
//	fsync db/*.ibd (old 1st)
//
// Most points are a class of their own. Names are merged only once there are so many that they must be generated, since
// a program's few fixed files each have their own role.

// The most names that stay apart in one position. An extension says that files are of one kind. Without one, it takes
// more than the 20 or so directories that PostgreSQL has.
const (
	maxNamesWithExtension = 8
	maxNames              = 24
)

// maxStems bounds the parts of a point that may be replaced, because classOf tries all their combinations.
const maxStems = 4

// mapStems applies a function to each name in the paths of a call's point, without its extension.
func mapStems(point string, change func(stem string) string) string {
	words := strings.Split(point, " ")
	for i := 1; i < min(len(words), 4) && OpOf(point) != Log; i += 2 { // "op path to path", or "op path (qualifier)"
		if words[i] == nameless || i == 3 && words[2] != "to" {
			continue
		}
		elements := strings.Split(words[i], "/")
		for j, element := range elements {
			if stem, _, _ := strings.Cut(element, "."); stem != "" && stem != "#" && stem != "*" {
				elements[j] = change(stem) + element[len(stem):]
			}
		}
		words[i] = strings.Join(elements, "/")
	}
	return strings.Join(words, " ")
}

// wider returns the classes that result from replacing one name in a point or class, wherever it occurs.
func wider(point string) (classes []string) {
	var stems []string
	mapStems(point, func(stem string) string {
		if !slices.Contains(stems, stem) {
			stems = append(stems, stem)
		}
		return stem
	})
	for _, replaced := range slices.Backward(stems[max(0, len(stems)-maxStems):]) {
		classes = append(classes, mapStems(point, func(stem string) string {
			if stem == replaced {
				return "*"
			}
			return stem
		}))
	}
	return classes
}

// classOf returns the narrowest of the classes that contains a point, or the point itself if none does.
func classOf[V any](point string, classes map[string]V) string {
	level := []string{point}
	for depth := 0; depth <= maxStems && len(classes) > 0; depth++ {
		for _, name := range level {
			for _, name := range coverage.StoredNames(name) {
				if _, found := classes[name]; found {
					return name
				}
			}
		}
		var next []string
		for _, name := range level {
			next = append(next, wider(name)...)
		}
		slices.Sort(next)
		level = slices.Compact(next)
	}
	return point
}

// mergeClasses replaces the classes that differ only in a generated name by a wider one.
func mergeClasses(classes map[string]classCounts) {
	for merged := true; merged; {
		merged = false
		names, members := slices.Sorted(maps.Keys(classes)), map[string]int{}
		for _, name := range names {
			for _, class := range wider(name) {
				members[class]++
			}
		}
		for _, name := range names {
			for _, class := range wider(name) {
				_, exists := classes[class]
				if exists || members[class] > maxNames ||
					members[class] > maxNamesWithExtension && strings.Count(class, "*.") > strings.Count(name, "*.") {
					classes[class], merged = classes[class].plus(classes[name]), true
					delete(classes, name)
					break
				}
			}
		}
	}
}
