package nemesis

import (
	"errors"
	"slices"

	"coup/cluster"
)

// toSimulate requires the simulator.
var toSimulate Ability = func(c cluster.Cluster) error {
	if !cluster.IsSequential(c) {
		return errors.New("the simulator: use --env sim")
	}
	return nil
}

// ambient lists the simulator's background faults. They are not scheduled, but occur at random throughout a run, at
// rates that the seed determines and that may be zero. A background fault that shares its name with a group is selected
// by that group.
var ambient = []Fault{
	{Name: "messages", Groups: []string{"messages"},
		Summary: "lose, duplicate, reorder, delay and hold back messages all along; links fail in one direction"},
	{Name: "crashes", Summary: "kill processes all along, mostly around a write, and leaders during a change of members"},
	{Name: "disk", Groups: []string{"disk"},
		Summary: "have fsyncs take long or fail all along, disks fill up or get lost, and bits flip"},
	{Name: "clocks", Summary: "have clocks run at a wrong rate all along, within what leases allow for"},
	{Name: "pauses", Summary: "have processes stand still for up to 5 s, all along"},
	{Name: "membership", Groups: []string{"membership"},
		Summary: "have one or two administrators change the members all along, also at a leader that is cut off"},
	{Name: "operator", Groups: []string{"operator"},
		Summary: "give nodes orders all along, and have clients use sessions, transactions, lists and watches"},
	{Name: "eclipses",
		Summary: "cut leaders off from nodes, and not from clients, all along, while another node wants to lead"},
}

// Ambient returns the simulator's background faults.
func Ambient() []Fault {
	all := slices.Clone(ambient)
	for i := range all {
		all[i].Ambient, all[i].KeepsQuorum, all[i].Uses = true, true, []Ability{toSimulate}
		all[i].Proof = "the simulator counts how often each has happened"
	}
	return all
}

// Names returns the names of the faults.
func Names(faults []Fault) (names []string) {
	for _, f := range faults {
		names = append(names, f.Name)
	}
	return names
}
