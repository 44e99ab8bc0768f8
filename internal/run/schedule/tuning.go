package schedule

import "time"

// This file holds the tuning constants of all schedules. Those of single strategies are in their rows in strategies.go.

// Constants of all schedules.
const (
	// pollInterval is how often a schedule checks a condition that no event announces. It is also how often the run asks
	// the nodes for their status, so checking more often would show nothing new.
	pollInterval = 100 * time.Millisecond
)

// Constants of fixed schedules.
const (
	// maxLateFaultTime is how much longer the workload runs for a fault that was confirmed late. On a busy machine, no
	// operation might otherwise start while it is active.
	maxLateFaultTime = time.Minute
	// maxExtension is how much longer a fault stays active while too few operations have overlapped it, as a multiple of
	// its planned duration. After that a fresh attempt is more likely to help.
	maxExtension = 2
	// blockedRetry is the delay before another attempt at a fault that overlapping faults have blocked.
	blockedRetry = 250 * time.Millisecond
	// maxBlockedTime is how long such a fault waits before it is skipped. It outlasts the slowest membership change.
	maxBlockedTime = 40 * time.Second
	// minLanePause separates two faults of an overlapping lane even if the first ended late, so that other lanes get the
	// resources that it held.
	minLanePause = 500 * time.Millisecond
)

// Constants of the adaptive schedule and its replay.
const (
	// defaultShare and defaultLength apply to a strategy that states neither. They give it about as much time as the most
	// productive built-in ones, and an episode within the first seconds.
	defaultShare  = 20
	defaultLength = 2 * time.Second
	// startJitter is the fraction by which a strategy's first episode may come early, so that seeds differ in the order
	// of strategies with similar shares.
	startJitter = 0.3
	// shuffleRange is about how far a 30-second run advances turn.spent, so that any strategy can come first.
	shuffleRange = 0.3
	// longEpisode is the length above which an episode gets a last call. It would otherwise always be last in the opening.
	longEpisode = 5 * time.Second
	// lastCallFrom is how many times as long as an episode a run must be for that episode to get a last call. In a
	// shorter run, it would prolong the run noticeably.
	lastCallFrom = 6
	// slowestEpisode is how many times its usual length a long episode can take while leaders keep exiting.
	slowestEpisode = 4

	// initialFailover is assumed until one has been measured. minFailover bounds the measurement, because a write that
	// was already committed can complete right after a fault.
	initialFailover = time.Second
	minFailover     = 500 * time.Millisecond
	// noLeaderRetry is how often a fault that found no leader is tried again. It is short, so that a follow-up hits a new
	// leader before it has settled.
	noLeaderRetry = 50 * time.Millisecond
	// followUpGap is the longest time without a successful operation after which a follow-up may still start. It keeps a
	// chain of faults from looking like one long outage.
	followUpGap = 5 * time.Second
	// diskPatience bounds the wait for an optional disk fault to take effect. It never does if nodes do not sync.
	diskPatience = 6 * time.Second
	// shortestPartition is how long a required network fault lasts at least. Clients of the majority can test it within
	// milliseconds, before any timeout of the other nodes has expired.
	shortestPartition = 1500 * time.Millisecond
	// scriptOvertime is how long a random script may outlast the run's duration, so that it reaches its tests.
	scriptOvertime = 4 * time.Second
	// dismissalGrace is how long it may outlast the dismissal of its cluster.
	dismissalGrace = 3 * time.Second
	// maxMisses is how often in a row an optional fault may have no effect before the run stops spending time on it.
	maxMisses = 2
	// maxEssentialTries is how many episodes an essential gets before it is left to its strategy.
	maxEssentialTries = 3
	// holdFailovers bounds the wait for writes during a fault that may leave no quorum, in failovers.
	holdFailovers = 3

	// minOK operations, and minWrites among them, must succeed between two episodes. A single success could have been
	// in flight before the fault.
	minOK     = 10
	minWrites = 3
	// servingPatience, plus a failover, bounds the wait for one node to serve again, since a system may choose where it
	// serves.
	servingPatience = 2 * time.Second
	// probeLead is how long before the end of Run.SettleTimeout the probe begins to time a node that lags.
	probeLead = 10 * time.Second
	// minSuccessShare is the share of all operations that should take effect under background faults. Fewer leave the
	// checkers too little to compare.
	minSuccessShare = 0.6

	// focusFailovers limits a focus, in failovers. A cluster that is slow to recover then gets the usual load, so the
	// availability checker does not blame it for operations that went only to a partitioned node.
	focusFailovers = 4
	// focusAfterHealing is how long a focus outlasts its fault. The former leader then rejoins, and is read, before new
	// entries have buried the conflict between its log and its successor's.
	focusAfterHealing = 400 * time.Millisecond

	// enoughTries is how often a fault must be injected before another try is unlikely to show something new. A race that
	// one try in five hits is missed by that many tries with a probability of about one in ten.
	enoughTries = 10
)
