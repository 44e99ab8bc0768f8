package model

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/hist"
	"coup/history"
)

// weakQueue is the definition of a queue with a guarantee, apart from the loss of elements. Its state is the elements
// that were enqueued, in order, each negated once it has been delivered. It may always appear empty.
func weakQueue(g QueueGuarantee) func([]history.Op) bool {
	return func(ops []history.Op) bool {
		lanes := map[history.Value]int{}
		for i, op := range ops {
			if op.F == history.Enqueue {
				lanes[op.In] = g.lane(&ops[i])
			}
		}
		step := func(state any, op *history.Op) (any, bool) {
			held := slices.Clone(state.([]history.Value))
			if op.F == history.Enqueue {
				return append(held, op.In), true
			}
			if op.Out == nil {
				return held, true
			}
			if slices.Contains(held, history.Value(-op.Out.(history.Int))) {
				return held, g.Delivery == AtLeastOnce
			}
			at := slices.Index(held, op.Out)
			for i := 0; i < at && g.Ordering != Unordered; i++ {
				if held[i].(history.Int) > 0 && lanes[held[i]] == lanes[op.Out] {
					if g.Delivery != AtMostOnce {
						return nil, false
					}
					held[i] = -held[i].(history.Int) // lost
				}
			}
			if at >= 0 {
				held[at] = -held[at].(history.Int)
			}
			return held, at >= 0
		}
		var try func(from int) bool // tries each element as the result of each dequeue of unknown outcome
		try = func(from int) bool {
			for i := from; i < len(ops); i++ {
				if ops[i].F == history.Dequeue && ops[i].Outcome == history.Info {
					defer func() { ops[i].Out = nil }()
					for element := range lanes {
						if ops[i].Out = element; try(i + 1) {
							return true
						}
					}
					ops[i].Out = nil
				}
			}
			return reference{Initial: []history.Value(nil), Step: step}.Explains(ops)
		}
		return try(0)
	}
}

// Catches a weak guarantee that accuses a history which its definition allows, or overlooks one which it forbids.
func TestWeakQueuesAgreeWithTheirDefinitions(t *testing.T) {
	for _, delivery := range []string{ExactlyOnce, AtLeastOnce, AtMostOnce} {
		for _, ordering := range []string{FIFO, PerProducer, Unordered} {
			g := QueueGuarantee{delivery, ordering}
			if g.strict() {
				continue
			}
			random, bad := rand.New(rand.NewPCG(1, 2)), 0
			for range histories(2000) {
				ops := generator(func(d *generation) func(*history.Op) {
					d.few = false
					return generateQueue(d)
				})(random)
				for i := range ops {
					if ops[i].Out == history.Int(0) { // the definition cannot negate it
						ops[i].Out = history.Int(99)
					}
				}
				ops = hist.WithDistinctTimes(ops)
				j := objectCheck{key: "o", ops: hist.Pointers(ops)}
				j.checkQueue(conditions{queue: g, run: true}) // without final reads, no element counts as lost
				require.Equal(t, weakQueue(g)(ops), len(j.violations) == 0, "%v: %v in %v", g, j.violations, ops)
				bad += min(1, len(j.violations))
			}
			require.Greater(t, bad, histories(2000)/50)
		}
	}
}

// sequentialQueue returns a history of one client. A positive number is enqueued, a negative one is dequeued, 0 is an
// empty dequeue, nil is a dequeue of unknown outcome, and a List is a drain.
func sequentialQueue(steps ...any) (ops []history.Op) {
	for i, step := range steps {
		op := operation(i, 2*i, 2*i+1, history.Dequeue, nil, nil, history.OK)
		switch step := step.(type) {
		case nil:
			op.Outcome, op.Return = history.Info, history.Never
		case history.List:
			op.F, op.Out = history.Drain, step
		case int:
			if step > 0 {
				op.F, op.In = history.Enqueue, history.Int(step)
			} else if step < 0 {
				op.Out = history.Int(-step)
			}
		}
		op.Index = int64(i)
		ops = append(ops, op)
	}
	return ops
}

