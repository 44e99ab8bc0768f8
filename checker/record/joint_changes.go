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
		"%[3]d admin commands (%[4]d succeeded, %[5]d refused, %[6]d uncertain) started %[1]d joint changes, of which %[2]d were committed and %[7]d were started by a partitioned leader that could not commit them. "+
			"During joint changes, the leader was killed %[8]d times, partitioned %[9]d times and paused %[10]d times (%[11]d right after it entered the joint configuration, %[12]d after another node had stored it, %[13]d right after it left it; %[14]d confirmed by another node; %[15]d more not proven in time).",
		j.Entered, j.Committed, j.Orders, j.Done, j.Refused, j.Uncertain, j.Deposed,
		j.Killed, j.Cut, j.Paused, j.AtEntered, j.AtAcknowledged, j.AtLeft, j.Witnessed, j.Late)
}
