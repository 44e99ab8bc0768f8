package file

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"coup/internal/plaintext"
)

// Warnings returns a sentence for each part of the system file that is valid but probably a mistake.
func (s *System) Warnings() (warnings []string) {
	known := slices.Concat(placeholders, slices.Collect(maps.Keys(s.Service)))
	check := func(prefix string, environment, files map[string]string, parents ...reflect.Type) {
		for table, entries := range map[string]map[string]string{"environment": environment, "files": files} {
			for key := range entries {
				if slices.ContainsFunc(parents, func(t reflect.Type) bool { return plaintext.HasKey(t, key) }) {
					warnings = append(warnings, fmt.Sprintf(
						"In the system file, %s is below [%s%s] and belongs to that table. If it is meant as a setting, move it up.",
						key, prefix, table))
				}
			}
		}
		// Configuration files have braces of their own, so an unknown placeholder is not an error here.
		for name, text := range files {
			for _, at := range placeholder.FindAllStringSubmatchIndex(text, -1) {
				word := text[at[2]:at[3]]
				if !slices.Contains(known, word) && (at[0] == 0 || text[at[0]-1] != '$') {
					warnings = append(warnings, fmt.Sprintf(
						"In the system file, {%s} in %sfiles.%q is not a placeholder and is left as it is%s",
						word, prefix, name, cmp.Or(plaintext.DidYouMean(word, known), ".")))
				}
			}
		}
	}
	top := reflect.TypeFor[description]()
	check("", s.Environment, s.description.Files, top)
	for name, beside := range s.Service {
		check("service."+name+".", beside.Environment, beside.Files, top, reflect.TypeFor[service]())
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}
