package runner

import (
	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge/startup"
	"coup/nemesis"
	"coup/systems"
	"coup/workload"
)

// A clientWatch names the mistakes of a user's client that slow a run down or weaken it, but do not stop it.
type clientWatch struct {
	note      func(text string)
	missing   startup.MissingKeys
	status    *statusTimeout
	disturbed bool // a fault has been attempted
	noted     [2]bool
}

// watchClient reports those mistakes as they appear. The caller must call finish once the loop has ended, which adds
// them to the verdict.
func (r *running) watchClient(world *realtime, l *loop) (finish func()) {
	if own, is := r.System.(systems.OwnClient); !is || own.OwnClient() == "" {
		return func() {}
	}
	w := &clientWatch{status: &world.status, note: func(text string) { l.observer.Note(world.Now(), text) }}
	l.track(w)
	return func() {
		for _, text := range w.diagnoses() {
			if text != "" {
				record.Warn(&r.info.Scope, text)
			}
		}
	}
}

func (w *clientWatch) diagnoses() [2]string {
	return [2]string{w.missing.Diagnosis(), w.status.diagnosis()}
}

func (w *clientWatch) faulted(e nemesis.Event) { w.disturbed = w.disturbed || !e.InFirstStart() }

func (w *clientWatch) completed(_ workload.Op, done *history.Op) {
	if !w.disturbed || done.Outcome == history.OK { // a success can still refute a diagnosis
		w.missing.Add(done)
	}
}

func (w *clientWatch) observed([]checker.Observation) {
	for i, text := range w.diagnoses() {
		if text != "" && !w.noted[i] {
			w.noted[i] = true
			w.note(text)
		}
	}
}
