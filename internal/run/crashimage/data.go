package crashimage

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sort"
	"sync"
	"time"

	"coup/checker"
	"coup/checker/model"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge/imagetrial"
	"coup/workload"
)

// A data check reads the keys that were used last, some that have a write in flight, and some others at random.
const recentKeys, inFlightKeys, olderKeys = 24, 8, 8

// A dataIndex prepares the checks of the data at any instant of a history.
type dataIndex struct {
	ops     []history.Op // by invocation
	load    workload.Load
	options checker.Options
	delays  []record.Span // see checker.SyncDelays
	seed    uint64
	returns []time.Duration // of the operations that completed, in order
	loadMu  sync.Mutex      // a Load is not safe for concurrent use
	process int             // the first that is unused
	largest map[string]history.Int
	swaps   bool // a cas has succeeded

	// These are nil unless the keys are independent, so that a sample of them can be checked.
	keys  [][]string // of each operation
	byKey map[string][]int
}

func newDataIndex(ops []history.Op, load workload.Load, options checker.Options, seed uint64) *dataIndex {
	options.Model = cmp.Or(options.Model, model.Register)
	properties := model.PropertiesOf(options.Model)
	onlyRegisters := properties.Observer != "" || properties.Versioned
	if onlyRegisters { // watchers do not outlive the run, but the registers do
		options.Model, options.Consistency = model.Register, ""
	}
	d := &dataIndex{load: load, options: options, seed: seed}
	for _, op := range ops {
		checked := true
		if onlyRegisters {
			op, checked = op.OnRegister()
		}
		if d.process = max(d.process, op.Process+1); !checked || op.AskedLease { // a fault may excuse such a read
			continue
		}
		d.swaps = d.swaps || op.F == history.CAS && op.Outcome == history.OK
		if d.ops = append(d.ops, op); op.Return != history.Never {
			d.returns = append(d.returns, op.Return)
		}
	}
	slices.Sort(d.returns)
	d.largest = largestValues(d.ops)
	if slices.Contains([]string{model.Register, "set", "log", "counter", "retention", model.Transactions},
		options.Model) {
		d.indexKeys()
	}
	return d
}

func (d *dataIndex) indexKeys() {
	keys, byKey := make([][]string, len(d.ops)), map[string][]int{}
	for i, op := range d.ops {
		if op.F != history.Txn {
			keys[i] = []string{op.Key}
		}
		for _, step := range steps(op.F, op.In) {
			key, ok := keyOf(step)
			if !ok {
				return
			}
			if key != "" && !slices.Contains(keys[i], key) {
				keys[i] = append(keys[i], key)
			}
		}
		for _, key := range keys[i] {
			byKey[key] = append(byKey[key], i)
		}
	}
	d.keys, d.byKey = keys, byKey
}

// steps returns the micro-operations of a transaction.
func steps(f history.F, value history.Value) []history.Value {
	if list, ok := value.(history.List); ok && f == history.Txn {
		return list.Elements()
	}
	return nil
}

// keyOf returns the key of a micro-operation, or "" for a scan. ok is false if it has another form.
func keyOf(step history.Value) (key string, ok bool) {
	list, _ := step.(history.List)
	parts := list.Elements()
	if len(parts) != 3 {
		return "", false
	}
	text, ok := parts[1].(history.Text)
	if parts[0] == history.Value(history.Text("scan")) {
		return "", ok
	}
	return string(text), ok
}

// completedBy returns the number of operations that had completed at an instant.
func (d *dataIndex) completedBy(at time.Duration) int {
	return sort.Search(len(d.returns), func(i int) bool { return d.returns[i] > at })
}

// A dataCheck compares the data after a crash with the history before it.
type dataCheck struct {
	index *dataIndex
	at    time.Duration
	keys  []string // a sample, if the index has keys
	// hasData means that an operation had succeeded by the crash. Otherwise there is nothing to read before the writes.
	hasData bool
}

// at returns the check for a crash at an instant, or nil if the objects expire by themselves.
func (d *dataIndex) at(at time.Duration) *dataCheck {
	c := &dataCheck{index: d, at: at}
	var older, pending []string
	succeeded := func(i int) bool { return d.ops[i].Outcome == history.OK && d.ops[i].Return <= at }
	if model.PropertiesOf(d.options.Model).Leases {
		return nil
	}
	for i, seen := c.invoked()-1, map[string]bool{}; i >= 0; i-- {
		switch inFlight := d.ops[i].F.Changes() && d.ops[i].Outcome == history.OK; {
		case succeeded(i) && d.keys == nil:
			c.hasData = true
			return c
		case succeeded(i):
			c.hasData = c.hasData || len(d.keys[i]) > 0
		case inFlight && d.keys != nil:
			pending = append(pending, d.keys[i]...)
			continue
		default:
			continue
		}
		for _, key := range d.keys[i] {
			switch {
			case seen[key]:
			case len(c.keys) < recentKeys:
				c.keys = append(c.keys, key)
			default:
				older = append(older, key)
			}
			seen[key] = true
		}
	}
	chance := rand.New(rand.NewPCG(d.seed, uint64(d.completedBy(at))))
	chance.Shuffle(len(older), func(i, j int) { older[i], older[j] = older[j], older[i] })
	c.keys = append(c.keys, older[:min(len(older), olderKeys)]...)
	most := len(c.keys) + inFlightKeys
	for _, key := range pending {
		if len(c.keys) < most && !slices.Contains(c.keys, key) {
			c.keys = append(c.keys, key)
		}
	}
	return c
}

