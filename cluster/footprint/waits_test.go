package footprint

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyAThreadWithWorkLosesTime(t *testing.T) {
	const ms = time.Millisecond
	var w Waits
	for _, step := range []struct {
		name    string
		threads map[int]threadTime
		lost    time.Duration
	}{
		{"first seen", map[int]threadTime{1: {5000 * ms, 5000 * ms}}, 0},
		{"mostly asleep", map[int]threadTime{1: {5050 * ms, 5400 * ms}}, 0},
		{"a CPU of its own", map[int]threadTime{1: {6050 * ms, 5400 * ms}}, 0},
		{"a third of a CPU", map[int]threadTime{1: {6350 * ms, 6000 * ms}}, 600 * ms},
		{"a new thread", map[int]threadTime{1: {6350 * ms, 6000 * ms}, 2: {100 * ms, 700 * ms}}, 700 * ms},
		{"one long wait", map[int]threadTime{1: {6351 * ms, 9000 * ms}}, 3000 * ms},
	} {
		require.Equal(t, step.lost, w.advance(step.threads, time.Second), step.name)
	}
}
