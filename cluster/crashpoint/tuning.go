package crashpoint

// These constants steer the search. They affect how soon it finds a bug, and never the verdict of a run.

// The value of hitting a class; see Coverage.value. A call that was never hit and is very rare has the value 1.
const (
	// renameValue is for a rename. Programs commit a change of several files with one, so that is where a missing sync
	// does the most harm. Its second variant is worth half as much, which is still more than any other call.
	renameValue = 4
	// renameVariants is how many of a rename's variants have that value. The first finds a directory that is not synced,
	// and the second a file.
	renameVariants = 2
	// logValue is for a log line. It ranks below every call, because many lines are about timeouts.
	logValue = 0.5
	// commonFactor applies each time that a class is twice as common, at most maxDoublings times. Random kills often
	// land on common calls anyway. Together they never halve a value, so they only order the classes of one kind.
	commonFactor, maxDoublings = 0.95, 12
	// newFactor is for a class that earlier builds did not have. It puts even a new log line before an old rename,
	// because new code has the most bugs.
	newFactor = 16
	// repeatValue is the most that a class is worth once it has been hit. It ranks below every untried class.
	repeatValue = 0.25
)

// The chance that an attempt reaches a class; see Coverage.chance.
const (
	// reliableRate is the number of occurrences per use of a trigger from which a class is expected to occur. It is less
	// than 1 because a hit ends an attempt early, and so hides the later classes.
	reliableRate = 0.25
	// sureRate is the rate above which a quicker trigger is better than one that reaches a named point more often.
	sureRate = 0.8
	// missFactor applies for each attempt that awaited the class in vain, or such classes would take all the time.
	missFactor = 0.4
)

// Aimed attempts; see Coverage.Choose.
const (
	// maxExpected is how many of the best classes are armed together, in case the very best one does not occur.
	maxExpected = 4
	// nearlyBest is the share of the best score that they need. It admits a class that is twice as common.
	nearlyBest = 0.93
	// exploreOneIn is how rarely a trigger is chosen at random, because a program reaches new points as its data grows.
	exploreOneIn = 8
)

// Sweeps; see sweep.go.
const (
	// sweepAfter is the number of attempts that precede the first sweep. A run of one minute makes fewer.
	sweepAfter = 24
	// aimOneIn is how often an attempt is still aimed while sweeps are worthwhile. Only those repeat a class in new ways.
	aimOneIn = 4
	// familiarAfter is how often a trigger must be used before the classes that it has reached are all that it reaches.
	familiarAfter = 4
	// leastYield is the number of untried classes that a trigger must be expected to reach for a sweep to be worthwhile,
	// and maxYield the number beyond which more do not matter, because a sweep ends at the first.
	leastYield, maxYield = 0.1, 4
)
