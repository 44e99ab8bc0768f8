package runner

import (
	"slices"

	"coup/checker/record"
	"coup/checker/startup"
	"coup/history"
	"coup/nemesis"
	"coup/systems"
	"coup/workload"
)

// eventsForDiagnosis is the length of a history that tells apart the usual causes of a violation in the warm-up: stale
// reads, nodes that do not replicate, and a mistake in the client. They all look alike in the first few operations.
const eventsForDiagnosis = 400

// futileReads is how often the read of one missing key may fail after the faults, before the run gives up.
const futileReads = 20

// A clientWatch names the mistakes of a user's client that slow a run down or weaken it.
type clientWatch struct {
	loop      *loop
	missing   startup.MissingKeys
	status    *statusTimeout
	disturbed bool           // a fault has been attempted
	futile    map[string]int // by key; see futileReads
	noted     [2]bool
}

// watchClient reports those mistakes as they appear. The caller must call finish once the loop has ended, which adds
// them to the verdict.
func (r *running) watchClient(world *realtime, l *loop) (finish func()) {
	if own, is := r.System.(systems.OwnClient); !is || own.OwnClient() == "" {
		return func() {}
	}
	w := &clientWatch{status: &world.status, loop: l, futile: map[string]int{}}
	l.track(w)
	l.live.diagnosable = eventsForDiagnosis
	return func() {
		for _, text := range w.diagnoses() {
			if text != "" && !slices.Contains(l.problems, text) {
				record.Warn(&r.info.Scope, text)
			}
		}
	}
}

func (w *clientWatch) diagnoses() [2]string {
	return [2]string{w.missing.Diagnosis(), w.status.diagnosis()}
}

func (w *clientWatch) faulted(e nemesis.Event) { w.disturbed = w.disturbed || !e.FirstStart }

func (w *clientWatch) completed(_ workload.Op, done *history.Op) {
	if !w.disturbed || done.Outcome == history.OK { // a success can still refute a diagnosis
		w.missing.Add(done)
	}
	if w.loop.timeline.Quiet == 0 || !w.missing.Explains(done) {
		return
	}
	w.futile[done.Key]++
	if w.futile[done.Key] == futileReads {
		w.loop.problem("%s", w.missing.Diagnosis())
	}
}

func (w *clientWatch) observed([]record.Observation) {
	for i, text := range w.diagnoses() {
		if text != "" && !w.noted[i] {
			w.noted[i] = true
			w.loop.observer.Note(w.loop.world.Now(), text)
		}
	}
}
