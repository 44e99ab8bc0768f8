package search

import (
	"bytes"
	"encoding/json"
	"io"
	"time"

	"coup/checker"
	"coup/internal/run/runner"
	"coup/nemesis"
)

// An event is one call of a runner.Observer, on its way from the process of a cluster to the search. Events only feed
// the display and end clusters early, so the verdict does not suffer if one is lost.
type event struct {
	Step     *runner.Step       `json:",omitempty"`
	Fault    *nemesis.Event     `json:",omitempty"`
	Leader   *runner.Leadership `json:",omitempty"`
	Progress *runner.Progress   `json:",omitempty"`
	Failure  *checker.Failure   `json:",omitempty"`
	Measured *Measurement       `json:",omitempty"`
	Used     *Usage             `json:",omitempty"`
	Proven   *checker.Report    `json:",omitempty"` // see runner.Setup.Proven
	Note     string             `json:",omitempty"`
	At       time.Duration      `json:",omitempty"` // of the note
}

const (
	// eventMark begins an event, and a newline ends it. A program with a system of its own may print other text.
	eventMark = "\x1ecoup "
	// maxQueued is how many events may wait for the search to read them.
	maxQueued = 1024
	// maxEventSize bounds a line that the receiver keeps.
	maxEventSize = 16 << 20
)

// A sender is an Observer that writes events. It drops them rather than stall the run, as when the user has suspended
// the search.
type sender struct {
	queue chan []byte
	done  chan struct{}
}

func newSender(to io.Writer) sender {
	s := sender{make(chan []byte, maxQueued), make(chan struct{})}
	go func() {
		defer close(s.done)
		for line := range s.queue {
			_, _ = to.Write(line) // if the search is gone, this process gets a signal
		}
	}()
	return s
}

func (s sender) send(e event) {
	if text, err := json.Marshal(e); err == nil {
		select {
		case s.queue <- []byte(eventMark + string(text) + "\n"):
		default:
		}
	}
}

// close waits until the events have been written.
func (s sender) close() {
	close(s.queue)
	<-s.done
}

func (s sender) Step(step runner.Step)              { s.send(event{Step: &step}) }
func (s sender) Fault(e nemesis.Event)              { s.send(event{Fault: &e}) }
func (s sender) Leader(l runner.Leadership)         { s.send(event{Leader: &l}) }
func (s sender) Progress(p runner.Progress)         { s.send(event{Progress: &p}) }
func (s sender) Failure(f checker.Failure)          { s.send(event{Failure: &f}) }
func (s sender) Measured(m Measurement)             { s.send(event{Measured: &m}) }
func (s sender) Used(u Usage)                       { s.send(event{Used: &u}) }
func (s sender) Note(at time.Duration, text string) { s.send(event{Note: text, At: at}) }

// A receiver is a Writer that passes the events of a sender to an Observer.
type receiver struct {
	to   runner.Observer
	line []byte // not yet complete
	any  bool   // there has been an event
}

func (r *receiver) Write(text []byte) (int, error) {
	for part := range bytes.Lines(text) {
		if len(r.line) < maxEventSize {
			r.line = append(r.line, part...)
		}
		if part[len(part)-1] != '\n' {
			break
		}
		var e event
		if _, encoded, is := bytes.Cut(r.line, []byte(eventMark)); is && json.Unmarshal(encoded, &e) == nil {
			r.any = true
			r.pass(e)
		}
		r.line = r.line[:0]
	}
	return len(text), nil
}

func (r *receiver) pass(e event) {
	switch failures, wanted := r.to.(runner.FailureObserver); {
	case e.Step != nil:
		r.to.Step(*e.Step)
	case e.Fault != nil:
		r.to.Fault(*e.Fault)
	case e.Leader != nil:
		r.to.Leader(*e.Leader)
	case e.Progress != nil:
		r.to.Progress(*e.Progress)
	case e.Failure != nil && wanted:
		failures.Failure(*e.Failure)
	case e.Measured != nil:
		if m, wanted := r.to.(measurer); wanted {
			m.Measured(*e.Measured)
		}
	case e.Used != nil:
		if m, wanted := r.to.(measurer); wanted {
			m.Used(*e.Used)
		}
	case e.Proven != nil:
		if p, wanted := r.to.(proofObserver); wanted {
			p.Proven(*e.Proven)
		}
	case e.Note != "":
		r.to.Note(e.At, e.Note)
	}
}
