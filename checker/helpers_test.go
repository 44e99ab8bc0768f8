package checker

import "coup/checker/internal/checkertest"

// Short names for the fixtures that the tests of all checkers share.
var (
	again        = checkertest.WithFinalWork
	at           = checkertest.At
	both         = checkertest.BothWays
	cas          = checkertest.CAS
	failed       = checkertest.Failed
	fault        = checkertest.HealedFault
	five         = checkertest.FiveNodes
	lastWritten  = checkertest.LastWritten
	leading      = checkertest.Leading
	maybeWrite   = checkertest.MaybeWrite
	on           = checkertest.OnKey
	operation    = checkertest.Operation
	overlapped   = checkertest.Overlapped
	read         = checkertest.Read
	readNothing  = checkertest.ReadNothing
	refuse       = checkertest.Refuse
	refusedCAS   = checkertest.RefusedCAS
	slowed       = checkertest.Slowed
	passingRun   = checkertest.PassingRun
	steady       = checkertest.Steady
	reportingRun = checkertest.ReportingRun
	twoKills     = checkertest.TwoKills
	without      = checkertest.Without
	write        = checkertest.Write
)
