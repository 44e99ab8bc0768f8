package report_test

import (
	_ "coup/raftlab/tracecheck/runlog" // reads the action logs of the test runs
	_ "coup/systems/raftnode/faults"   // some of those runs had these faults
)
