package progress

import "coup/checker/internal/checkertest"

// Short names for the fixtures that the tests of all checkers share.
var (
	again      = checkertest.WithFinalWork
	at         = checkertest.At
	both       = checkertest.BothWays
	failed     = checkertest.Failed
	fault      = checkertest.HealedFault
	five       = checkertest.FiveNodes
	leading    = checkertest.Leading
	operation  = checkertest.Operation
	overlapped = checkertest.Overlapped
	read       = checkertest.Read
	refuse     = checkertest.Refuse
	twoKills   = checkertest.TwoKills
	without    = checkertest.Without
	write      = checkertest.Write
)

// enforceTable applies the table of obligations to a run without a last phase.
func enforceTable(a *availability) { a.enforce(a.limits(new(Work), lastPhase{})) }
