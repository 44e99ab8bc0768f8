package cluster

import "time"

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

// ItsParent is the former name of [RestartedByParent].
//
// Deprecated: Use [RestartedByParent].
const ItsParent = RestartedByParent

// EndsHere is the former name of [SimulatedFsync].
//
// Deprecated: Use [SimulatedFsync].
const EndsHere = SimulatedFsync

// LastWords is the former name of [SummarizeOutput].
//
// Deprecated: Use [SummarizeOutput].
func LastWords(streams ...string) string { return SummarizeOutput(streams...) }

// Tried is the former name of [NewCapability].
//
// Deprecated: Use [NewCapability].
func Tried(name string, optional bool, detail, remedy string, err error) Capability {
	return NewCapability(name, optional, detail, remedy, err)
}

// Lacking is the former name of [RequireCapabilities].
//
// Deprecated: Use [RequireCapabilities].
func Lacking(all []Capability) error { return RequireCapabilities(all) }

// KeepsUnsynced is the former name of [PowerLossPossible].
//
// Deprecated: Use [PowerLossPossible].
func KeepsUnsynced(c Cluster) error { return PowerLossPossible(c) }

// Order is the former name of [Stop.SignalToSend].
//
// Deprecated: Use [Stop.SignalToSend].
func (s Stop) Order() (name string, number int) { return s.SignalToSend() }

// Bound is the former name of [Stop.GracePeriod].
//
// Deprecated: Use [Stop.GracePeriod].
func (s Stop) Bound() time.Duration { return s.GracePeriod() }

// AsTold is the former name of [Stop.IsCleanExit].
//
// Deprecated: Use [Stop.IsCleanExit].
func (s Stop) AsTold(code int) bool { return s.IsCleanExit(code) }
