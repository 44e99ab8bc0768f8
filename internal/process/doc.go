// Package process starts programs in their own process groups, interrupts them, measures and limits their resource use,
// and locks files. It works on every operating system that coup runs on.
package process

import "time"

// RepeatVariable is the environment variable that overrides the command that a run prints for repeating it. It is used
// when the run's own command names a binary that is about to be deleted.
const RepeatVariable = "COUP_REPEAT"

// ChildVariable is set in the environment of a [Child], unless it is standalone.
const ChildVariable = "COUP_CHILD"

// SecondInterrupt is the minimum time between two signals that count as separate presses of Ctrl-C. A signal to a
// process group may arrive twice.
const SecondInterrupt = 300 * time.Millisecond
