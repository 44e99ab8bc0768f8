package raftnode

// GrowthLimits implements systems.GrowthLimited. A start has no limit, because it takes longer with more data. For the
// same reason, the store may open up to 256 files.
func (System) GrowthLimits() map[string]float64 {
	return map[string]float64{"memory": 256 << 20, "data": 1 << 30, "files": 300, "threads": 200, "failover": 5}
}

// GrowthLimitsAreOptional implements systems.OptionalGrowthLimits.
func (System) GrowthLimitsAreOptional() {}
