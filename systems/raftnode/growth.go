package raftnode

// GrowthLimits implements systems.GrowthLimited. A start has no limit, because it takes longer with more data.
func (System) GrowthLimits() map[string]float64 {
	return map[string]float64{"memory": 256 << 20, "data": 1 << 30, "files": 200, "threads": 200, "failover": 5}
}
