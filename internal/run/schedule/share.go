package schedule

// A Share is one worker's part of the faults that an adaptive run must test. It is fixed in advance, because the
// worker's verdict depends on it. All else is divided as the run goes on; see Team. The zero Share is the whole run.
type Share struct {
	Worker  int `json:"worker"` // from 0
	Workers int `json:"workers"`
	// TestsAll leaves the required faults and the essentials undivided. That is for clusters whose lists of faults
	// differ, since a fault might otherwise fall to none of them.
	TestsAll bool `json:"tests_all,omitempty"`
}

// Of returns the worker's part of a list of faults that the run as a whole must test. Each fault goes to some worker,
// and each worker gets at least one, so that none can pass without a fault.
func (s Share) Of(faults []string) (own []string) {
	if s.Workers < 2 || s.TestsAll || len(faults) == 0 {
		return faults
	}
	for i := s.Worker % len(faults); i < len(faults); i += s.Workers {
		own = append(own, faults[i])
	}
	return own
}
