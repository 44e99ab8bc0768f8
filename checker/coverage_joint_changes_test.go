package checker

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a run that was to have leaders die inside joint changes, had none, and passes all the same; and windows that
// are not added up.
func TestALeaderMustFallInsideAJointChange(t *testing.T) {
	plan := Plan{Fault: "administrators", Count: 2, KeepsQuorum: true, Joint: true}
	fault := func(j *JointChanges) Fault { return Fault{Name: "administrators", Attempt: Installed, Joint: j} }
	for _, c := range []struct {
		name   string
		faults []Fault
		holes  int
	}{
		{"nothing was told", []Fault{fault(nil)}, 1},
		{"joint changes, and nobody fell", []Fault{fault(&JointChanges{Entered: 50, Paused: 9, Late: 3})}, 1},
		{"another fault's", []Fault{{Name: "grow", Attempt: Installed, Joint: &JointChanges{Killed: 1}}}, 1},
		{"one was killed", []Fault{fault(&JointChanges{Entered: 3}), fault(&JointChanges{Entered: 2, Killed: 1})}, 0},
		{"one was cut off", []Fault{fault(&JointChanges{Entered: 2, Cut: 1})}, 0},
	} {
		row := CoverageRow{Windows: 1, Owed: 1, OKAfter: 9, Read: Count{9, 9}, Write: Count{9, 9}, CAS: Count{9, 9},
			Joint: jointChanges(plan, c.faults)}
		require.Len(t, holes(plan, row, nil, Options{}.withDefaults()), c.holes, c.name)
		require.Len(t, Gaps(plan, row, Options{}), c.holes, c.name)
	}
	var sum CoverageRow
	all := []Fault{fault(&JointChanges{Entered: 3, Killed: 2, Deposed: 1}),
		fault(&JointChanges{Entered: 2, Cut: 1, Late: 4})}
	sum.Add(CoverageRow{Joint: jointChanges(plan, all)})
	sum.Add(CoverageRow{})
	require.Equal(t, JointChanges{Entered: 5, Killed: 2, Cut: 1, Late: 4, Deposed: 1}, *sum.Joint)
	require.Nil(t, jointChanges(Plan{Fault: "grow"}, all))
	require.Empty(t, jointHole(Plan{Fault: "grow"}, nil))
}
