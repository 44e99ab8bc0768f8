package nemesis

// Descriptions shared by several faults. `coup faults` and docs/faults.md print identical texts only once.
const (
	killProof   = "nothing that ran in the node is left; after healing its first process has another pid"
	pauseProof  = "every process of the node is stopped; after healing they are not"
	clockProof  = "the node's clock against the suite's own; after healing its rate is right, and its offset stays"
	ProbesProof = "test datagrams over all links"

	OrDrawn    = "; drawn if not given"
	netemQueue = "`sch_netem` does this at the sender."
)
