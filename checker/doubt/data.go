package doubt

// The doubts about the data that a system returned.
var (
	Undecided = define("undecided", "responses for a key that the checker could not accept",
		"They are malformed or ambiguous, or the search reached its limit.")
	StartingStatus = define("starting-status", "an impossible response to a status request",
		"The node may have been starting or joining.")
	Unsettled = define("unsettled", "a final index below a committed one",
		"The node reported it before the healed cluster had acknowledged a write.")
	UncomparedReplicas = define("uncompared-replicas", "the final comparison of hashes",
		"The nodes reported no common index.")
	StillConverging = define("still-converging", "final reads that differ",
		"A failover or power loss was still going on.")
	UnseenSyncs = define("unseen-syncs", "any failure after a power loss",
		"The program may have called `sync` or `syncfs`, which coup could not follow on its machine.")
)
