package raftstate

// Options describe the run whose nodes are checked.
type Options struct {
	Members   []string // the members when no fault is active; empty if unknown
	Troubled  bool     // background faults were always active, so nodes and membership may have changed at any time
	Simulated bool     // the simulator let the nodes converge at the end and compared their states directly
}
