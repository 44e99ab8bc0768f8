package workload

// RegisterOptions is the former name of [Options].
//
// Deprecated: Use [Options].
type RegisterOptions = Options
