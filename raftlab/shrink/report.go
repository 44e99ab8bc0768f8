package shrink

// Report is what was left of one of several failing runs, as `coup shrink --json` prints it.
type Report struct {
	Shrunk
	Source   string `json:"source"`
	Failed   int    `json:"failed"`   // runs that were found
	Replayed int    `json:"replayed"` // of these, played by hand, failed in the same way
	Instead  string `json:"instead"`  // the check that failed in the run, where by hand only another one does
	// Run is the command that does a run in full which fails in no scenario, for `coup bisect`. Then there are no lines.
	Run string `json:"run,omitempty"`
}
