package systems

// GrowthLimited is a [System] that declares how much its use of resources may grow in a soak.
type GrowthLimited interface {
	// GrowthLimits returns how much a trend may add before it is a violation. The keys are "memory" and "data" in bytes,
	// "files" and "threads", and "failover", "start" and "latency" in seconds. A missing key means no limit.
	GrowthLimits() map[string]float64
}
