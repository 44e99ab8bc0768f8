package shrink

// A Report is the result of minimizing one of several failing runs, as printed by "coup shrink --json".
type Report struct {
	Shrunk
	Source   string `json:"source"`
	Failed   int    `json:"failed"`   // number of failing runs found
	Replayed int    `json:"replayed"` // how many of them failed the same check on replay
	Instead  string `json:"instead"`  // the run's failed check, if the replay fails a different one
	// Run is set if no scenario reproduces the failure. It is the command that repeats the full run, for use with "coup
	// bisect". Lines is then empty.
	Run string `json:"run,omitempty"`
}
