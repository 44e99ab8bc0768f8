package catalogue

import (
	"fmt"
	"slices"
	"strings"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/crashfault"
	"coup/nemesis/faultlist"
	"coup/nemesis/maintenance"
	"coup/nemesis/player"
	"coup/nemesis/primitive"
	"coup/nemesis/reconfig"
	"coup/nemesis/script"
)

// Selection is the set of faults that a user chose.
type Selection struct {
	faults  []nemesis.Fault // in the order of Every
	ambient []nemesis.Fault // background faults, in the order of Ambient
	named   map[string]bool // faults selected by name rather than through a group
	// members is set if the group "membership" was selected.
	members bool
	// adaptive is set if the group Default was selected.
	adaptive bool
	words    []string // the groups and built-in faults that the list names
}

// Choose parses the argument of --faults, such as "network,-delay,loss=20%:2"; docs/faults.md has the syntax. own lists
// the system's custom faults, which are selected like any other and replace built-in ones of the same name. An error is
// a single line that names the problem and suggests a fix.
func Choose(list string, own ...nemesis.Fault) (Selection, error) {
	own = CustomAmong(own)
	known := map[string]nemesis.Fault{}
	entry := func(f nemesis.Fault) faultlist.Entry {
		known[f.Name] = f
		return faultlist.Entry{Name: f.Name, Groups: GroupsOf(f), Effects: f.ImpliedGroups(), Background: f.Ambient}
	}
	configured := func(c faultlist.Choice) (f nemesis.Fault, err error) {
		if f = known[c.Name]; c.Value != "" {
			f, err = adjust(f, c.Value)
		}
		f.Weight = c.Weight
		return f, err
	}
	catalog := faultlist.Catalog{
		Groups: slices.Concat(Groups(), []string{maintenance.Group}, maintenance.Among(own)),
		Custom: nemesis.Names(own), Adaptive: Default,
		Variant: func(name string) (e faultlist.Entry, found bool, err error) {
			f, found, err := findTriggered(name)
			if _, listed := known[name]; !found || listed {
				return e, false, err
			}
			return entry(f), true, nil
		},
		Spell: func(c faultlist.Choice) (string, error) {
			f, err := configured(c)
			return Spell(f), err
		},
		Words: func() []string { return suggestions(own) },
	}
	for _, f := range slices.Concat(faults, nemesis.ProductFaults(), own, Ambient()) {
		if f.Custom || f.Maintenance != "" || !slices.Contains(catalog.Custom, f.Name) {
			catalog.Entries = append(catalog.Entries, entry(f))
		}
	}
	result, err := catalog.Select(list)
	if err != nil {
		return Selection{}, err
	}
	s := Selection{named: map[string]bool{}, adaptive: slices.Contains(result.Words, Default),
		members: slices.Contains(result.Words, nemesis.ClassMembership), words: result.Words}
	for _, c := range result.Choices {
		f, err := configured(c)
		if err != nil {
			return Selection{}, err
		}
		// A run must test an operation that the user has named, but need not reach all of its scenarios.
		c.ByName = c.ByName || f.Scenario == nemesis.UnderLoad && slices.Contains(s.words, f.Maintenance)
		if s.named[f.Name] = c.ByName; f.Ambient {
			s.ambient = append(s.ambient, f)
		} else {
			s.faults = append(s.faults, f)
		}
	}
	return s, nil
}

// CustomAmong returns those of a system's faults that are not registered with [nemesis.Know], and marks them as custom.
// Those of maintenance operations are not marked, because coup defines what they do.
func CustomAmong(own []nemesis.Fault) (custom []nemesis.Fault) {
	for _, f := range own {
		// A user's fault may have the name of a registered one. Functions cannot be compared, so the summary decides.
		same := func(known nemesis.Fault) bool { return known.Name == f.Name && known.Summary == f.Summary }
		if f.Maintenance != "" {
			custom = append(custom, f)
		} else if f.Custom || !slices.ContainsFunc(nemesis.ProductFaults(), same) {
			f.Custom = true
			custom = append(custom, f)
		}
	}
	return custom
}

// Builtin returns the item that selects a built-in group, even if one of a system's own faults has its name.
func Builtin(group string, own []nemesis.Fault) string {
	if slices.Contains(nemesis.Names(own), group) {
		return faultlist.BuiltinPrefix + group
	}
	return group
}

// ReadFile converts the contents of a TOML faults file to a list for Choose. An error is a single line.
func ReadFile(text []byte) (list string, err error) { return faultlist.ReadFile(text) }

// suggestions returns the names that an error may suggest for a misspelled one.
func suggestions(own []nemesis.Fault) []string {
	return slices.Concat(nemesis.Names(append(Ambient(), own...)), words(), maintenance.Among(own),
		[]string{maintenance.Group})
}

