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
	ambient []Fault         // in the order of Ambient
	named   map[string]bool // chosen by its own name, not by a group
	// members says that the group membership was chosen.
	members bool
	// adaptive says that the group Default was chosen.
	adaptive bool
}

var errNothingLeft = errors.New("every chosen fault is also left out: choose more, or use none")

// Choose reads what --faults takes:
//
//	list   = item { "," item }
//	item   = [ "-" ] name [ "=" value ] [ ":" weight ]
//	name   = a fault's, with @event behind it where it is to happen at that, or a group's
//	value  = a fault's parameter: 20%, 100/s, 50ms
//	weight = how often it comes while a fault of weight 1 comes once, from 1 to 9
//
// Names may be in capital letters. A dash takes away what other items choose. A setting for one fault overrides the
// setting for its group. Own are faults of the system's own, which are chosen like all others. The error is one line
// that says what is wrong, and what would do.
func Choose(list string, own ...Fault) (Selection, error) {
	own = slices.DeleteFunc(slices.Clone(own), func(f Fault) bool { return slices.Contains(Names(Every()), f.Name) })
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
			// Some words name a fault and a group. With a value they mean the fault, otherwise the
			// group.
			byName := f.Name == i.name && (i.value != "" || !isGroup)
			if !byName && (!slices.Contains(GroupsOf(f), i.name) || i.value != "" && isFault(i.name)) {
				continue
			}
			hits = true
			name := f.Name
			switch {
			case i.away && s.named[name]:
				return Selection{}, fmt.Errorf("%s is chosen and also left out: remove one of the two", name)
			case i.away:
				away[name] = true
			case byName:
				if away[name] {
					return Selection{}, fmt.Errorf("%s is left out and also chosen: remove one of the two", name)
				}
				if i.value != "" {
					if f, err = adjust(f, i.value); err != nil {
						return Selection{}, err
					}
				}
				if f.Ambient && i.weight > 1 {
					return Selection{}, fmt.Errorf("%s goes wrong all along, and takes no weight", name)
				}
				f.Weight = i.weight
				if s.named[name] && Spell(f) != Spell(chosen[name]) {
					return Selection{}, fmt.Errorf("%s is chosen twice, as %s and as %s: remove one of the two", name,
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

// unknown is the error of a word that is no fault, with what was probably meant.
func unknown(word string, own ...Fault) error {
	if several := strings.FieldsFunc(word, func(r rune) bool { return r == ' ' || r == ';' || r == '+' }); len(
		several) > 1 {
		return fmt.Errorf("%q: there must be commas between faults: %s", word, strings.Join(several, ","))
	}
	if hint := plaintext.DidYouMean(word, append(Names(append(Ambient(), own...)), words()...)); hint != "" {
		return fmt.Errorf("there is no fault %q%s", word, hint)
	}
	return fmt.Errorf("there is no fault %q: `coup faults` lists all", word)
}

// item is one of a list.
type item struct {
	away        bool
	name, value string
	weight      int
}

// cutWeight parts an item and its weight. The colon of a path such as C:\raftnode begins none.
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
		return i, fmt.Errorf("%q: an item that leaves faults out takes neither value nor weight", text)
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
		return Fault{}, fmt.Errorf("%s takes no value: leave =%s out", f.Name, value)
	}
	other, err := f.Value.With(value)
	if err != nil {
		return Fault{}, fmt.Errorf("%s: %w", f.Name, err)
	}
	other.Weight = f.Weight
	return other, nil
}

const maxWeight = 9

// Spell writes the fault, with value and weight, so that Choose reads the same fault.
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

// findTriggered returns the fault of a name like fault@event; none for any other name.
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

// Adjust gives a chosen fault another value.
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
	return fmt.Errorf("%s is not chosen", name)
}

// Named reports whether a fault was chosen by its own name, and not by that of a group.
func (s Selection) Named(f Fault) bool { return s.named[f.Name] }

// Ambient are the chosen faults that go wrong by themselves, where the nodes are simulated.
func (s Selection) Ambient() []Fault { return slices.Clone(s.ambient) }

// Faults are the other chosen faults, whether they are possible or not.
func (s Selection) Faults() []Fault { return slices.Clone(s.faults) }

// LeftOut is a fault of a chosen group that is not possible, and why.
type LeftOut struct {
	Fault  Fault
	Reason error
}

// On returns the chosen faults that are possible on this cluster, and those of groups that are not.
// It is an error if a fault that was chosen by its name is not possible, or if none is.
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
			!cluster.TraitsOf(c).Orders &&
			(!s.adaptive || !slices.Contains(defaultExtras, f.Name)) {
			err = fmt.Errorf(
				"%s changes the members, which is done to other systems only if it or the group membership is chosen", f.Name)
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
