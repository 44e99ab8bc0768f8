package nemesis

// Evidence is a kind of observation that a run records to show that a fault took effect. Package proof checks that the
// required kinds are present.
type Evidence string

// The kinds of evidence.
const (
	OfLinks      Evidence = "links"      // probes or measurements of links
	OfDeath      Evidence = "death"      // dead processes
	OfFreezing   Evidence = "freezing"   // paused processes
	OfFailpoints Evidence = "failpoints" // failpoint reports from nodes
	OfClocks     Evidence = "clocks"     // the skew applied to clocks
	OfMembers    Evidence = "members"    // membership configurations
	OfOrders     Evidence = "orders"     // admin commands that were executed
	OfDamage     Evidence = "damage"     // changed files
	OfBinaries   Evidence = "binaries"   // the binaries that nodes run
	OfCommand    Evidence = "command"    // the output of a custom fault's proof command
	// OfConnections is what the ends of caught connections have sent and acknowledged.
	OfConnections Evidence = "connections"
	OfMaintenance Evidence = "maintenance" // a call of a maintenance operation that succeeded

	OfPods         Evidence = "pods"          // the states of pods
	OfControlPlane Evidence = "control-plane" // probes of the paths between a pod and the control plane
)

// defaultEvidence is the default evidence for each class.
var defaultEvidence = map[string][]Evidence{
	ClassNetwork:    {OfLinks},
	ClassProcess:    {OfDeath},
	ClassDisk:       {OfDeath},
	ClassClock:      {OfFailpoints, OfClocks},
	ClassMessages:   {OfFailpoints},
	ClassOperator:   {OfOrders},
	ClassMembership: {OfMembers},
}

// Wants returns the kinds of evidence that a run must record for the fault. Nil means that any kind is enough.
func (f Fault) Wants() []Evidence {
	if f.Evidence != nil {
		return f.Evidence
	}
	return defaultEvidence[f.Class]
}

// A TargetProof states what the evidence must show about each target of a fault.
type TargetProof int

// The requirements for targets.
const (
	EveryTarget     TargetProof = iota // each has lost a link, or has gained or lost its vote
	SomeTargets                        // a target may keep its links and its vote
	ReadOnlyTargets                    // each is a read-only member
)
