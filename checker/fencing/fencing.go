// Package fencing tells fencing tokens from opaque handles. Only a lock with tokens must expire, so the workload that
// abandons locks and the checker that waits for them have to agree.
package fencing

import "coup/history"

// increasesPerException is how much more often than not quoted numbers must increase to rule out random handles.
const increasesPerException = 24

// A Detector follows the results of successful acquires. Its zero value is ready for use.
type Detector struct {
	last                  map[string]history.Value // by lock
	number                bool
	increases, exceptions int
}

// Add takes the result of an acquire.
func (d *Detector) Add(lock string, result history.Value) {
	if d.last == nil {
		d.last = map[string]history.Value{}
	}
	if order, _ := history.CompareIntegers(result, d.last[lock]); order > 0 {
		d.increases++
	} else if d.last[lock] != nil {
		d.exceptions++
	}
	_, d.number = result.(history.Int)
	d.last[lock] = result
}

// HasTokens reports whether the results so far are fencing tokens: numbers, or quoted numbers that clearly increase.
func (d *Detector) HasTokens() bool {
	return d.number || d.increases >= increasesPerException*max(1, d.exceptions)
}
