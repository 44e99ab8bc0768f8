package report_test

import (
	_ "coup/raftlab/tracecheck/runlog" // reads the action logs of the runs that are tested here
	_ "coup/systems/raftnode/faults"   // some of them had these faults
)
