package rundir

import (
	"time"

	"coup/internal/judge/age"
)

// A Window places a run in its soak. It has all that a replay needs to bring a new cluster to the same age, because the
// record of failures keeps the run without the soak.
type Window struct {
	Number int     `json:"number"` // from 1
	Age    age.Age `json:"age"`    // of the cluster when the window began

	// The remaining fields are the settings of the soak that differ from window to window.
	Seed     uint64        `json:"soak_seed"`
	Duration time.Duration `json:"soak_duration_ns"`
	Length   time.Duration `json:"length_ns"` // of a regular window
	Faults   []string      `json:"faults,omitempty"`
	Required []string      `json:"required,omitempty"`
	Always   []string      `json:"always,omitempty"`
}
