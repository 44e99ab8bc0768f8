package nemesis

// A Scenario is the circumstances in which a maintenance operation runs.
type Scenario string

// The scenarios.
const (
	UnderLoad      Scenario = "load"
	WithKill       Scenario = "kill"
	WithIdleKill   Scenario = "idle-kill"
	WithKillAll    Scenario = "kill-all"
	WithPause      Scenario = "pause"
	WithStall      Scenario = "stall"
	WithCrashPoint Scenario = "crash-point"
	DuringCatchUp  Scenario = "catch-up"
	DuringRejoin   Scenario = "rejoin"
	DuringElection Scenario = "election"
	DuringReconfig Scenario = "reconfig"
)

// Of returns the name of the fault that performs an operation in the scenario.
func (s Scenario) Of(operation string) string { return operation + "+" + string(s) }
