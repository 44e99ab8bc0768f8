package checker

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"coup/checker/txn"
	"coup/history"
)

// mostInMemory is the maximum number of events that are kept for the algorithms that need the whole history.
const mostInMemory = 50_000

// A scanner passes the events of a history to take, in order and in batches. Each call starts from the beginning.
type scanner func(take func([]history.Event) error) error

// each passes the events to take one at a time, until ctx ends.
func (s scanner) each(ctx context.Context, take func(*history.Event) error) error {
	return s(func(events []history.Event) error {
		for i := range events {
			if err := take(&events[i]); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
}

// CheckStream is like [CheckHistory], but avoids holding a long history of registers or transactions in memory. scan
// must pass the events to take in order. It is called again, from the beginning, if a key needs closer analysis. An
// error from scan ends the check. damage is called after scanning, and returns sentences that describe any missing
// parts of the history.
func CheckStream(ctx context.Context, scan func(take func([]history.Event) error) error, damage func() []string,
	options Options) (Report, error) {
	live, revisions := NewLive(), new(revisionJudge)
	live.initial = options.Initial
	var head []history.Event // the first events of a register history
	all, transactions, leveled := 0, false, options.Model != "" || options.Isolation != ""
	err := scanner(scan).each(ctx, func(e *history.Event) error {
		if all++; all == 1 {
			transactions = e.F == history.Txn
		}
		if transactions != (e.F == history.Txn) || !options.streams(e) {
			return errObjects
		}
		if !transactions && all <= mostInMemory {
			head = append(head, *e)
		}
		// Transactions on registers that are too numerous for a search are also checked by isolation level.
		leveled = leveled || all > mostInMemory || e.Type == history.Invoke && asksFor(e.Value, "append")
		if err := live.Take(e); err != nil {
			return &history.FormatError{Line: all, What: err.Error()}
		}
		revisions.take(e)
		return nil
	})
	if errors.Is(err, errObjects) || err == nil && transactions && !leveled {
		ops, err := only(scan, nil)
		if err == nil && options.Model != "" {
			err = CanJudge(options.Model, ops)
		}
		if err == nil {
			err = canBegin(options, ops)
		}
		if err != nil {
			return Report{}, err
		}
		return CheckHistory(ctx, ops, damage(), options), nil
	}
	if err != nil && (ctx.Err() == nil || !errors.Is(err, ctx.Err())) {
		return Report{}, err
	}
	ops, err := history.Ops(head)
	if err == nil && !transactions && all == len(head) {
		return CheckHistory(ctx, ops, damage(), options), nil
	}
	head = nil
	var registers *LinearizabilityResult
	objects := make(map[string]Finding)
	if err == nil && transactions {
		var found txn.Result
		found, err = live.Transactions()
		objects[Transactions] = concludeTransactions(found, options.Isolation)
	} else if err == nil {
		registers, err = live.registers(ctx, scan, ops, options)
	}
	if err != nil {
		return Report{}, err
	}
	damaged := damage()
	if ctx.Err() != nil {
		damaged = append(damaged, "The check was interrupted: only the history until "+clock(live.now)+" was checked.")
	}
	report := concludeHistory(registers, objects, revisions, live.stats(), damaged)
	report.suggest(ops, options)
	return report, nil
}

// streams reports whether an event can be checked as it is read, which is possible for registers and transactions.
func (o Options) streams(e *history.Event) bool {
	if e.F == history.Txn {
		return !o.Search && o.Initial == nil && (o.Model == Transactions || o.Model == "" && !asksFor(e.Value, "add"))
	}
	_, list := e.Value.(history.List)
	return !o.Search && !list && e.F.OfRegister() && (o.Model == "" || o.Model == Register)
}

// registers returns the result of the streaming check, and uses other algorithms for the keys that it left undecided.
// It also cross-checks the beginning of the history, in which operations still in flight count as unknown.
func (l *Live) registers(ctx context.Context, scan scanner, beginning []history.Op,
	options Options) (*LinearizabilityResult, error) {
	if l.Settle(); ctx.Err() == nil {
		if err := l.judgeRefusals(ctx, scan); err != nil {
			return nil, err
		}
	}
	suspect := Linearizability(ctx, Evidence{Ops: beginning}, options).Suspect
	suspect = slices.DeleteFunc(suspect, func(r KeyResult) bool { return !r.Contested })
	result := LinearizabilityResult{Keys: len(l.keys)}
	var closer []string
	var broken []*liveKey
	for name, key := range l.keys {
		result.Ops += key.ops
		if key.unsure() != "" || key.blocks.broken != nil && key.ops <= mostRefereed {
			closer = append(closer, name)
		} else if key.blocks.broken != nil {
			broken = append(broken, key)
		}
	}
	explained, open, err := explainLive(ctx, scan, broken, options)
	if closer = append(closer, open...); err == nil && len(closer) > 0 {
		var whole []history.Op
		whole, err = only(scan, closer)
		checked := Linearizability(ctx, Evidence{Ops: whole}, options)
		explained, result.Porcupine = append(explained, checked.Suspect...), checked.Porcupine
	}
	result.Suspect = append(suspect, explained...)
	result.OK = result.Keys - len(result.Suspect)
	return &result, err
}

// judgeRefusals scans the history again if a key's result depends on failed cas operations that do not report the value
// that they found.
func (l *Live) judgeRefusals(ctx context.Context, scan scanner) error {
	silent := func(key *liveKey) bool { return key.unsure() == silence }
	if !slices.ContainsFunc(slices.Collect(maps.Values(l.keys)), silent) {
		return nil
	}
	again := NewLive()
	again.initial, again.SkipLeases, again.first = l.initial, l.SkipLeases, l
	err := scan.each(ctx, again.Take)
	if ctx.Err() != nil {
		return nil // those keys remain undecided
	}
	again.Settle()
	for name, key := range l.keys {
		if err != nil || !silent(key) {
			continue
		}
		key.blocks, key.lined = again.keys[name].blocks, again.keys[name].lined
		if key.blocks.conclude(); key.lined != nil {
			key.lined.conclude()
		}
	}
	return err
}

// errEnough stops a scan early.
var errEnough = errors.New("nothing more is needed")

// explainLive builds counterexamples for non-linearizable registers that have too many operations to keep in memory. It
// scans the history twice. open lists the keys that it could not explain.
func explainLive(ctx context.Context, scan scanner, broken []*liveKey, options Options) (results []KeyResult,
	open []string, err error) {
	if len(broken) == 0 {
		return nil, nil, nil
	}
	slices.SortFunc(broken, func(a, b *liveKey) int {
		return cmp.Or(cmp.Compare(a.blocks.broken.at, b.blocks.broken.at), cmp.Compare(a.name, b.name))
	})
	told := broken[:min(len(broken), mostExplained)]
	inquiries := make(map[string]*inquiry)
	again := NewLive()
	again.initial, again.asked = options.Initial, make(map[string]int64)
	end := told[len(told)-1].blocks.broken.at
	for _, key := range told {
		c := key.blocks.broken
		if inquiries[key.name], again.asked[key.name] = newInquiry(c), c.op; c.alone {
			end = history.Never
		}
	}
	read := func(judge *Live, tell func(*inquiry, *history.Op)) error {
		if options.Initial != nil {
			for key, q := range inquiries {
				first := initially(history.Write, key, options.Initial)
				tell(q, &first)
			}
		}
		var joiner history.Joiner
		err := scan.each(ctx, func(e *history.Event) error {
			if e.Time > end {
				return errEnough
			}
			op, err := joiner.Take(e)
			if err == nil && judge != nil {
				err = judge.Take(e)
			}
			if q := inquiries[e.Key]; err == nil && q != nil && e.Type != history.Invoke {
				tell(q, op)
			}
			return err
		})
		for _, op := range joiner.Open() {
			if q := inquiries[op.Key]; q != nil {
				tell(q, op)
			}
		}
		if errors.Is(err, errEnough) {
			return nil
		}
		return err
	}
	err = read(again, (*inquiry).hear)
	if err == nil {
		err = read(nil, (*inquiry).gather)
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
			r.Explanation, r.proving, r.At = found.explain(Evidence{})
			r.Proof = len(found.ops)
			r.Page = draw(ctx, r.Key, found.ops, Evidence{}, options)
		}
		results = append(results, r)
	}
	return results, open, nil
}

// errObjects stops the scan of a history that cannot be checked as a stream, because its checkers need all of it.
var errObjects = errors.New("not of registers alone")

// only reads the operations on the given keys, or all operations if keys is empty.
func only(scan scanner, keys []string) ([]history.Op, error) {
	wanted := make(map[string]bool, len(keys))
	for _, key := range keys {
		wanted[key] = true
	}
	var events []history.Event
	err := scan.each(context.Background(), func(e *history.Event) error {
		if len(keys) == 0 || wanted[e.Key] {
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

// CheckHistory checks a history by itself, without faults, phases or node observations. Their absence is not a coverage
// gap, but the verdict is inconclusive if no operation succeeded or if damage is not empty. damage holds sentences that
// describe missing parts of the history.
//
// Written values need not be unique. Only the options for search budgets and algorithms, Pages, Model, Initial and
// Isolation apply.
func CheckHistory(ctx context.Context, ops []history.Op, damage []string, options Options) Report {
	evidence := Evidence{Ops: ops}
	if len(ops) > 0 {
		evidence.Timeline.Load = ops[0].Invoke
	}
	kinds := byModel(ops, options.Model)
	if options.Isolation != "" && options.Model == "" { // the level applies to all transactions, and only to them
		others := func(op history.Op) bool { return op.F != history.Txn }
		kinds = byModel(slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool { return !others(op) }), "")
		kinds[Transactions] = slices.DeleteFunc(slices.Clone(ops), others)
	}
	if err := CanJudge(options.Model, ops); options.Model != "" && err != nil {
		kinds, damage = map[string][]history.Op{}, append(slices.Clone(damage), unjudged(err))
	}
	for _, model := range []string{"registers", "text", "counter", "bank", "transfers"} {
		kinds[model] = begun(kinds[model], model, options.Initial)
	}
	kinds[Transactions] = begun(kinds[Transactions], "registers", options.Initial)
	var result *LinearizabilityResult
	if registers, any := kinds[Register]; any || len(ops) == 0 {
		of := Linearizability(ctx, Evidence{Ops: registers}, options)
		result = &of
	}
	objects := make(map[string]Finding)
	for _, m := range models {
		if ops := kinds[m.Name]; m.judge != nil && len(ops) > 0 {
			objects[m.Name] = m.find(ops, options)
		}
	}
	report := concludeHistory(result, objects, revisionsOf(ops), Summarise(evidence), damage)
	report.suggest(ops, options)
	return report
}

// concludeHistory builds the report for a history that is checked by itself. result is nil if the history has no
// registers. objects holds the findings for all other objects, by model.
func concludeHistory(result *LinearizabilityResult, objects map[string]Finding, revisions *revisionJudge, stats Stats,
	damage []string) Report {
	report := Report{
		Linearizability: LinearizabilityResult{Suspect: []KeyResult{}}, Stats: stats,
		Reasons: []Reason{}, Faults: []FaultCount{}, Coverage: Coverage{Rows: []CoverageRow{}, Holes: []string{}},
	}
	if result != nil {
		report.Linearizability = *result
		summary, reasons := concludeLinearizability(*result)
		report.conclude(NameLinearizability, summary, reasons)
	}
	for _, m := range models {
		if found, any := objects[m.Name]; any {
			summary, reasons := found.conclude()
			report.conclude(m.Name, summary, reasons)
		}
	}
	revisions.conclude(&report)
	summary, reasons := concludeHarness(
		judged{findings: Findings{Canary: Canary(), Linearizability: report.Linearizability}})
	report.conclude(NameHarness, summary, reasons)
	incomplete := sentences(Inconclusive, damage)
	if stats.OK == 0 {
		incomplete = append(incomplete, Reason{Verdict: Inconclusive, Text: "No operation succeeded, so nothing was proven."})
	}
	if len(incomplete) > 0 {
		report.conclude(NameCoverage, "The history has coverage gaps.", incomplete)
	}
	report.Scope = report.historyScope()
	report.decide()
	return report
}