// invoked returns the number of operations that had been invoked at the crash.
func (c *dataCheck) invoked() int {
	return sort.Search(len(c.index.ops), func(i int) bool { return c.index.ops[i].Invoke > c.at })
}

// reads returns the generator of the reads. audit adds the audits of a workload that has them.
func (c *dataCheck) reads(nodes []string, audit bool) workload.Final {
	o := workload.FinalReadOptions{Seed: c.index.seed, Nodes: nodes, Alone: true, Concurrency: 1, Pause: time.Millisecond}
	if c.index.keys == nil {
		c.index.loadMu.Lock()
		defer c.index.loadMu.Unlock()
		return c.index.load.Final(o)
	}
	if o.Keys, o.FirstProcess = c.keys, c.index.process; c.index.options.Model == model.Transactions {
		_, audited := c.index.load.(interface{ Audits() })
		o.F, o.Audit = history.Txn, audited && audit
	}
	return workload.NewFinalReads(o)
}

// before returns the history of the checked keys as it would be if the run had ended at the crash. An operation that
// was in flight then may or may not have taken effect, whatever became of it in the run.
func (c *dataCheck) before() (ops []history.Op) {
	d, invoked := c.index, c.invoked()
	var chosen []int
	for _, key := range c.keys {
		all := d.byKey[key]
		chosen = append(chosen, all[:sort.SearchInts(all, invoked)]...)
	}
	for i := 0; d.keys == nil && i < invoked; i++ {
		chosen = append(chosen, i)
	}
	slices.Sort(chosen)
	for _, i := range slices.Compact(chosen) {
		op := d.ops[i]
		if op.Return > c.at {
			if !op.F.Changes() {
				continue
			}
			op = history.Op{Index: op.Index, Process: op.Process, F: op.F, Key: op.Key, In: op.In, Invoke: op.Invoke,
				Return: history.Never, Outcome: history.Info, Node: op.Asked, Asked: op.Asked, Class: op.Class}
		}
		if d.keys != nil && op.F == history.Txn {
			op.In, op.Out = c.project(op.In), c.project(op.Out)
		}
		ops = append(ops, op)
	}
	return ops
}

// project removes the micro-operations on other keys from a transaction. That only removes dependencies, so it cannot
// create an anomaly.
func (c *dataCheck) project(value history.Value) history.Value {
	if value == nil {
		return nil
	}
	return history.ListOf(slices.DeleteFunc(steps(history.Txn, value), func(step history.Value) bool {
		key, _ := keyOf(step)
		return !slices.Contains(c.keys, key)
	})...)
}

// check checks the operations after the crash, whose events have the run's clock. Those from the index final on are the
// final reads. It returns the violations with the history that shows them, and whether it could decide.
func (c *dataCheck) check(ctx context.Context, events []history.Event, final int) (found problem, decided bool) {
	after, err := history.Ops(events)
	before := c.before()
	if err != nil || final == len(events) {
		return problem{}, false
	}
	last := c.index.ops[len(c.index.ops)-1]
	ops := slices.Clip(before)
	for _, op := range after {
		// No more completions can follow the last invocation than there are processes.
		offset := last.Index + int64(c.index.process) + 1
		op.Index, op.Completion = op.Index+offset, op.Completion+offset
		ops = append(ops, op)
	}
	timeline := record.Timeline{Load: ops[0].Invoke, Quiet: events[final].Time, Final: events[final].Time,
		End: events[len(events)-1].Time}
	found = problem{ops: ops, data: c.settings(timeline)}
	if found.reasons, decided = found.data.Judge(ctx, ops); len(found.reasons) > 0 && len(before) > 0 {
		if earlier, _ := c.settings(record.Timeline{Load: timeline.Load, End: c.at}).Judge(ctx, before); len(earlier) > 0 {
			return problem{}, false // the crash is not to blame, and the run's own check reports it
		}
	}
	return found, decided
}

// untilCrash returns the parts of periods of the run that precede the crash.
func (c *dataCheck) untilCrash(periods []record.Span) (parts []record.Span) {
	for _, p := range periods {
		if p.From <= c.at {
			parts = append(parts, record.Span{From: p.From, To: min(p.To, c.at+1)})
		}
	}
	return parts
}

func (c *dataCheck) settings(t record.Timeline) *imagetrial.DataCheck {
	o, crash := c.index.options, record.Span{From: c.at + 1, To: c.at + 1} // just after what had completed
	return &imagetrial.DataCheck{Model: o.Model, Isolation: o.Isolation, Consistency: o.Consistency, Queue: o.Queue,
		LossWindows: append(c.untilCrash(o.LossWindows), crash), Stalls: c.untilCrash(c.index.delays), Timeline: t}
}
