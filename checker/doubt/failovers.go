package doubt

// The doubts about failovers.
var (
	SlowFailover = define("slow-failover", "writes that still fail 3 s after the `failover` time",
		"A kill or a pause left a quorum, but nothing shows that all its members had caught up.")
	UnseenFailover = define("unseen-failover", "lost writes under `failover-loss`",
		"No other server was seen to take over, but the nodes report no roles, or the record ends too early.")
	RivalPrimary = define("rival-primary", "lost writes under `failover-loss`",
		"New connections to an endpoint reached another primary, while a proxy left the open ones at the former.")
	DelayedReplica = define("delayed-replica", "a comparison of SQL replicas that never succeeded",
		"A replica is configured to apply changes later than an audit may wait.")
)
