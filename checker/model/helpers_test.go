package model

import "coup/checker/internal/checkertest"

type reference = checkertest.Reference

// Short names for the fixtures that the tests of all checkers share.
var (
	at        = checkertest.At
	histories = checkertest.Histories
	maybeCAS  = checkertest.MaybeCAS
	operation = checkertest.Operation
	read      = checkertest.Read
	write     = checkertest.Write
)
