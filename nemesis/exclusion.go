package nemesis

import (
	"reflect"
	"slices"
)

// ImpliedGroups returns the groups of --faults that the fault acts like, even if it is not in them. Excluding one of
// them from Default excludes the fault: a user who rules out clock faults must not get one as a part of another fault.
// The groups follow from what the fault needs, so a new fault cannot forget to list them.
func (f Fault) ImpliedGroups() (groups []string) {
	for _, effect := range []struct {
		has    bool
		groups []string
	}{
		{f.Class != "", []string{f.Class}},
		{f.Below != "", []string{string(f.Below)}},
		{f.Requires(ToCut), []string{ClassNetwork, "partition"}},
		{f.Requires(ToKill) || f.Halts && (f.Class == ClassDisk || f.Requires(ToLosePower)), []string{ClassProcess, "kill"}},
		{f.Requires(ToFreeze), []string{ClassProcess}},
		{f.Requires(ToStop), []string{ClassProcess, "stop"}},
		{f.UsesCrashPoints, []string{ClassDisk}},
		{f.Role.Is == RoleLeader, []string{"leader"}},
		{f.Ambient && f.Name == "clocks", []string{ClassClock}},
	} {
		if effect.has {
			groups = append(groups, effect.groups...)
		}
	}
	return groups
}

// HasEffect reports whether the fault has the effect of a class or group, such as ClassNetwork or "kill", even if it
// does not belong to it.
func (f Fault) HasEffect(group string) bool { return slices.Contains(f.ImpliedGroups(), group) }

// Requires reports whether the fault needs an ability, which must be a function literal of its own: functions are
// compared by their code.
func (f Fault) Requires(a Ability) bool {
	return slices.ContainsFunc(f.Uses,
		func(b Ability) bool { return reflect.ValueOf(a).Pointer() == reflect.ValueOf(b).Pointer() })
}
