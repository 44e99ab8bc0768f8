package cluster

// Loser is the former name of [LossReporter].
//
// Deprecated: Use [LossReporter].
type Loser = LossReporter

// Slower is the former name of [DiskThrottler].
//
// Deprecated: Use [DiskThrottler].
type Slower = DiskThrottler

// Feeder is the former name of [ReadOnlyStarter].
//
// Deprecated: Use [ReadOnlyStarter].
type Feeder = ReadOnlyStarter

// Watcher is the former name of [ExitReporter].
//
// Deprecated: Use [ExitReporter].
type Watcher = ExitReporter

// Holder is the former name of [FailpointSetter].
//
// Deprecated: Use [FailpointSetter].
type Holder = FailpointSetter

// Found is the former name of [Bootstrap].
//
// Deprecated: Use [Bootstrap].
const Found = Bootstrap

// Beside is the former name of [Auxiliary].
//
// Deprecated: Use [Auxiliary].
const Beside = Auxiliary
