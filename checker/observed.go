package checker

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/model"
	"coup/checker/record"
	"coup/checker/txn"
	"coup/history"
	"coup/internal/format"
)

// Acknowledged changes never contradict each other. A history without an observation therefore satisfies every model,
// whatever the system did with the changes, and must not pass.

// observes reports whether an operation reveals anything about the state of its object.
func observes(op *history.Op) (reveals bool) {
	switch {
	case op.Outcome != history.OK:
		return hist.IsMismatch(*op)
	case op.F == history.Txn:
		txn.Keys(op.Out, func(_ string, changes bool) { reveals = reveals || !changes })
		txn.Scans(op.Out, func(string) { reveals = true })
		return reveals
	}
	return op.F.HasResult() || op.F == history.CAS
}

// unobserved returns a sentence if a checker cannot pass the operations of a model, because objects were changed and
// never observed. Otherwise it returns "".
func unobserved(name string, ops []history.Op) string {
	reveals, properties := observes, model.PropertiesOf(name)
	if properties.Observer != "" {
		reveals = func(op *history.Op) bool { return op.F == properties.Observer && op.Outcome == history.OK }
	} else if !slices.ContainsFunc(model.Does(name), history.F.HasResult) {
		return "" // the outcomes are all that the model has
	}
	keys := changedOnly{reveals: reveals}
	for i := range ops {
		keys.add(&ops[i])
	}
	unseen := keys.list()
	if len(unseen) == 0 || keys.observed && !properties.Accumulates {
		return ""
	}
	return neverObserved(unseen)
}

func neverObserved(keys []string) string {
	what := "the objects"
	if keys[0] != "" {
		what = hist.List(keys, 5)
	}
	return fmt.Sprintf("No client observed %s after a change, so the acknowledged changes could not be checked.", what)
}

// changedOnly finds the keys that were changed, and not observed since.
type changedOnly struct {
	reveals  func(*history.Op) bool
	keys     map[string]*keyTimes
	observed bool // some key was observed
}

type keyTimes struct {
	changed  time.Duration // when the first acknowledged change was invoked; Never if there is none
	observed time.Duration // when the last observation completed; hist.Earliest if there is none
}

func (c *changedOnly) add(op *history.Op) {
	if c.keys == nil {
		c.keys = make(map[string]*keyTimes)
	}
	times := c.keys[op.Key]
	if times == nil {
		times = &keyTimes{record.Never, hist.Earliest}
		c.keys[op.Key] = times
	}
	if c.reveals(op) {
		times.observed, c.observed = max(times.observed, op.Return), true
	} else if op.Outcome == history.OK && op.Process != hist.NoProcess {
		times.changed = min(times.changed, op.Invoke)
	}
}

// list returns the keys in sorted order.
func (c *changedOnly) list() (keys []string) {
	for key, times := range c.keys {
		if times.changed != record.Never && times.observed < times.changed {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// ofRegisters returns the coverage gap, if no register was observed, or else the note for the scope, if some were not.
func (c *changedOnly) ofRegisters() (gaps, notes []string) {
	switch unseen := c.list(); {
	case len(unseen) == 0:
	case !c.observed:
		gaps = append(gaps, neverObserved(unseen))
	default:
		notes = append(notes, fmt.Sprintf("Writes to %s were not checked, because no client read them: %s.",
			format.Of(len(unseen), "key"), hist.List(unseen, 5)))
	}
	return gaps, notes
}

// requireObservation adds to the finding for the operations of a model what could not be checked for lack of reads.
func requireObservation(found record.Finding, name string, ops []history.Op) record.Finding {
	if gap := unobserved(name, ops); gap != "" {
		found.Unknown = append(found.Unknown, gap)
	}
	return found
}
