package faulttest

import (
	"context"
	"sync/atomic"
	"time"

	"coup/nemesis"
)

// Journaled returns a fault that keeps a journal as it does in a run, and reports it on healing or on skipping. Its
// clock advances whenever it is read.
func Journaled(f nemesis.Fault) nemesis.Fault {
	inject := f.Do
	f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		j := new(journaled)
		j.journal = nemesis.NewJournal(j.now)
		j.active, j.install.Outcome = inject(j.journal.Attach(ctx), s)
		j.install.End = j.now()
		if j.active == nil {
			j.install.Journal = j.journal.Rest(j.install, nemesis.Event{})
			return nil, j.install.Outcome
		}
		return j, j.install.Outcome
	}
	return f
}

type journaled struct {
	active  nemesis.Installed
	journal *nemesis.Journal
	install nemesis.Event
	ticks   atomic.Int64
}

func (j *journaled) now() time.Duration { return time.Duration(j.ticks.Add(1)) }

func (j *journaled) Rest() time.Duration { return j.active.(nemesis.Periodic).Rest() }

func (j *journaled) Act(ctx context.Context) { j.active.(nemesis.Periodic).Act(j.journal.Attach(ctx)) }

func (j *journaled) Heal(ctx context.Context) nemesis.Outcome {
	heal := nemesis.Event{Phase: nemesis.Heal, Start: j.now()}
	heal.Outcome = j.active.Heal(j.journal.Attach(ctx))
	heal.Journal = j.journal.Rest(j.install, heal)
	return heal.Outcome
}
