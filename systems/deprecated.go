package systems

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
