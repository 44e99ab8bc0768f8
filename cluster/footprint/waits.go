package footprint

import "time"

// A threadTime is for how long a thread has run, and has waited for a CPU.
type threadTime struct{ ran, waited time.Duration }

// Waits measures how much time some processes lose by waiting for a CPU. The zero value is ready for use.
type Waits struct {
	threads map[int]threadTime // by ID, at the previous call
}

// Lost returns how much the processes have lost since the previous call, which was elapsed ago. That is the longest
// wait of a thread that had work for most of the time. A thread that mostly sleeps keeps up with its work however busy
// the machine is, so a node that hangs loses nothing. The result can exceed elapsed, because the kernel counts a wait
// when it ends. processes are directories in /proc.
func (w *Waits) Lost(processes []string, elapsed time.Duration) time.Duration {
	return w.advance(threadTimes(processes), elapsed)
}

func (w *Waits) advance(threads map[int]threadTime, elapsed time.Duration) (lost time.Duration) {
	for id, now := range threads {
		before, known := w.threads[id]
		waited := now.waited - before.waited
		wanted := now.ran - before.ran + waited
		if overlooked := !known && wanted > elapsed; !overlooked && wanted >= elapsed*3/4 {
			lost = max(lost, waited)
		}
	}
	w.threads = threads
	return lost
}
