package record

import (
	"fmt"
	"reflect"
)

// JointChanges counts the results of concurrent membership changes by several admin clients, as the nodes reported
// them. The fields have the same meaning as those of nemesis.JointChanges.
type JointChanges struct {
	Orders         int `json:"orders"`
	Done           int `json:"done"`
	Refused        int `json:"refused"`
	Uncertain      int `json:"uncertain"`
	Entered        int `json:"entered"`
	Committed      int `json:"committed"`
	Killed         int `json:"killed"`
	Cut            int `json:"cut"`
	Paused         int `json:"paused"`
	AtEntered      int `json:"at_entered"`
	AtAcknowledged int `json:"at_acknowledged"`
	AtLeft         int `json:"at_left"`
	Witnessed      int `json:"witnessed"`
	Late           int `json:"late"`
	Deposed        int `json:"deposed"`
}

// Add adds the counts in o to j.
func (j *JointChanges) Add(o JointChanges) {
	sums, more := reflect.ValueOf(j).Elem(), reflect.ValueOf(o)
	for i := range sums.NumField() {
		sums.Field(i).SetInt(sums.Field(i).Int() + more.Field(i).Int())
	}
}

// String summarizes the counts in two sentences.
func (j JointChanges) String() string {
	return fmt.Sprintf(
		"%d joint changes were entered and %d committed, of %d orders (%d done, %d refused, %d uncertain), %d by a leader that was cut off and could not commit it. "+
			"Inside of them the leader was killed %d times, cut off %d times and paused %d times (%d just in force, %d on the disk of another node, %d just left; %d seen to be joint by another node; %d more not proven in time).",
		j.Entered, j.Committed, j.Orders, j.Done, j.Refused, j.Uncertain, j.Deposed,
		j.Killed, j.Cut, j.Paused, j.AtEntered, j.AtAcknowledged, j.AtLeft, j.Witnessed, j.Late)
}
