package script

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"coup/internal/plaintext"
)

// The limits of clock faults. A smaller skew would take too long to verify.
const (
	minDrift = 0.02 // minimum difference between the rate and 1
	MaxRate  = 100
	minJump  = 200 * time.Millisecond
	maxJump  = time.Minute
)

// These describe the valid rates and jumps of a clock.
var (
	Rates = fmt.Sprintf("a rate from %g to %d that differs from 1 by at least %g", 1.0/MaxRate, MaxRate, minDrift)
	Jumps = fmt.Sprintf("a duration from %v to %v, or a negative one to jump backward", minJump, maxJump)
)

// ParseRate parses one of the [Rates].
func ParseRate(word string) (float64, error) {
	rate, err := strconv.ParseFloat(word, 64)
	if err == nil && rate >= 1.0/MaxRate && rate <= MaxRate && math.Abs(rate-1) >= minDrift-1e-9 {
		return rate, nil
	}
	return 0, fmt.Errorf("%q is not %s", word, Rates)
}

// ParseJump parses one of the [Jumps].
func ParseJump(word string) (time.Duration, error) {
	jump, err := plaintext.ParseDuration(word)
	if err != nil || jump.Abs() < minJump || jump.Abs() > maxJump {
		return 0, fmt.Errorf("%q is not %s", word, Jumps)
	}
	return jump, nil
}