func TestQueueGuarantees(t *testing.T) {
	drain := func(elements ...history.Int) history.List {
		var all []history.Value
		for _, e := range elements {
			all = append(all, e)
		}
		return history.ListOf(all...)
	}
	guarantees := []QueueGuarantee{{}, {Ordering: Unordered}, {Delivery: AtLeastOnce}, {Delivery: AtMostOnce}}
	for name, c := range map[string]struct {
		ops  []history.Op
		want string // for each guarantee: pass, violation or unknown
	}{
		"correct":            {sequentialQueue(1, 2, -1, -2, 0), "pppp"},
		"reordered":          {sequentialQueue(1, 2, -2, -1, 0), "vpvv"},
		"redelivered":        {sequentialQueue(1, 2, -1, -2, -1, 0), "vvpv"},
		"lost":               {sequentialQueue(1, 2, -1, 0), "vvvp"},
		"lost or received":   {sequentialQueue(1, 2, -1, nil, 0), "pppp"},
		"two lost":           {sequentialQueue(1, 2, 3, -1, nil, 0), "vvvp"},
		"all lost":           {sequentialQueue(1, 2, 0), "vvvu"},
		"empty for a moment": {sequentialQueue(1, 0, -1, 0), "vppp"},
		"not drained":        {sequentialQueue(1, 2, -1), "puup"},
		"fabricated":         {sequentialQueue(1, -1, -2, 0), "vvvv"},
		"drain":              {sequentialQueue(1, 2, 3, -1, drain(2, 3)), "pppp"},
		"drain with a loss":  {sequentialQueue(1, 2, 3, -1, drain(2)), "vvvp"},
		"drain out of order": {sequentialQueue(1, 2, 3, drain(1, 3, 2)), "vpvv"},
		"drain with a copy":  {sequentialQueue(1, 2, drain(1, 2, 1)), "vvpv"},
	} {
		got := ""
		for _, g := range guarantees {
			switch found := checkQueues(c.ops, conditions{queue: g}); {
			case len(found.Disputed) > 0:
				got += "?"
			case len(found.Broken) > 0:
				got += "v"
			case len(found.Unknown) > 0:
				got += "u"
			default:
				got += "p"
			}
		}
		require.Equal(t, c.want, got, name)
	}
	waiting := sequentialQueue(1, 2, -1, 0)
	require.Empty(t, checkQueues(waiting, conditions{queue: guarantees[2], run: true}).Broken, "the run goes on")
	require.NotEmpty(t, checkQueues(waiting, conditions{queue: guarantees[2], run: true, settled: at(6)}).Broken)
}

// Catches a redelivery that is taken for a first delivery out of order, although a request of unknown outcome may have
// received the element before.
func TestRedeliveryAroundADrain(t *testing.T) {
	drain := func(elements ...history.Int) history.List {
		var values []history.Value
		for _, e := range elements {
			values = append(values, e)
		}
		return history.ListOf(values...)
	}
	timedOut := sequentialQueue(1, 2, 3, nil, -3, -2, -1, 0)
	timedOut[3].F = history.Drain
	for name, c := range map[string]struct {
		ops        []history.Op
		delivery   string
		violations int
	}{
		"unknown dequeue":          {sequentialQueue(1, 2, nil, drain(2, 1)), AtLeastOnce, 0},
		"no unknown dequeue":       {sequentialQueue(1, 2, drain(2, 1)), AtLeastOnce, 1},
		"too few unknown dequeues": {sequentialQueue(1, 2, 3, nil, drain(3, 1, 2)), AtLeastOnce, 1},
		"no redelivery":            {sequentialQueue(1, 2, nil, drain(2, 1)), AtMostOnce, 1},
		"unknown drain":            {timedOut, AtLeastOnce, 0},
	} {
		j := objectCheck{key: "o", ops: hist.Pointers(c.ops)}
		j.checkQueue(conditions{queue: QueueGuarantee{Delivery: c.delivery}})
		require.Len(t, j.violations, c.violations, name)
		require.Empty(t, j.undecided, name)
	}
}
