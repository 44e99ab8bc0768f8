// Package spec describes a test by its command and its settings.
//
// Parsed flags, the cells of a profile, stored command lines and the options of a run all become a [Spec]. Each
// setting has a [Role] and any [Trait], so code selects settings by what they decide, and keeps no list of flags.
// [Spec.Args] writes a command line, and a [Key] identifies a test however it was spelled.
package spec

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/internal/format"
	"coup/internal/plaintext"
	"coup/internal/secret"
)

// A Spec is a command with the settings that were given to it. Its methods return changed copies.
type Spec struct {
	command []string // its name and positional arguments
	given   []assignment
}

type assignment struct {
	name   string
	values []string // only a list or a repeated setting can have several
}

// New returns a command without settings.
func New(command ...string) Spec { return Spec{command: command} }

// Parse reads coup's arguments. It validates nothing, which is the job of the command.
func Parse(words []string) (s Spec) {
	for i := 0; i < len(words); i++ {
		flag, isFlag := strings.CutPrefix(words[i], "--")
		if !isFlag {
			s.command = append(s.command, words[i])
			continue
		}
		typed, value, joined := strings.Cut(flag, "=")
		name := Name(typed)
		kind := settings[name].kind
		switch {
		case joined:
		case kind == toggle || i+1 == len(words):
			value = "true"
		default:
			i++
			value = words[i]
		}
		values := []string{value}
		if kind == list {
			values = splitList(value)
		}
		if kind == list || kind == repeated {
			values = slices.Concat(s.values(name), values)
		}
		s = s.set(name, values)
	}
	return s
}

func (s Spec) values(name string) []string {
	for _, a := range s.given {
		if a.name == name {
			return a.values
		}
	}
	return nil
}

// Has reports whether a setting was given.
func (s Spec) Has(name string) bool { return len(s.values(name)) > 0 }

// Value returns a setting as it was given, or "".
func (s Spec) Value(name string) string { return strings.Join(s.values(name), ",") }

// Is reports whether a setting was given with any spelling of a value.
func (s Spec) Is(name, value string) bool {
	return canonical(name, s.Value(name)) == canonical(name, value)
}

// Duration returns a setting that is a duration, or 0 if it is missing or invalid.
func (s Spec) Duration(name string) time.Duration {
	d, _ := plaintext.ParseDuration(s.Value(name))
	return d
}

// For returns the same settings for another command.
func (s Spec) For(command ...string) Spec { return Spec{command, s.given} }

// With sets a setting, which becomes the last one.
func (s Spec) With(name string, value any) Spec { return s.set(name, []string{fmt.Sprint(value)}) }

// WithAll sets a list or a repeated setting.
func (s Spec) WithAll(name string, values []string) Spec { return s.set(name, slices.Clone(values)) }

// WithoutDefaults removes the settings that mean the same as their absence. declared is as for [Key.Equal].
func (s Spec) WithoutDefaults(declared Key) Spec {
	differing := s.Key().resolve(declared)
	return s.remove(func(a assignment) bool { return differing[a.name] == "" })
}

// WithDefault sets a setting unless it was given.
func (s Spec) WithDefault(name string, value any) Spec {
	if s.Has(name) {
		return s
	}
	return s.With(name, value)
}

func (s Spec) set(name string, values []string) Spec {
	s = s.Unset(name)
	s.given = append(s.given, assignment{name, values})
	return s
}

// Unset removes a setting.
func (s Spec) Unset(name string) Spec {
	return s.remove(func(a assignment) bool { return a.name == name })
}

// Without removes the settings that have one of some roles.
func (s Spec) Without(roles Role) Spec {
	return s.remove(func(a assignment) bool { return is(a.name, roles) })
}

// Only keeps the settings that have one of some roles.
func (s Spec) Only(roles Role) Spec { return s.Without(^roles) }

// Having keeps the settings that have one of some traits or roles.
func (s Spec) Having(traits Trait, roles Role) Spec {
	return s.remove(func(a assignment) bool { return settings[a.name].traits&traits == 0 && !is(a.name, roles) })
}

// First returns the name of the first setting that was given and has a trait, or "".
func (s Spec) First(trait Trait) string { return cmp.Or(s.Having(trait, 0).Names()...) }

// Lacking removes the settings that have a trait.
func (s Spec) Lacking(trait Trait) Spec {
	return s.remove(func(a assignment) bool { return settings[a.name].traits&trait != 0 })
}

// Names returns the names of the settings.
func (s Spec) Names() (names []string) {
	for _, a := range s.given {
		names = append(names, a.name)
	}
	return names
}

func (s Spec) remove(matches func(assignment) bool) Spec {
	s.given = slices.DeleteFunc(slices.Clone(s.given), matches)
	return s
}

// Args returns coup's arguments, with one word for each flag.
func (s Spec) Args() []string { return slices.Concat(s.command, s.Flags()) }

// Flags is like Args, without the command.
func (s Spec) Flags() (words []string) {
	for _, a := range s.given {
		for _, value := range a.flagValues() {
			words = append(words, "--"+a.name+"="+value)
		}
	}
	return words
}

// Line returns the settings as a user would type them in a shell, after a command that is quoted already.
func (s Spec) Line(command string) string {
	words := []string{command}
	for _, a := range s.given {
		separator := " "
		if kind := settings[a.name].kind; kind == toggle || kind == repeated {
			separator = "="
		}
		for _, value := range a.flagValues() {
			words = append(words, "--"+a.name+separator+format.Quote(secret.Named(value)))
		}
	}
	return strings.Join(words, " ")
}

// flagValues returns one value for each time that the flag must be given.
func (a assignment) flagValues() []string {
	if settings[a.name].kind == list {
		return []string{joinList(a.values)}
	}
	return a.values
}

// splitList and joinList use CSV, as the flag parser does.
func splitList(text string) []string {
	values, err := csv.NewReader(strings.NewReader(text)).Read()
	if err != nil && text != "" {
		return []string{text}
	}
	return values
}

func joinList(values []string) string {
	var text strings.Builder
	_ = csv.NewWriter(&text).WriteAll([][]string{values}) // a Builder does not fail
	return strings.TrimSuffix(text.String(), "\n")
}
