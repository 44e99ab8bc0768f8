package runner

import (
	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/player"
)

// scriptsOn prepares the faults that play scripts. own are the system's faults. Under the adaptive schedule, random
// scripts do only what the run's other faults do, if it has any.
func (o Options) scriptsOn(c cluster.Cluster, faults, own []nemesis.Fault) []nemesis.Fault {
	return player.ScriptsOn(c, faults, own, o.Adaptive && len(faults) > 1, o.Seed)
}
