package checker

import "coup/checker/record"

// NameCrashPoints is the checker that reports the coverage of crash points, and failures of the first start and of
// crash images.
const NameCrashPoints = "crash points"

// CrashImages counts the crash images of a run; see [record.Scope].
type CrashImages = record.CrashImages
