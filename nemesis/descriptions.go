package nemesis

// Descriptions shared by several faults. `coup faults` and docs/faults.md print identical texts only once.
const (
	KillProof   = "none of the node's processes remain; after healing, its first process has a new PID"
	PauseProof  = "all of the node's processes are stopped; after healing, none is stopped"
	ClockProof  = "the node's clock, compared with coup's; after healing, its rate is correct and its offset remains"
	ProbesProof = "test datagrams on all links"

	OrDrawn    = "; random by default"
	NetemQueue = "`sch_netem` applies the fault at the sender."
)
