package startup

import (
	"fmt"
	"maps"
	"slices"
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
	serving map[string]bool          // the nodes that have served a read of a written register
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
	case m.refuted:
	case op.F == history.Write && op.Outcome == history.OK && !written:
		m.written[op.Key] = op.Return
	case op.F == history.Delete && op.Outcome == history.OK:
		delete(m.written, op.Key)
	case op.F != history.Read:
	case op.Outcome == history.OK:
		m.serving[op.Asked] = m.serving[op.Asked] || written
		m.refuted = op.Out == nil
	case (!written || op.Invoke < at) && !transient.MatchString(op.Error) && len(m.failed) < maxErrors:
		m.failed[op.Asked+" "+op.Key] = *op
	}
}

// Explains reports whether op is a read that failed because of the mistake. Repeating it is then pointless.
func (m *MissingKeys) Explains(op *history.Op) bool {
	if _, written := m.written[op.Key]; written || op.F != history.Read || op.Outcome == history.OK {
		return false
	}
	usual := m.usualError()
	return usual != "" && withoutNumbers(op.Error) == withoutNumbers(usual)
}

// Diagnosis describes the mistake and its remedy, or returns "" if the operations do not show it.
func (m *MissingKeys) Diagnosis() string {
	usual := m.usualError()
	if usual == "" {
		return ""
	}
	return fmt.Sprintf("Reads failed for keys that had not been written yet, with the error %q. If that means a missing "+
		"key, the client must return null for it (None in Python).", format.Shorten(usual, 120))
}

// usualError returns the most frequent error for a missing key, or "" if the operations do not show the mistake.
func (m *MissingKeys) usualError() string {
	if m.refuted {
		return ""
	}
	keys := map[string]bool{}
	var errors Tally
	for _, name := range slices.Sorted(maps.Keys(m.failed)) {
		if op := m.failed[name]; m.serving[op.Asked] {
			keys[op.Key] = true
			errors.Add(op.Error, op.Return)
		}
	}
	if len(keys) < leastMissingKeys {
		return ""
	}
	return errors.MostFrequent().Text
}
