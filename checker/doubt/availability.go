package doubt

// The doubts about outages and missed deadlines.
var (
	Stalled = define("stalled", "an outage, a missed deadline or a harness error",
		"coup got no CPU time for a fifth of that period.")
	OftenStalled = define("often-stalled", "a delay beyond its limit",
		"It is within the limit without the stalls, but those took a fifth of it, or of the run.")
	Starved = define("starved", "an outage, a missed deadline or a late notification",
		"Nodes waited for a CPU for two thirds of that period, or for a tenth and the rest is within the limit.")
	Interrupted = define("interrupted", "an outage at the end of a run",
		"The run was interrupted before the outage had reached its limit.")
	IncompleteRecord = define("incomplete-record", "an outage, a late watch or lease, or a missed deadline",
		"The run was killed or has lost data, so its record may lack the cause.")
	WatchOnly = define("watch-only", "an outage or a missed deadline",
		"coup only watched endpoints, and no `failover` time is declared.")
	PlannedExits = define("planned-exits", "a missed deadline",
		"Exits at `--max-leadership` left no quorum for most of the wait.")
	SlowWarmUp = define("slow-warm-up", "too few successes before the first fault",
		"Most operations succeeded, so the system may only be slower than `--rate`.")
	RateLimit = define("rate-limit", "a lasting share of failures",
		"The health probe did not test it at a low rate, or its last error names a rate limit or is in "+
			"`expected_errors`. A limit may be below the rate of the probe.")
	ValueSize = define("value-size", "failed writes",
		"No write of a large value ever succeeded, so the system may limit their size.")
	NeverWorked = define("never-worked", "an outage of one operation type",
		"It never succeeded, and its error without any fault points to the setup.")
	NeverServed = define("never-served", "a node that refuses one operation type",
		"It never served that type, so it may not be meant to.")
	SecondPrimary = define("second-primary", "a node that stopped serving",
		"It served beside another node only around a fault.")
	FewAttempts = define("few-attempts", "no success of a node or an operation type after the last fault",
		"Too few operations were attempted, or for too short a time.")
	RolledBack = define("rolled-back", "an outage of half the limit or more",
		"coup undid an upgrade before the outage had reached its limit.")
	SilentNode = define("silent-node", "a node that responds to nothing for longer than an outage may last",
		"It recovered, and clients did not need it meanwhile.")
	StuckObject = define("stuck-object", "a lock, a log or a watched key that keeps refusing one operation",
		"It was not tried for as long as an outage may last.")
	OrphanedLock = define("orphaned-lock", "an outage of a lock without fencing tokens",
		"A client may have left it locked, and it need not expire.")
)
