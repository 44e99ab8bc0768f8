package nemesis

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"coup/cluster"
	"coup/internal/plaintext"
)

// Selection is the set of faults that a user chose.
type Selection struct {
	faults  []Fault         // in the order of Every
	ambient []Fault         // background faults, in the order of Ambient
	named   map[string]bool // faults selected by name rather than through a group
	// members is set if the group "membership" was selected.
	members bool
	// adaptive is set if the group Default was selected.
	adaptive bool
}

var errNothingLeft = errors.New("every selected fault is also excluded: select more faults, or use none")

// Choose parses the argument of --faults:
//
//	list   = item { "," item }
//	item   = [ "-" ] name [ "=" value ] [ ":" weight ]
//	name   = a group, or a fault with an optional @event suffix
//	value  = the fault's parameter: 20%, 100/s, 50ms
//	weight = the fault's relative frequency, from 1 to 9
//
// Names are case-insensitive. A leading dash excludes faults that other items select. A setting for one fault overrides
// the setting for its group. own lists the system's custom faults, which are selected like any other. An error is a
// single line that names the problem and suggests a fix.
func Choose(list string, own ...Fault) (Selection, error) {
	own = slices.DeleteFunc(slices.Clone(own), func(f Fault) bool { return slices.Contains(Names(every), f.Name) })
	s := Selection{named: map[string]bool{}}
	chosen, weights := map[string]Fault{}, map[string]int{}
	away := map[string]bool{}
	var none, some bool
	every := append(Every(), own...)
	for _, f := range Ambient() {
		if !slices.Contains(Names(own), f.Name) {
			every = append(every, f)
		}
	}
	isFault := func(word string) bool {
		return slices.ContainsFunc(every, func(f Fault) bool { return f.Name == word })
	}
	for _, text := range strings.Split(list, ",") {
		i, err := parseItem(text)
		if err != nil {
			return Selection{}, err
		}
		if !slices.Contains(Names(own), i.name) {
			i.name = plain(i.name)
		}
		none, some = none || i.name == "none", some || i.name != "none"
		if f, found, err := findTriggered(i.name); err != nil {
			return Selection{}, err
		} else if found && !slices.ContainsFunc(every, func(g Fault) bool { return g.Name == i.name }) {
			every = append(every, f)
		}
		hits, isGroup := false, slices.Contains(Groups(), i.name)
		s.adaptive = s.adaptive || i.name == Default && !i.away
		s.members = s.members || i.name == string(ClassMembership) && !i.away
		for _, f := range every {
			// Some names denote both a fault and a group. They mean the fault if they have a value, and the group
			// otherwise.
			byName := f.Name == i.name && (i.value != "" || !isGroup)
			if !byName && (!slices.Contains(GroupsOf(f), i.name) || i.value != "" && isFault(i.name)) {
				continue
			}
			hits = true
			name := f.Name
			switch {
			case i.away && s.named[name]:
				return Selection{}, fmt.Errorf("%s is both selected and excluded: remove one of the two", name)
			case i.away:
				away[name] = true
			case byName:
				if away[name] {
					return Selection{}, fmt.Errorf("%s is both excluded and selected: remove one of the two", name)
				}
				if i.value != "" {
					if f, err = adjust(f, i.value); err != nil {
						return Selection{}, err
					}
				}
				if f.Ambient && i.weight > 1 {
					return Selection{}, fmt.Errorf("%s is a background fault and takes no weight", name)
				}
				f.Weight = i.weight
				if s.named[name] && Spell(f) != Spell(chosen[name]) {
					return Selection{}, fmt.Errorf("%s is selected twice, as %s and as %s: remove one of the two", name,
						Spell(chosen[name]), Spell(f))
				}
				s.named[name], chosen[name] = true, f
			case i.value != "":
				return Selection{}, fmt.Errorf("%s is a group and takes no value: give the value to one of its faults", i.name)
			case !s.named[name]:
				weights[name] = max(weights[name], i.weight)
				f.Weight = weights[name]
				chosen[name] = f
			}
		}
		if !hits && i.name != "none" {
			return Selection{}, unknown(i.name, own...)
		}
	}
	if none && some {
		return Selection{}, errors.New("none cannot be combined with anything else")
	}
	for name := range away {
		delete(chosen, name)
	}
	for _, f := range every {
		c, ok := chosen[f.Name]
		switch {
		case ok && c.Ambient:
			s.ambient = append(s.ambient, c)
		case ok:
			s.faults = append(s.faults, c)
		}
	}
	if !none && len(s.faults)+len(s.ambient) == 0 {
		return Selection{}, errNothingLeft
	}
	return s, nil
}

// unknown returns the error for an unknown fault name, with a suggestion if there is a likely one.
func unknown(word string, own ...Fault) error {
	if several := strings.FieldsFunc(word, func(r rune) bool { return r == ' ' || r == ';' || r == '+' }); len(
		several) > 1 {
		return fmt.Errorf("%q: separate faults with commas: %s", word, strings.Join(several, ","))
	}
	if hint := plaintext.DidYouMean(word, append(Names(append(Ambient(), own...)), words()...)); hint != "" {
		return fmt.Errorf("there is no fault %q%s", word, hint)
	}
	return fmt.Errorf("there is no fault %q: `coup faults` lists the available faults", word)
}

// An item is one comma-separated element of --faults. away is set if it starts with a dash.
type item struct {
	away        bool
	name, value string
	weight      int
}

