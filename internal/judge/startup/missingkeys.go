package startup

import (
	"fmt"
	"time"

	"coup/history"
	"coup/internal/format"
)

// leastMissingKeys is the number of keys from which it is no coincidence that their reads failed.
const leastMissingKeys = 2

// MissingKeys detects a client that reports an error for a register that has never been written. Its zero value is
// ready for use.
type MissingKeys struct {
	refuted bool                     // a read has reported a missing key correctly
	written map[string]time.Duration // by key: when its first write was acknowledged
	serving map[string]bool          // the nodes that have served a read
	failed  map[string]history.Op    // by node and key: a failed read of a key that had not been written
}

// Add takes a completed operation. The caller must omit the failures that a fault may explain.
func (m *MissingKeys) Add(op *history.Op) {
	if m.written == nil {
		m.written = map[string]time.Duration{}
		m.serving = map[string]bool{}
		m.failed = map[string]history.Op{}
	}
	at, written := m.written[op.Key]
	switch {
	case m.refuted || len(m.written) > maxErrors:
	case op.F == history.Write && op.Outcome == history.OK && !written:
		m.written[op.Key] = op.Return
	case op.F != history.Read:
	case op.Outcome == history.OK:
		m.serving[op.Asked] = true
		m.refuted = op.Out == nil
	case (!written || op.Invoke < at) && !transient.MatchString(op.Error) && len(m.failed) < maxErrors:
		m.failed[op.Asked+" "+op.Key] = *op
	}
}

// Diagnosis describes the mistake and its remedy, or returns "" if the operations do not show it.
func (m *MissingKeys) Diagnosis() string {
	if m.refuted {
		return ""
	}
	keys := map[string]bool{}
	var latest history.Op
	for _, op := range m.failed {
		if !m.serving[op.Asked] {
			continue
		}
		keys[op.Key] = true
		if op.Return >= latest.Return {
			latest = op
		}
	}
	if len(keys) < leastMissingKeys {
		return ""
	}
	return fmt.Sprintf("Reads failed for keys that had not been written yet, with the error %q. If that means a missing "+
		"key, the client must return null for it (None in Python).", format.Shorten(latest.Error, 120))
}
