package raftnode

import (
	"slices"

	"coup/systems"
	"coup/workload"
)

// Workloads returns the workloads for which raftnode has a client, in the order of workload.All.
func Workloads() []workload.Workload {
	return slices.DeleteFunc(workload.All(), func(w workload.Workload) bool {
		return clients[w.Model()] == nil || workload.TraitsOf(w.Name()).SQL
	})
}

// Workloads implements systems.WorkloadLister.
func (System) Workloads() (names []string) {
	for _, w := range Workloads() {
		names = append(names, w.Name())
	}
	return names
}

// CheckWorkload returns an error unless raftnode has a client for the named workload.
func CheckWorkload(name string) error {
	if _, err := workload.Find(name); err != nil {
		return &systems.OptionError{Option: "workload", Problem: err.Error()}
	}
	return systems.CheckWorkload(Name, systems.Settings{Workload: name}, System{}.Workloads()...)
}
