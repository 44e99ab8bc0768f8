package record

import (
	"time"

	"coup/history"
)

// Stored records data that a run left in the store and that no client writes anymore: one key, or the keys that one
// transaction read. Its times are relative to the start of the series of runs.
type Stored struct {
	Read history.Event `json:"read"`           // the latest successful read
	Here bool          `json:"here,omitempty"` // each node served the read from its own replica
	Run  int           `json:"run"`            // the run that wrote the data, from 1
	// Makers are the acknowledged writes that produced the value that was read. For a sum, it is only the latest.
	Makers []history.Event `json:"makers,omitempty"`
	// Open are the writes of unknown outcome. Each may take effect once, at any later time.
	Open []history.Event `json:"open,omitempty"`
	// Faults counts, by type, the faults injected since the read. It excludes those of the run that reads the data
	// again.
	Faults map[string]int `json:"faults,omitempty"`
}

// A Look is a later read of Stored data.
type Look struct {
	Stored
	Again history.Event `json:"again"`    // its time is relative to the start of its own run
	Clock time.Duration `json:"clock_ns"` // when that run started, relative to the start of the series
}