// cutWeight splits the ":weight" suffix from an item. The colon in a path such as C:\raftnode does not start a weight.
func cutWeight(text string) (rest, weight string, found bool) {
	at := strings.LastIndex(text, ":")
	if at < 0 || strings.IndexAny(text[at+1:], `\/`) == 0 {
		return text, "", false
	}
	return text[:at], text[at+1:], true
}

func parseItem(text string) (i item, err error) {
	text = strings.TrimSpace(text)
	rest, weight, hasWeight := cutWeight(text)
	name, value, hasValue := strings.Cut(rest, "=")
	name, i.away = strings.CutPrefix(name, "-")
	i.name, i.value, i.weight = strings.ToLower(strings.TrimSpace(name)), strings.TrimSpace(value), 1
	switch {
	case hasValue && i.value == "":
		return i, fmt.Errorf("%q: a value is missing after the = sign", text)
	case i.away && (hasValue || hasWeight):
		return i, fmt.Errorf("%q: an exclusion takes neither value nor weight", text)
	case i.name == "none" && (i.away || hasValue || hasWeight):
		return i, fmt.Errorf("%q: none takes no dash, value or weight", text)
	}
	if hasWeight {
		if i.weight, err = strconv.Atoi(strings.TrimSpace(weight)); err != nil || i.weight < 1 || i.weight > maxWeight {
			return i, fmt.Errorf("%q: a weight is a number from 1 to %d", text, maxWeight)
		}
	}
	return i, nil
}

// adjust returns the fault with another value.
func adjust(f Fault, value string) (Fault, error) {
	if f.Value.With == nil {
		return Fault{}, fmt.Errorf("%s takes no value: remove =%s", f.Name, value)
	}
	other, err := f.Value.With(value)
	if err != nil {
		return Fault{}, fmt.Errorf("%s: %w", f.Name, err)
	}
	other.Weight = f.Weight
	return other, nil
}

const maxWeight = 9

// Spell formats a fault with its value and weight as an item that Choose parses back into the same fault.
func Spell(f Fault) string {
	text := f.Name
	if f.Value.With != nil {
		if plain, ok := Find(text); !ok || IsGroup(text) || f.Value.Now != plain.Value.Now {
			text += "=" + f.Value.Now
		}
	}
	if f.Weight > 1 {
		text += fmt.Sprint(":", f.Weight)
	}
	return text
}

// Find returns the fault of that name with its default value.
func Find(name string) (Fault, bool) {
	own := plain(name)
	for i := range every {
		if every[i].Name == own {
			return every[i], true
		}
	}
	f, found, _ := findTriggered(name)
	return f, found
}

// findTriggered returns the fault for a name of the form fault@event. found is false for any other name.
func findTriggered(name string) (f Fault, found bool, err error) {
	what, event, ok := strings.Cut(name, "@")
	if !ok {
		return Fault{}, false, nil
	}
	if f, found, err := findAtCrashPoint(what, event); found || err != nil {
		return f, found, err
	}
	for _, f := range Every() {
		if f.Name == what {
			f, err := At(f, event)
			return f, err == nil, err
		}
	}
	return Fault{}, false, unknown(what)
}

// Adjust changes the value of a selected fault.
func (s Selection) Adjust(name, value string) error {
	for i, f := range s.faults {
		if f.Name == name {
			other, err := adjust(f, value)
			if err == nil {
				s.faults[i] = other
			}
			return err
		}
	}
	return fmt.Errorf("%s is not selected", name)
}

// Named reports whether a fault was selected by name rather than through a group.
func (s Selection) Named(f Fault) bool { return s.named[f.Name] }

// Ambient returns the selected background faults, which apply only in the simulator.
func (s Selection) Ambient() []Fault { return slices.Clone(s.ambient) }

// Faults returns the selected faults other than background faults, whether or not a cluster supports them.
func (s Selection) Faults() []Fault { return slices.Clone(s.faults) }

// LeftOut records a fault that a group selected but that the cluster does not support, and the reason.
type LeftOut struct {
	Fault  Fault
	Reason error
}

// On splits the selected faults into those that the cluster supports and those that are omitted. It returns an error if
// a fault selected by name is unsupported, or if no supported fault remains.
func (s Selection) On(c cluster.Cluster) (faults []Fault, left []LeftOut, err error) {
	if len(s.faults) == 0 && len(s.ambient) > 0 && !cluster.IsSequential(c) && !slices.ContainsFunc(s.ambient, s.Named) {
		return nil, nil, errNothingLeft
	}
	for _, f := range s.ambient {
		if err := f.Check(c); err != nil && s.named[f.Name] {
			return nil, nil, err
		}
	}
	for _, f := range s.faults {
		err := f.Check(c)
		if err == nil && !s.named[f.Name] && !s.members && f.Class == ClassMembership && administered(c) != nil &&
			!cluster.TraitsOf(c).AdminAPI() &&
			(!s.adaptive || !slices.Contains(defaultExtras, f.Name)) {
			err = fmt.Errorf(
				"%s changes the membership; for systems other than raftnode, select it by name or with the group "+
					"membership", f.Name)
		}
		switch {
		case err == nil:
			faults = append(faults, f)
		case s.named[f.Name]:
			return nil, nil, err
		default:
			left = append(left, LeftOut{f, err})
		}
	}
	if simulated := cluster.IsSequential(c) && len(s.ambient) > 0; len(faults) == 0 && len(left) > 0 && !simulated {
		return nil, nil, left[0].Reason
	}
	return faults, left, nil
}
