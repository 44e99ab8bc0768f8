package cluster

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// Variations lists the values that settings of a system may have, by name. A setting that hides one bug often reveals
// another, so each cluster of a default run chooses its own. The first value is the default.
//
// A choice has the form NAME=VALUE.
type Variations map[string][]string

// Value returns the value of a setting, given the choices of a cluster.
func (v Variations) Value(name string, choices []string) string {
	if value, chosen := chosenValue(name, choices); chosen {
		return value
	}
	return v[name][0]
}

// Flags returns --NAME=VALUE for each setting that does not have its default.
func (v Variations) Flags(choices []string) (flags []string) {
	for _, name := range v.Names() {
		if value := v.Value(name, choices); value != v[name][0] {
			flags = append(flags, "--"+name+"="+value)
		}
	}
	return flags
}

// Choose returns a random choice for each setting that has none in fixed.
func (v Variations) Choose(rng *rand.Rand, fixed []string) (choices []string) {
	for _, name := range v.Names() {
		value := v[name][rng.IntN(len(v[name]))] // a fixed setting must not change the choices for the others
		if _, chosen := chosenValue(name, fixed); !chosen {
			choices = append(choices, name+"="+value)
		}
	}
	return choices
}

// Check returns an error unless a choice has one of the listed values.
func (v Variations) Check(choice string) error {
	name, value, _ := strings.Cut(choice, "=")
	switch values, listed := v[name]; {
	case len(v) == 0:
		return fmt.Errorf("%q: the system has no settings that vary: omit it, or add [vary] to the system file", choice)
	case !listed:
		return fmt.Errorf("the system has no setting %q: use one of %s", name, strings.Join(v.Names(), ", "))
	case !slices.Contains(values, value) || name == choice:
		return fmt.Errorf("%q: write %s=VALUE with one of %q", choice, name, values)
	}
	return nil
}

// Names returns the names of the settings in alphabetical order.
func (v Variations) Names() []string { return slices.Sorted(maps.Keys(v)) }

// chosenValue returns the value in the last choice for a setting.
func chosenValue(name string, choices []string) (value string, chosen bool) {
	for _, choice := range slices.Backward(choices) {
		if value, chosen = strings.CutPrefix(choice, name+"="); chosen {
			return value, true
		}
	}
	return "", false
}
