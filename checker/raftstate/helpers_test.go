package raftstate

import "coup/checker/internal/checkertest"

// Short names for the fixtures that the tests of all checkers share.
var (
	at           = checkertest.At
	cas          = checkertest.CAS
	leading      = checkertest.Leading
	on           = checkertest.OnKey
	operation    = checkertest.Operation
	read         = checkertest.Read
	readNothing  = checkertest.ReadNothing
	refusedCAS   = checkertest.RefusedCAS
	reportingRun = checkertest.ReportingRun
	write        = checkertest.Write
)
