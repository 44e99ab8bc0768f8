package crashimage

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"coup/history"
	"coup/internal/judge/imagetrial"
	"coup/internal/results/rundir"
)

// keepHistory stores the history of a problem in the run's directory, and returns how to check it. It returns nil if
// the problem is not wrong data, or if its history cannot be stored. The failure then keeps its present result.
func (e *explorer) keepHistory(p *problem) *imagetrial.DataCheck {
	if p.data == nil {
		return nil
	}
	e.histories++
	check, events := *p.data, eventsOf(p.ops)
	check.File = fmt.Sprintf("image-history-%d.jsonl", e.histories)
	err := history.Validate(events)
	if err == nil {
		err = rundir.WriteWhole(filepath.Join(e.Dir, check.File), func(w io.Writer) error {
			lines := json.NewEncoder(w)
			for _, event := range events {
				rundir.RedactEvent(&event)
				if err := lines.Encode(event); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err != nil {
		e.note("The history of a failed image could not be kept: %v.", err)
		return nil
	}
	return &check
}

// eventsOf is the inverse of history.Ops, but numbers the events without gaps. An operation of unknown outcome gets no
// completion unless it has an error.
func eventsOf(ops []history.Op) (events []history.Event) {
	for _, op := range ops {
		e := history.Event{Index: op.Index, Time: op.Invoke, Type: history.Invoke, Process: op.Process, F: op.F,
			Key: op.Key, Value: op.In, Node: op.Asked, Class: op.Class}
		if events = append(events, e); op.Outcome == history.Info && op.Error == "" {
			continue
		} else if op.Outcome != history.Info {
			e.Index, e.Time = op.Completion, op.Return
		}
		e.Type, e.Node, e.Error, e.Held, e.SQL, e.Forms = op.Outcome, op.Node, op.Error, op.Held, op.SQL, op.Forms
		e.Revision, e.StoreRevision, e.Term = op.Revision, op.StoreRevision, op.Term
		if e.Attempts, e.Repeated = op.Attempts, op.Repeated; op.Outcome == history.OK && op.F.HasResult() {
			e.Value = op.Out
		}
		events = append(events, e)
	}
	slices.SortStableFunc(events, func(a, b history.Event) int {
		return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Index, b.Index))
	})
	for i := range events {
		events[i].Index = int64(i)
	}
	return events
}
