package spec

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"coup/checker/guarantee"
	"coup/internal/plaintext"
	"coup/internal/secret"
)

// A Key holds settings for storage and comparison. Each word has the form --name=value, with lists in brackets and
// without secrets. Values keep their spelling, so compare keys with [Key.Equal].
type Key []string

// Simulated is in the key of a test that runs in the simulator.
const Simulated = "--env=sim"

// Key returns the key of all settings.
func (s Spec) Key() (k Key) {
	for _, a := range s.given {
		value := s.Value(a.name)
		if kind := settings[a.name].kind; kind == list || kind == repeated {
			value = "[" + joinList(a.values) + "]"
		}
		k = append(k, "--"+a.name+"="+secret.Scrub(secret.Replace(value, secret.Mask)))
	}
	return k
}

// SubjectKey returns the key of the conditions under which a system is tested. It omits what changes with the system's
// version, such as the path of its program. All environments with real nodes are alike.
func (s Spec) SubjectKey() Key {
	k := s.Only(Subject &^ Program).Key()
	if s.Has("binary") {
		k = append(k, "--binary")
	}
	if s.Is("env", "sim") {
		k = append(k, Simulated)
	}
	return k
}

// Equal reports whether two descriptions mean the same.
func (s Spec) Equal(other Spec) bool { return s.EqualFor(other, nil) }

// EqualFor is Equal for a system that declares its own defaults.
func (s Spec) EqualFor(other Spec, declared Key) bool {
	return slices.Equal(s.command, other.command) && s.Key().Equal(other.Key(), declared)
}

// Only keeps the settings that have one of some roles.
func (k Key) Only(roles Role) Key {
	return slices.DeleteFunc(slices.Clone(k), func(word string) bool {
		name, _ := splitWord(word)
		return !is(name, roles)
	})
}

// Equal reports whether two keys mean the same. declared has the defaults that the system under test sets.
func (k Key) Equal(other, declared Key) bool { return k.Distance(other, declared) == 0 }

// Canonical returns the text that all equal keys share, which is empty for the defaults. declared is as for Equal.
func (k Key) Canonical(declared Key) (text string) {
	values := k.resolve(declared)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		text += " --" + name + "=" + values[name]
	}
	return text
}

// Distance counts the values that only one of two keys has. declared is as for Equal.
func (k Key) Distance(other, declared Key) int {
	return k.lacks(other, declared) + other.lacks(k, declared)
}

// lacks counts the values that only the other key has.
func (k Key) lacks(other, declared Key) (n int) {
	own := k.resolve(declared)
	for name, value := range other.resolve(declared) {
		if own[name] != value {
			n++
		}
	}
	return n
}

// resolve returns the canonical values that differ from the defaults.
func (k Key) resolve(declared Key) map[string]string {
	defaults := declared.canonical()
	values := k.canonical()
	maps.DeleteFunc(values, func(name, value string) bool {
		return value == "" || value == cmp.Or(defaults[name], settings[name].standard)
	})
	return values
}

func (k Key) canonical() map[string]string {
	values := map[string]string{}
	for _, word := range k {
		name, value := splitWord(word)
		values[name] = canonical(name, value)
	}
	return values
}

func splitWord(word string) (name, value string) {
	name, value, hasValue := strings.Cut(strings.TrimPrefix(word, "--"), "=")
	if !hasValue {
		return name, "true"
	}
	return name, value
}

var withoutSeparators = strings.NewReplacer("-", "", "_", "", " ", "")

// canonical returns the form that all spellings of a value share. It leaves an invalid value as it is.
func canonical(name, value string) string {
	if value == "" || value == "[]" {
		return ""
	}
	switch settings[name].kind {
	case toggle:
		if on, err := strconv.ParseBool(value); err == nil {
			return strconv.FormatBool(on)
		}
		return strings.ToLower(value)
	case word:
		return withoutSeparators.Replace(strings.ToLower(plaintext.UsualName(value)))
	case number:
		if n, err := strconv.ParseUint(value, 0, 64); err == nil {
			return strconv.FormatUint(n, 10)
		}
		if n, err := strconv.ParseFloat(value, 64); err == nil {
			return strconv.FormatFloat(n, 'f', -1, 64)
		}
	case duration:
		if d, err := plaintext.ParseDuration(value); err == nil {
			return d.String()
		}
	case consistency:
		if g, err := guarantee.Parse(value); err == nil {
			return g.String()
		}
	case path:
		if absolute, err := filepath.Abs(value); err == nil {
			return absolute
		}
	}
	return value
}
