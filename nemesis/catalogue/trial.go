package catalogue

import (
	"slices"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/player"
	"coup/nemesis/reconfig"
)

// NeedsTrial reports whether one of the faults may change the members through an adapter that the user has described.
func NeedsTrial(c cluster.Cluster, faults []nemesis.Fault) bool {
	_, learns := reconfig.API(c).(reconfig.RemovalLearner)
	return learns && reconfig.CanTryMembership(c) == nil && slices.ContainsFunc(faults,
		func(f nemesis.Fault) bool { return f.Class == nemesis.ClassMembership || player.RecordsActions(f) })
}