// adjust returns the fault with another value.
func adjust(f nemesis.Fault, value string) (nemesis.Fault, error) {
	if f.Value.With == nil {
		return nemesis.Fault{}, fmt.Errorf("%s takes no value: remove =%s", f.Name, value)
	}
	other, err := f.Value.With(value)
	if err != nil {
		return nemesis.Fault{}, fmt.Errorf("%s: %w", f.Name, err)
	}
	other.Weight, other.Custom = f.Weight, f.Custom
	return other, nil
}

// Spell formats a fault with its value and weight as an item that Choose parses back into the same fault.
func Spell(f nemesis.Fault) string {
	text := f.Name
	if f.Value.With != nil && (!f.Custom || f.Value.Now != "") {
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
func Find(name string) (nemesis.Fault, bool) {
	for f := range every {
		if f.Name == name {
			return *f, true
		}
	}
	if f, found := findMaintenance(name); found {
		return f, true
	}
	f, found, _ := findTriggered(name)
	return f, found
}

// findTriggered returns the fault for a name of the form fault@event. found is false for any other name.
func findTriggered(name string) (f nemesis.Fault, found bool, err error) {
	what, event, ok := strings.Cut(name, "@")
	if !ok {
		return nemesis.Fault{}, false, nil
	}
	if f, found, err := crashfault.Find(what, event); found || err != nil {
		return f, found, err
	}
	for _, f := range Every() {
		if f.Name == what {
			f, err := nemesis.At(f, event)
			return f, err == nil, err
		}
	}
	return nemesis.Fault{}, false, faultlist.Unknown(what, suggestions(nil))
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
func (s Selection) Named(f nemesis.Fault) bool { return s.named[f.Name] }

// Ambient returns the selected background faults, which apply only in the simulator.
func (s Selection) Ambient() []nemesis.Fault { return slices.Clone(s.ambient) }

// Faults returns the selected faults other than background faults, whether or not a cluster supports them.
func (s Selection) Faults() []nemesis.Fault { return slices.Clone(s.faults) }

// LeftOut records a fault that a group selected but that the cluster does not support, and the reason.
type LeftOut struct {
	Fault  nemesis.Fault
	Reason error
	// Waiver is set if the command requires the fault, so that its run cannot pass; see record.Reason.
	Waiver string
}

// On splits the selected faults into those that the cluster supports and those that are omitted. It returns an error if
// a fault selected by name is unsupported, or if no supported fault remains.
func (s Selection) On(c cluster.Cluster) (faults []nemesis.Fault, left []LeftOut, err error) {
	if len(s.faults) == 0 && len(s.ambient) > 0 && !cluster.IsSequential(c) && !slices.ContainsFunc(s.ambient, s.Named) {
		return nil, nil, faultlist.ErrNothingLeft
	}
	if own := s.Script(); own != nil && len(own.Steps) == 0 {
		return nil, nil, fmt.Errorf("%[1]s needs a value: write %[1]s=FILE", player.ScriptFault)
	}
	for _, f := range s.ambient {
		if err := f.Check(c); err != nil && s.named[f.Name] {
			return nil, nil, err
		}
	}
	for _, f := range s.faults {
		err := f.Check(c)
		if err == nil && !s.named[f.Name] && !s.members && f.Class == nemesis.ClassMembership && reconfig.API(c) != nil &&
			!cluster.TraitsOf(c).AdminAPI && f.Maintenance == "" &&
			(!s.adaptive || f.Strategy == "") {
			err = fmt.Errorf(
				"%s changes the membership; for systems other than raftnode, select it by name or with the group "+
					"membership", f.Name)
		}
		if n := len(c.Nodes()); err == nil && !s.named[f.Name] && f.Maintenance != "" &&
			n < maintenance.OperationOf(f).MinNodes {
			err = fmt.Errorf("%s needs at least %d nodes: this cluster has %d", f.Name, maintenance.OperationOf(f).MinNodes, n)
		}
		switch {
		case err == nil:
			faults = append(faults, f)
		case s.named[f.Name]:
			return nil, nil, err
		case needsMissingPods(f, c) && s.adaptive:
		case f.Maintenance != "" && s.adaptive && (f.Scenario != nemesis.UnderLoad || cluster.IsSequential(c)):
			// The fault that the scenario builds on is listed with the same reason.
		default:
			left = append(left, LeftOut{Fault: f, Reason: err})
		}
	}
	if simulated := cluster.IsSequential(c) && len(s.ambient) > 0; len(faults) == 0 && len(left) > 0 && !simulated {
		return nil, nil, left[0].Reason
	}
	return faults, left, nil
}

// Script returns the script of the selected [player.ScriptFault], or nil if there is none.
func (s Selection) Script() *script.Script {
	for _, f := range s.faults {
		if own := player.ScriptOf(f); own != nil {
			return own
		}
	}
	return nil
}

// needsMissingPods reports whether the fault is one of pods, and c has none. A group omits such a fault without a
// mention.
func needsMissingPods(f nemesis.Fault, c cluster.Cluster) bool {
	_, pods := c.(cluster.PodBreaker)
	return !pods && !f.Custom && f.Strategy == primitive.PodStrategy
}
