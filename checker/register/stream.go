package register

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// A Scanner passes the events of a history to yield, in order and in batches. Each call starts from the beginning.
type Scanner func(yield func([]history.Event) error) error

// Each passes the events to yield one at a time, until ctx ends.
func (s Scanner) Each(ctx context.Context, yield func(*history.Event) error) error {
	return s(func(events []history.Event) error {
		for i := range events {
			if err := yield(&events[i]); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
}

// FinishStream returns the result of the streaming check, and uses other algorithms for the keys that it left
// undecided. It also cross-checks the beginning of the history, in which operations still in flight count as unknown.
func FinishStream(ctx context.Context, l *Live, scan Scanner, beginning []history.Op,
	options Options) (*LinearizabilityResult, error) {
	if l.Settle(); ctx.Err() == nil {
		if err := l.checkFailedCAS(ctx, scan); err != nil {
			return nil, err
		}
	}
	suspect := Linearizability(ctx, record.Evidence{Ops: beginning}, options).Suspect
	suspect = slices.DeleteFunc(suspect, func(r KeyResult) bool { return !r.Contested })
	result := LinearizabilityResult{Keys: len(l.keys)}
	var closer []string
	var broken []*liveKey
	for name, key := range l.keys {
		result.Ops += key.ops
		if key.undecided() != "" || key.blocks.broken != nil && key.ops <= maxCrossChecked {
			closer = append(closer, name)
		} else if key.blocks.broken != nil {
			broken = append(broken, key)
		}
	}
	explained, open, err := explainLive(ctx, scan, broken, options)
	if closer = append(closer, open...); err == nil && len(closer) > 0 {
		var whole []history.Op
		whole, err = ReadOps(scan, closer)
		checked := Linearizability(ctx, record.Evidence{Ops: whole}, options)
		explained, result.Porcupine = append(explained, checked.Suspect...), checked.Porcupine
		result.PorcupineOps = checked.PorcupineOps
	}
	result.Suspect = append(suspect, explained...)
	result.OK = result.Keys - len(result.Suspect)
	return &result, err
}

// checkFailedCAS scans the history again if a key's result depends on failed cas operations that do not report the
// value that they found.
func (l *Live) checkFailedCAS(ctx context.Context, scan Scanner) error {
	silent := func(key *liveKey) bool { return key.undecided() == unreportedValue }
	if !slices.ContainsFunc(slices.Collect(maps.Values(l.keys)), silent) {
		return nil
	}
	again := NewLive()
	again.initial, again.SkipLeases, again.first = l.initial, l.SkipLeases, l
	err := scan.Each(ctx, again.Take)
	if ctx.Err() != nil {
		return nil // those keys remain undecided
	}
	again.Settle()
	for name, key := range l.keys {
		if err != nil || !silent(key) {
			continue
		}
		key.blocks, key.recordedOrder = again.keys[name].blocks, again.keys[name].recordedOrder
		if key.blocks.conclude(); key.recordedOrder != nil {
			key.recordedOrder.conclude()
		}
	}
	return err
}

// errEnough stops a scan early.
var errEnough = errors.New("nothing more is needed")

// explainLive builds counterexamples for non-linearizable registers that have too many operations to keep in memory. It
// scans the history twice. open lists the keys that it could not explain.
func explainLive(ctx context.Context, scan Scanner, broken []*liveKey, options Options) (results []KeyResult,
	open []string, err error) {
	if len(broken) == 0 {
		return nil, nil, nil
	}
	slices.SortFunc(broken, func(a, b *liveKey) int {
		return cmp.Or(cmp.Compare(a.blocks.broken.at, b.blocks.broken.at), cmp.Compare(a.name, b.name))
	})
	explained := broken[:min(len(broken), maxExplained)]
	inquiries := make(map[string]*proofBuilder)
	again := NewLive()
	again.initial, again.queriedReads = options.Initial, make(map[string]int64)
	end := explained[len(explained)-1].blocks.broken.at
	for _, key := range explained {
		c := key.blocks.broken
		if inquiries[key.name], again.queriedReads[key.name] = newProofBuilder(c), c.op; c.alone {
			end = history.Never
		}
	}
	read := func(checkBlocks *Live, visit func(*proofBuilder, *history.Op)) error {
		if options.Initial != nil {
			for key, q := range inquiries {
				first := hist.InitialWrite(history.Write, key, options.Initial)
				visit(q, &first)
			}
		}
		var joiner history.Joiner
		err := scan.Each(ctx, func(e *history.Event) error {
			if e.Time > end {
				return errEnough
			}
			op, err := joiner.Take(e)
			if err == nil && checkBlocks != nil {
				err = checkBlocks.Take(e)
			}
			if q := inquiries[e.Key]; err == nil && q != nil && e.Type != history.Invoke {
				visit(q, op)
			}
			return err
		})
		for _, op := range joiner.Open() {
			if q := inquiries[op.Key]; q != nil {
				visit(q, op)
			}
		}
		if errors.Is(err, errEnough) {
			return nil
		}
		return err
	}
	err = read(again, (*proofBuilder).noteNeededValues)
	if err == nil {
		err = read(nil, (*proofBuilder).gather)
	}
	if ctx.Err() != nil { // the violations stand, even without an explanation
		clear(inquiries)
	} else if err != nil {
		return nil, nil, err
	}
	again.Settle()
	for _, key := range broken {
		r := KeyResult{Key: key.name, Outcome: NotLinearizable, Ops: key.ops + key.open, Open: key.open}
		if q := inquiries[key.name]; q != nil {
			found, enough := q.conclude(ctx)
			if !enough {
				open = append(open, key.name)
				continue
			}
			if key.blocks.broken.first {
				found.could = again.keys[key.name].blocks.could
			}
			r.explain(found, record.Evidence{})
			r.Page = visualize(ctx, r.Key, found.ops, record.Evidence{}, options)
		}
		results = append(results, r)
	}
	return results, open, nil
}

// ReadOps reads the operations on the given keys, or all operations if keys is empty.
func ReadOps(scan Scanner, keys []string) ([]history.Op, error) {
	return readOps(scan, keys, history.MaxEventsInMemory)
}

func readOps(scan Scanner, keys []string, limit int) ([]history.Op, error) {
	wanted := make(map[string]bool, len(keys))
	for _, key := range keys {
		wanted[key] = true
	}
	var events []history.Event
	err := scan.Each(context.Background(), func(e *history.Event) error {
		if len(keys) == 0 || wanted[e.Key] {
			if len(events) == limit {
				return fmt.Errorf("this check needs the history in memory, and it has more than the limit of %d events: "+
					"split it by key", limit)
			}
			events = append(events, *e)
		}
		if wanted[e.Key] {
			events[len(events)-1].Index = int64(len(events) - 1)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return history.Ops(events)
}
