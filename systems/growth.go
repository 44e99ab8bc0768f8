package systems

// GrowthLimited is a [System] that declares how much its use of resources may grow in a soak.
type GrowthLimited interface {
	// GrowthLimits returns how much a trend may add before it is a violation. The keys are "memory" and "data" in bytes,
	// "files", "threads" and "processes", and "failover", "start" and "latency" in seconds. Without a limit, a trend
	// of memory, files, threads or processes makes a soak inconclusive. So does a limit that could not be checked.
	GrowthLimits() map[string]float64
}

// OptionalGrowthLimits is a [GrowthLimited] system whose limits apply only where coup can measure them. It suits a
// built-in system, whose users have not asked for the limits and cannot remove them.
type OptionalGrowthLimits interface {
	GrowthLimitsAreOptional()
}

// VersionKeeper is a [System] that keeps the replaced values of its keys, so that every write adds live data.
type VersionKeeper interface {
	KeepsEveryVersion()
}
