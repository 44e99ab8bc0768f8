package checker

// NameCrashPoints is the checker that reports the coverage of crash points, and failures of the first start and of
// crash images.
const NameCrashPoints = "crash points"
