package progress

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

// Catches a run that passes although it was meant to take down a leader during a joint configuration change and never
// did, and counts that are not summed across windows.
func TestALeaderMustFailDuringAJointChange(t *testing.T) {
	plan := record.Plan{Fault: "joint-reconfig", Count: 2, KeepsQuorum: true, Joint: true}
	fault := func(j *record.JointChanges) record.Fault {
		return record.Fault{Name: "joint-reconfig", Attempt: record.Installed, Joint: j}
	}
	for _, c := range []struct {
		name   string
		faults []record.Fault
		holes  int
	}{
		{"nothing was told", []record.Fault{fault(nil)}, 1},
		{"joint changes, and nobody fell", []record.Fault{fault(&record.JointChanges{Entered: 50, Paused: 9, Late: 3})}, 1},
		{"another fault's", []record.Fault{{Name: "grow", Attempt: record.Installed, Joint: &record.JointChanges{Killed: 1}}},
			1},
		{"one was killed", []record.Fault{fault(&record.JointChanges{Entered: 3}),
			fault(&record.JointChanges{Entered: 2, Killed: 1})}, 0},
		{"one was cut off", []record.Fault{fault(&record.JointChanges{Entered: 2, Cut: 1})}, 0},
	} {
		row := CoverageRow{Windows: 1, Owed: 1, OKAfter: 9, Read: Count{9, 9}, Write: Count{9, 9}, CAS: Count{9, 9},
			Joint: jointChanges(plan, c.faults)}
		require.Len(t, coverageGaps(plan, row, nil, Options{}.withDefaults()), c.holes, c.name)
		require.Len(t, Gaps(plan, row, Options{}), c.holes, c.name)
	}
	var sum CoverageRow
	all := []record.Fault{fault(&record.JointChanges{Entered: 3, Killed: 2, Deposed: 1}),
		fault(&record.JointChanges{Entered: 2, Cut: 1, Late: 4})}
	sum.Add(CoverageRow{Joint: jointChanges(plan, all)})
	sum.Add(CoverageRow{})
	require.Equal(t, record.JointChanges{Entered: 5, Killed: 2, Cut: 1, Late: 4, Deposed: 1}, *sum.Joint)
	require.Nil(t, jointChanges(record.Plan{Fault: "grow"}, all))
	require.Empty(t, jointGap(record.Plan{Fault: "grow"}, nil))
}
