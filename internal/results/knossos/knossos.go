// Package knossos converts histories to the form that Knossos, Jepsen's linearizability checker, expects: one register
// that is never absent.
package knossos

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"coup/history"
)

// OfKey returns the events on one key as a history of their own, renumbered and without the key.
func OfKey(events []history.Event, key string) (kept []history.Event, err error) {
	const maxNamed = 5
	var others []string
	for _, e := range events {
		if e.Key != key {
			if len(others) <= maxNamed && !slices.Contains(others, e.Key) {
				others = append(others, e.Key) // an extra one marks the list as incomplete
			}
			continue
		}
		e.Index, e.Key = int64(len(kept)), ""
		kept = append(kept, e)
	}
	if len(kept)+len(others) == 0 {
		return nil, errors.New("the run has no operations")
	}
	if len(kept) == 0 {
		if len(others) > maxNamed {
			others[maxNamed] = "and others"
		}
		return nil, fmt.Errorf("the run has no operation on %q, only on %s", key, strings.Join(others, ", "))
	}
	return kept, nil
}

// WithoutAbsence rewrites a single-key history so that the key is never absent. It prepends a write of an unused
// number, and substitutes that number for absence everywhere. A history that never refers to an absent key is returned
// unchanged.
func WithoutAbsence(events []history.Event) []history.Event {
	absent := history.Int(0)
	process, mentionsAbsence := 0, false
	for _, e := range events {
		process = max(process, e.Process+1)
		mentionsAbsence = mentionsAbsence || e.F == history.Delete || e.F == history.Read && e.Type == history.OK &&
			e.Value == nil
		for _, v := range valuesOf(e) {
			if n, ok := v.(history.Int); ok {
				absent = min(absent, n-1)
			}
			mentionsAbsence = mentionsAbsence || v == history.Value(history.Absent{})
		}
	}
	if !mentionsAbsence {
		return events
	}
	write := history.Event{Process: process, Type: history.Invoke, F: history.Write, Value: absent}
	written := write
	written.Index, written.Type = 1, history.OK
	rewritten := []history.Event{write, written}
	for _, e := range events {
		e.Index += 2
		if change, ok := e.Value.(history.Change); ok && change.Old == (history.Absent{}) {
			e.Value = history.ChangeOf(absent, change.New)
		} else if e.F == history.Read && e.Type == history.OK && e.Value == nil {
			e.Value = absent
		} else if e.F == history.Delete {
			e.F, e.Value = history.Write, absent
		}
		if e.Held == (history.Absent{}) {
			e.Held = absent
		}
		rewritten = append(rewritten, e)
	}
	return rewritten
}

// valuesOf returns the register values that an event mentions.
func valuesOf(e history.Event) []history.Value {
	switch v := e.Value.(type) {
	case history.Pair:
		return []history.Value{history.Int(v[0]), history.Int(v[1])}
	case history.Change:
		return []history.Value{v.Old, v.New}
	}
	return []history.Value{e.Value}
}
