package failure

import (
	"coup/checker"
	"coup/checker/record"
)

// Anomalies that several checkers find.
const (
	staleValue     = "stale value"
	lostWrite      = "lost write"
	divergentReads = "divergent reads"
	reordered      = "reordered writes"
	changedData    = "stored data changed"
	failedOp       = "failed write took effect"
	unwritten      = "value that nobody wrote"
	duplicate      = "write took effect twice"
)

// A kind says how the anomalies of one kind are named and grouped.
type kind struct {
	role      role
	signature string // users store it, so it never changes; empty if it depends on the anomaly's other fields
	headline  string // for a crash, what the node did
}

// kinds omits the kinds that their rule or message identifies.
var kinds = map[record.AnomalyKind]kind{
	record.AnomalyExit:          {crash, "", "crashed"},
	record.AnomalyCannotRestart: {crash, "", "cannot restart"},
	record.AnomalyLoggedCrash:   {crash, "", "crashed"},
	record.AnomalyCorruptState:  {crash, "", "found its state corrupt"},
	record.AnomalyEarlyExit:     {crash, "leader exited too early", "A leader exited before its leadership limit"},

	record.AnomalyNoCluster: {outage, "cluster does not form", "The cluster did not form"},
	record.AnomalyNoProgress: {outage, "no progress without faults",
		"Too few operations succeeded without any fault"},
	record.AnomalyOutage:           {outage, "outage", "The cluster stopped serving"},
	record.AnomalyNodeOutage:       {partial, "node does not recover", "A node stopped serving"},
	record.AnomalyNotSettled:       {partial, "node does not recover", "The connected nodes did not converge"},
	record.AnomalyUnfinishedChange: {partial, "membership change never finishes", "A membership change never finished"},
	record.AnomalyMembersDiffer:    {partial, "member lists differ", "Voters kept listing different members"},
	record.AnomalyOperationOutage:  {partial, "some operations never succeed", "Some operations never succeeded"},
	record.AnomalyNodeRefuses:      {partial, "node refuses some operations", "A node stopped serving some operations"},
	record.AnomalyUnreliable:       {partial, "many requests fail", "A large share of requests keeps failing"},
	record.AnomalyMaintenance:      {primary, "", "A maintenance operation stopped working"},
	record.AnomalySlowStep:         {primary, "step caused an outage", "A step of the recipe caused too long an outage"},
	record.AnomalyLateNotification: {primary, "late notification", "Clients were notified of changes too late"},
	record.AnomalyUnexpiredLease:   {primary, "lease does not expire", "A session or lease did not expire"},

	record.AnomalyMissedWrite:     {primary, staleValue, "A client saw a stale value"},
	record.AnomalyReadWentBack:    {primary, staleValue, "A client saw a stale value"},
	record.AnomalyLostWrite:       {primary, lostWrite, "An acknowledged write was lost"},
	record.AnomalyDivergentReads:  {primary, divergentReads, "Two reads contradict each other"},
	record.AnomalyReorderedWrites: {primary, reordered, "Writes took effect in the wrong order"},
	record.AnomalyChangedData:     {primary, changedData, "Data changed although no client wrote it"},
	record.AnomalyFailedWrite:     {primary, failedOp, "A write that was reported as failed took effect"},
	record.AnomalyUnwrittenValue:  {primary, unwritten, "A client saw a value that nobody had written"},
	record.AnomalyDuplicateWrite:  {primary, duplicate, "A write took effect twice"},
	record.AnomalyNotLinearizable: {secondary, "not linearizable", "The history is not linearizable"},
	record.AnomalyImpossible:      {primary, "", "A client got an impossible response"},
	record.AnomalyLeaseRead:       {primary, "impossible lease read", "Not even staleness explains a read from a lease"},
	record.AnomalyRevisions: {secondary, "revisions contradict each other",
		"The revisions that the nodes reported contradict each other"},
	record.AnomalyCounterTooHigh: {primary, "counter too high", "A counter was higher than its changes allow"},
	record.AnomalyWrongTotal:     {primary, "wrong total", "The balances did not add up to the total"},
	record.AnomalyWrongBalance:   {primary, "wrong balance", "The transfers do not explain a balance"},
	record.AnomalyDuplicateID:    {primary, "duplicate ID", "Two clients received the same ID"},
	record.AnomalyWatchMissed:    {primary, "watch missed a change", "A watcher missed a change"},
	record.AnomalyWatchOrder:     {primary, "watch out of order", "A watcher received a change twice or out of order"},
	record.AnomalyWatchInvented: {primary, "watch invented a change",
		"A watcher received a change that cannot have happened"},
	record.AnomalyWatchDeletion: {primary, "watch invented a deletion",
		"A watcher received a deletion that nobody made"},
	record.AnomalyLockHeldTwice:  {primary, "lock held twice", "Two clients held a lock at once"},
	record.AnomalyMutexHeldTwice: {primary, "lock held twice", "Two clients held a lock at once"},
	record.AnomalyLockNotHeld: {primary, "lock released by another client",
		"A client released a lock that it did not hold"},
	record.AnomalyLockNotFree:    {primary, "free lock reported as held", "A free lock was reported as held"},
	record.AnomalyTokenOrder:     {primary, "fencing token did not increase", "A lock's fencing token did not increase"},
	record.AnomalyTokenReset:     {primary, "fencing token did not increase", "A lock's fencing token did not increase"},
	record.AnomalyTokenMissing:   {primary, "fencing token missing", "A lock was acquired without a fencing token"},
	record.AnomalySessionKeyGone: {primary, "key of a live session gone", "A key was gone while its session was alive"},
	record.AnomalySessionKeyKept: {primary, "key outlived its session", "A key outlived its session"},
	record.AnomalyQueueOrder:     {primary, "queue out of order", "A queue delivered elements out of order"},
	record.AnomalyQueueSkipped:   {primary, "queue skipped an element", "A queue skipped an element"},

	record.AnomalyTooStale:         {primary, "read staler than its bound", "A read was staler than the declared bound"},
	record.AnomalyNonMonotonicRead: {primary, "non-monotonic read", "A session read an older state after a newer one"},
	record.AnomalyOwnWriteMissed:   {primary, "own write missed", "A session did not read its own write"},
	record.AnomalyNotConverged:     {primary, "replicas do not converge", "The final reads of replicas differ"},
	record.AnomalyLossNotSuffix:    {primary, "lost writes are no suffix", "A write was lost, but a later one survived"},
	record.AnomalyLossTooLong:      {primary, "loss beyond its bound", "More writes were lost than the bound allows"},

	record.AnomalyFalseCompacted: {primary, "revision wrongly reported as compacted",
		"A revision was reported as compacted, although it cannot have been"},
	record.AnomalyFalseFuture: {primary, "revision wrongly reported as future",
		"An acknowledged revision was reported as being in the future"},
	record.AnomalyWrongVersion: {primary, "wrong value at a revision",
		"A read at a revision returned the wrong version"},
	record.AnomalyWatchEarly: {primary, "watch event before its start",
		"A watcher received a change from before its start"},
	record.AnomalyWatchGap: {primary, "watch skipped compacted changes",
		"A watch skipped compacted changes instead of being canceled"},
	record.AnomalyFloorDeletion: {primary, "watch missed a deletion at the floor",
		"A watcher missed the deletion at which the store was compacted"},
	record.AnomalyProgressEarly: {primary, "watch progress before its start",
		"A watcher was told of progress from before its start"},
	record.AnomalyProgressAhead: {primary, "watch progress ahead of events",
		"A progress message overtook the changes that it covers"},
	record.AnomalyRetainedLost: {primary, "retained entry lost",
		"An entry is gone that no trim or purge removed"},
	record.AnomalyRemovedReturned: {primary, "removed entry returned",
		"A client read an entry that had been removed"},

	record.AnomalyMembership:     {primary, "membership is not linearizable", "The membership is not linearizable"},
	record.AnomalyTwoLeaders:     {primary, "two leaders in one term", "A term had two leaders"},
	record.AnomalyTermWentBack:   {primary, "term went back", "A node went back to an earlier term"},
	record.AnomalyVoteChanged:    {primary, "vote changed", "A node changed its vote within a term"},
	record.AnomalyDivergentState: {secondary, "replicas diverge", "Replicas differ after applying the same entries"},

	record.AnomalyMore:         {summary, "", "There were more anomalies"},
	record.AnomalyLostElements: {summary, lostWrite, "Acknowledged elements were lost"},
}

// IsCrash reports whether a failure is that of a node's process: an exit, or a message in its log.
func IsCrash(f checker.Failure) bool {
	k, listed := kinds[KindOf(f)]
	return listed && k.role == crash
}

// IsHarmless reports whether a kind of anomaly is a mistake in one response, which says nothing about the stored data.
// It explains no other symptom, and the cluster remains fit for testing.
func IsHarmless(kind record.AnomalyKind) bool {
	switch kind {
	case record.AnomalyWatchEarly, record.AnomalyWatchGap, record.AnomalyFloorDeletion, record.AnomalyProgressEarly,
		record.AnomalyProgressAhead:
		return true
	}
	return false
}
