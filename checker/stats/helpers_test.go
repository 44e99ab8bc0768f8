package stats

import "coup/checker/internal/checkertest"

// Short names for the fixtures that the tests of all checkers share.
var (
	at         = checkertest.At
	failed     = checkertest.Failed
	maybeWrite = checkertest.MaybeWrite
	read       = checkertest.Read
	write      = checkertest.Write
)
