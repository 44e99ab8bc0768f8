// Package faultlist parses the argument of --faults and the file of --faults-file:
//
//	list   = item { "," item }
//	item   = [ "-" ] name [ "=" value ] [ ":" weight ]
//	name   = a group, or a fault with an optional @event suffix
//	value  = the fault's parameter: 20%, 100/s, 50ms
//	weight = the fault's relative frequency, from 1 to 9
//
// Names are case-insensitive. A leading dash excludes faults that other items select. A setting for one fault overrides
// the setting for its group. The package knows faults only by their names and groups; see nemesis.Choose.
package faultlist

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"coup/internal/plaintext"
)

// An Entry is a fault that a list can select.
type Entry struct {
	Name   string
	Groups []string // all groups that select it
	// Effects are the groups whose kind of effect it has. Excluding one of them from the adaptive group excludes it too.
	Effects    []string
	Background bool // it is not scheduled, and so takes no weight
}

// A Catalog describes what a list can name.
type Catalog struct {
	Entries  []Entry
	Groups   []string // the built-in groups
	Custom   []string // the names of a system's custom faults, which take precedence over groups
	Adaptive string   // the group from which an exclusion removes every fault with that effect
	// Variant returns the entry for a name of the form fault@event. found is false for any other name.
	Variant func(name string) (e Entry, found bool, err error)
	// Spell returns the canonical item for a choice, or an error if the fault does not accept its value.
	Spell func(Choice) (string, error)
	// Words returns the names to suggest for a misspelled one.
	Words func() []string
}

// A Choice is one selected fault.
type Choice struct {
	Name   string
	Value  string // empty for the default
	Weight int
	ByName bool // it was selected by name rather than through a group
}

// A Result is the meaning of a list.
type Result struct {
	Choices []Choice // in the order of the catalog, followed by variants
	Words   []string // the canonical names in the list, without exclusions and custom faults
}

// BuiltinPrefix makes a name denote the built-in group, although a custom fault has that name.
const BuiltinPrefix = "builtin/"

// ErrNothingLeft means that a list other than "none" leaves no fault to inject.
var ErrNothingLeft = errors.New("every selected fault is also excluded: select more faults, or use none")

// Select parses a list. An error is a single line that names the problem and suggests a fix.
func (c Catalog) Select(list string) (Result, error) {
	s := selection{Catalog: c, chosen: map[string]Choice{}, excluded: map[string]bool{}}
	var r Result
	var none, some bool
	var ruledOut []string // the excluded groups
	items := strings.Split(list, ",")
	for at, text := range items {
		i, err := parseItem(text)
		if err != nil {
			return Result{}, withPatternHint(err, items[:at+1])
		}
		if i.custom = slices.Contains(c.Custom, i.name); !i.custom {
			if group := strings.TrimPrefix(i.name, BuiltinPrefix); slices.Contains(c.Groups, group) {
				i.name = group
			}
		}
		none, some = none || i.name == "none", some || i.name != "none"
		switch {
		case i.custom:
		case i.excluded:
			ruledOut = append(ruledOut, i.name)
		default:
			r.Words = append(r.Words, i.name)
		}
		if err := s.apply(i); err != nil {
			return Result{}, withPatternHint(err, items[:at+1])
		}
	}
	if none && some {
		return Result{}, errors.New("none cannot be combined with anything else")
	}
	for _, e := range s.Entries {
		choice, ok := s.chosen[e.Name]
		leaks := slices.Contains(r.Words, c.Adaptive) && !choice.ByName &&
			slices.ContainsFunc(e.Effects, func(group string) bool { return slices.Contains(ruledOut, group) })
		if ok && !s.excluded[e.Name] && !leaks {
			r.Choices = append(r.Choices, choice)
		}
	}
	if !none && len(r.Choices) == 0 {
		return Result{}, ErrNothingLeft
	}
	return r, nil
}

// selection is the state of Select between two items.
type selection struct {
	Catalog
	chosen   map[string]Choice
	excluded map[string]bool
}

// apply selects or excludes the faults that an item denotes.
func (s *selection) apply(i item) error {
	isFault := slices.ContainsFunc(s.Entries, func(e Entry) bool { return e.Name == i.name })
	if e, found, err := s.Variant(i.name); err != nil {
		return err
	} else if found && !isFault {
		s.Entries, isFault = append(slices.Clip(s.Entries), e), true
	}
	known, isGroup := i.name == "none", slices.Contains(s.Groups, i.name) && !i.custom
	for _, e := range s.Entries {
		// Some names denote both a fault and a group. They mean the fault if they have a value, and the group otherwise.
		byName := e.Name == i.name && (i.value != "" || !isGroup)
		if !byName && (i.custom || !slices.Contains(e.Groups, i.name) || i.value != "" && isFault) {
			continue
		}
		known = true
		switch earlier := s.chosen[e.Name]; {
		case i.excluded && earlier.ByName:
			return fmt.Errorf("%s is both selected and excluded: remove one of the two", e.Name)
		case i.excluded:
			s.excluded[e.Name] = true
		case byName:
			if err := s.selectByName(e, i); err != nil {
				return err
			}
		case i.value != "":
			return fmt.Errorf("%s is a group and takes no value: give the value to one of its faults", i.name)
		case !earlier.ByName:
			s.chosen[e.Name] = Choice{Name: e.Name, Weight: max(earlier.Weight, i.weight)}
		}
	}
	switch {
	case known, isGroup && i.excluded:
		return nil
	case isGroup:
		return fmt.Errorf("the group %[1]s is empty, because the system declares no %[1]s", i.name)
	}
	return Unknown(i.name, s.Words())
}

func (s *selection) selectByName(e Entry, i item) error {
	if s.excluded[e.Name] {
		return fmt.Errorf("%s is both excluded and selected: remove one of the two", e.Name)
	}
	choice := Choice{Name: e.Name, Value: i.value, Weight: i.weight, ByName: true}
	spelled, err := s.Spell(choice)
	if err != nil {
		return err
	}
	if e.Background && i.weight > 1 {
		return fmt.Errorf("%s is a background fault and takes no weight", e.Name)
	}
	if earlier := s.chosen[e.Name]; earlier.ByName {
		if first, _ := s.Spell(earlier); first != spelled {
			return fmt.Errorf("%s is selected twice, as %s and as %s: remove one of the two", e.Name, first, spelled)
		}
	}
	s.chosen[e.Name] = choice
	return nil
}

// Unknown returns the error for an unknown fault name, with a suggestion if there is a likely one.
func Unknown(word string, known []string) error {
	several := strings.FieldsFunc(word, func(r rune) bool { return r == ' ' || r == ';' || r == '+' })
	startsAlike := func(name string) bool { return strings.HasPrefix(name, several[0]+"+") }
	if len(several) > 1 && !(startsAlike(word) && slices.ContainsFunc(known, startsAlike)) {
		return fmt.Errorf("%q: separate faults with commas: %s", word, strings.Join(several, ","))
	}
	if hint := plaintext.DidYouMean(word, known); hint != "" {
		return fmt.Errorf("there is no fault %q%s", word, hint)
	}
	return fmt.Errorf("there is no fault %q: `coup faults` lists the available faults", word)
}
