package systems

import (
	"context"

	"coup/checker/record"
	"coup/cluster"
)

// Choosy is the former name of [WorkloadLister].
//
// Deprecated: Use [WorkloadLister].
type Choosy = WorkloadLister

// Breaking is the former name of [FaultProvider].
//
// Deprecated: Use [FaultProvider].
type Breaking = FaultProvider

// Plain is the former name of [RejectRaftnodeOptions].
//
// Deprecated: Use [RejectRaftnodeOptions].
func Plain(name string, s Settings) error { return RejectRaftnodeOptions(name, s) }

// Knows is the former name of [CheckWorkload].
//
// Deprecated: Use [CheckWorkload].
func Knows(name string, s Settings, known ...string) error { return CheckWorkload(name, s, known...) }

// Tell is the former name of [ReportProgress].
//
// Deprecated: Use [ReportProgress].
func Tell(ctx context.Context, text string) { ReportProgress(ctx, text) }

// Given is the former name of [ResolveProgram].
//
// Deprecated: Use [ResolveProgram].
func Given(program string) (string, error) { return ResolveProgram(program) }

// Answers is the former name of [ObservePort].
//
// Deprecated: Use [ObservePort].
func Answers(ctx context.Context, node cluster.Node) record.Observation {
	return ObservePort(ctx, node)
}

// NameOf is the former name of [CacheName].
//
// Deprecated: Use [CacheName].
func NameOf(made string, texts ...string) string { return CacheName(made, texts...) }

// Once is the former name of [Cached].
//
// Deprecated: Use [Cached].
func Once(name string, make func(dir string) (made string, err error)) (path string, err error) {
	return Cached(name, make)
}
