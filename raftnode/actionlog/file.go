package actionlog

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
)

// A Writer writes actions as JSON, one object per line. It is not safe for concurrent use.
type Writer struct{ lines *json.Encoder }

// NewWriter returns a Writer that writes to w, which should be buffered.
func NewWriter(w io.Writer) *Writer {
	lines := json.NewEncoder(w)
	lines.SetEscapeHTML(false)
	return &Writer{lines}
}

// Write writes one action. Do not write more after an error.
func (w *Writer) Write(a Action) error {
	if err := w.lines.Encode(a); err != nil {
		return fmt.Errorf("writing action %d: %w", a.Number, err)
	}
	return nil
}

// UnmarshalJSON parses a line written by a Writer. It rejects unknown fields and incomplete actions.
func (a *Action) UnmarshalJSON(line []byte) error {
	type fields Action // without this method
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode((*fields)(a)); err != nil {
		return err
	}
	return a.Validate()
}

// Validate rejects an action that lacks a field that its kind requires.
func (a *Action) Validate() error {
	carries := a.Kind == Send || a.Kind == Receive || a.Kind == Unanswered || a.Kind == Lose || a.Kind == Duplicate
	switch {
	case !slices.Contains(Kinds(), a.Kind):
		return fmt.Errorf("unknown kind %q", a.Kind)
	case a.Time < 0:
		return errors.New("a negative time")
	case a.Node == "" && a.Kind != Lose && a.Kind != Duplicate && a.Kind != Violation && a.Kind != Note:
		return fmt.Errorf("kind %q without a node", a.Kind)
	case a.Peer == "" && (a.Kind == Cut || a.Kind == Heal):
		return fmt.Errorf("kind %q without a peer", a.Kind)
	case carries && a.Message == nil:
		return fmt.Errorf("kind %q without a message", a.Kind)
	case carries && (a.Message.From == "" || a.Message.To == ""):
		return errors.New("a message without a sender or receiver")
	}
	return nil
}
