package catalogue

import (
	"errors"
	"slices"

	"coup/cluster"
	"coup/nemesis"
)

// toSimulate requires the simulator.
var toSimulate nemesis.Ability = func(c cluster.Cluster) error {
	if !cluster.IsSequential(c) {
		return errors.New("the simulator: use --env sim")
	}
	return nil
}

// ambient lists the simulator's background faults. They are not scheduled, but occur at random throughout a run, at
// rates that the seed determines and that may be zero. A background fault that shares its name with a group is selected
// by that group.
var ambient = []nemesis.Fault{
	{Name: "messages", Groups: []string{"messages"},
		Summary: "continuously drop, duplicate, reorder, delay and hold messages, and fail links in one direction"},
	{Name: "crashes", Summary: "continuously kill processes, mostly around a write, and kill leaders during membership " +
		"changes"},
	{Name: "disk", Groups: []string{"disk"},
		Summary: "continuously inject slow and failed fsyncs, full and lost disks, and bit flips"},
	{Name: "clocks", Summary: "make clocks drift throughout the run, within the bound that leases tolerate"},
	{Name: "pauses", Summary: "pause processes for up to 5 s at a time, throughout the run"},
	{Name: "membership", Groups: []string{"membership"},
		Summary: "continuously change the membership from one or two admin clients, including at a partitioned leader"},
	{Name: "operator", Groups: []string{"operator"},
		Summary: "continuously send admin commands, while clients use sessions, transactions, lists and watches"},
	{Name: "eclipses",
		Summary: "continuously partition leaders from other nodes, but not from clients, while another node campaigns"},
}

// Ambient returns the simulator's background faults.
func Ambient() []nemesis.Fault {
	all := slices.Clone(ambient)
	for i := range all {
		all[i].Ambient, all[i].KeepsQuorum, all[i].Uses = true, true, []nemesis.Ability{toSimulate}
		all[i].Proof = "the simulator counts the occurrences of each fault"
	}
	return all
}
