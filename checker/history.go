package checker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"coup/checker/internal/hist"
	"coup/checker/model"
	"coup/checker/progress"
	"coup/checker/raftstate"
	"coup/checker/record"
	"coup/checker/register"
	"coup/checker/stats"
	"coup/checker/txn"
	"coup/history"
	"coup/internal/format"
)

// validateInitial calls CanBegin for the models of all objects in a history.
func validateInitial(options Options, ops []history.Op) error {
	if options.Initial == nil {
		return nil
	}
	for name := range model.ByModel(ops, options.Model) {
		if err := model.CanBegin(name, options.Initial); err != nil {
			return fmt.Errorf("--initial: %w", err)
		}
	}
	return nil
}

// hasModels returns an error if some operations belong to a workload whose model is not part of this program.
func hasModels(kinds map[string][]history.Op) error {
	for _, name := range slices.Sorted(maps.Keys(kinds)) {
		if _, err := model.Find(name); err != nil {
			return err
		}
	}
	return nil
}

// suggestInitial adds a hint to use --initial if an initial value may explain the violation.
func (r *Report) suggestInitial(ops []history.Op, options Options) {
	if r.Verdict != record.Violation || options.Initial != nil {
		return
	}
	if first := model.ObservedInitialValue(ops); first != nil {
		hint := fmt.Sprintf("If registers held %s when the history began, pass --initial %[1]s", hist.Value(first))
		r.Reasons[0].Details = slices.Insert(r.Reasons[0].Details, 0, hint)
	}
}

// maxInMemory is the maximum number of events that are kept for the algorithms that need the whole history.
const maxInMemory = 50_000

// CheckStream is like [CheckHistory], but avoids holding a long history of registers or transactions in memory. scan
// must pass the events to yield in order. It is called again, from the beginning, if a key needs closer analysis. An
// error from scan ends the check. damage is called after scanning, and returns sentences that describe any missing
// parts of the history.
func CheckStream(ctx context.Context, scan func(yield func([]history.Event) error) error, damage func() []string,
	options Options) (Report, error) {
	live, revisions := register.NewLiveFrom(options.Initial), new(raftstate.RevisionChecker)
	keys := changedOnly{reveals: observes}
	var head []history.Event // the first events of a register history
	var completed history.Op // reused, because it escapes
	streams := options.streamer()
	all, transactions, leveled := 0, false, options.Model != "" || options.Isolation != ""
	err := register.Scanner(scan).Each(ctx, func(e *history.Event) error {
		if all++; all == 1 {
			transactions = e.F == history.Txn
		}
		if transactions != (e.F == history.Txn) || !streams(e) {
			return errObjects
		}
		if !transactions && all <= maxInMemory {
			if len(head) == cap(head) { // append would copy it five times
				head = slices.Grow(head, min(7*len(head)+100, maxInMemory-len(head)))
			}
			head = append(head, *e)
		}
		// Transactions on registers that are too numerous for a search are also checked by isolation level.
		leveled = leveled || all > maxInMemory || e.Type == history.Invoke && model.HasMicroOp(e.Value, "append")
		if err := live.Take(e); err != nil {
			return &history.FormatError{Line: all, What: err.Error()}
		}
		revisions.Add(e)
		if e.Type != history.Invoke {
			completed.F, completed.Key, completed.Out = e.F, e.Key, e.Value
			completed.Outcome, completed.Error = e.Type, e.Error
			completed.Invoke, completed.Return = e.Time, e.Time
			keys.add(&completed)
		}
		return nil
	})
	if errors.Is(err, errObjects) || err == nil && transactions && !leveled {
		ops, err := register.ReadOps(scan, nil)
		if err == nil && options.Model != "" {
			err = model.CanCheck(options.Model, ops)
		}
		if err == nil {
			err = cmp.Or(hasModels(model.ByModel(ops, options.Model)), validateInitial(options, ops))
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
	var registers *register.LinearizabilityResult
	objects := make(map[string]record.Finding)
	if err == nil && transactions {
		var found txn.Result
		found, err = live.Transactions()
		objects[model.Transactions] = model.ConcludeTransactions(found, options.Isolation)
	} else if err == nil {
		registers, err = register.FinishStream(ctx, live, scan, ops, options.forRegister())
	}
	if err != nil {
		return Report{}, err
	}
	gaps, notes := keys.ofRegisters()
	damaged := slices.Concat(damage(), gaps)
	if ctx.Err() != nil {
		damaged = append(damaged, "The check was interrupted: only the history until "+hist.Time(live.CheckedUntil())+" was checked.")
	}
	report := concludeHistory(registers, objects, revisions.Finding(), register.LiveStats(live), damaged)
	report.Scope.Note(notes...)
	report.suggestInitial(ops, options)
	return report, nil
}

// streamer returns a function that reports whether an event can be checked as it is read, which is possible for
// registers and transactions.
func (o Options) streamer() func(*history.Event) bool {
	registers := !o.Search && !o.guarantee().Weak() && (o.Model == "" || o.Model == model.Register)
	return func(e *history.Event) bool {
		if strings.HasPrefix(e.Error, history.ErrorImpossible) {
			return false
		}
		if e.F == history.Txn {
			return !o.Search && o.Initial == nil && (o.Model == model.Transactions || o.Model == "" &&
				!model.HasMicroOp(e.Value, "add"))
		}
		_, list := e.Value.(history.List)
		return registers && !list && e.F.OfRegister()
	}
}

// errObjects stops the scan of a history that cannot be checked as a stream, because its checkers need all of it.
var errObjects = errors.New("the history cannot be checked as a stream")

// CheckHistory checks a history by itself, without faults, phases or node observations. Their absence is not a coverage
// gap, but the verdict is inconclusive if no operation succeeded or if damage is not empty. damage holds sentences that
// describe missing parts of the history.
//
// Written values need not be unique. Only the options for search budgets and algorithms, Pages, Model, Initial,
// Isolation, Queue, Consistency and LossWindows apply.
func CheckHistory(ctx context.Context, ops []history.Op, damage []string, options Options) Report {
	evidence := record.Evidence{Ops: ops}
	if len(ops) > 0 {
		evidence.Timeline.Load = ops[0].Invoke
	}
	kinds := model.ByModel(ops, options.Model)
	if options.Isolation != "" && options.Model == "" { // the level applies to all transactions, and only to them
		others := func(op history.Op) bool { return op.F != history.Txn }
		kinds = model.ByModel(slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool { return !others(op) }), "")
		kinds[model.Transactions] = slices.DeleteFunc(slices.Clone(ops), others)
	}
	if err := model.CanCheck(options.Model, ops); options.Model != "" && err != nil {
		kinds, damage = map[string][]history.Op{}, append(slices.Clone(damage), notChecked(err))
	}
	if err := hasModels(kinds); err != nil {
		kinds, damage = map[string][]history.Op{}, append(slices.Clone(damage), notChecked(err))
	}
	for name, ops := range kinds {
		kinds[name] = model.WithInitialValues(ops, name, options.Initial)
	}
	var result *register.LinearizabilityResult
	objects := make(map[string]record.Finding)
	var measured *record.Consistency
	var revisions record.Finding
	weak := weakModels(kinds, options)
	if len(weak) > 0 {
		g, in := options.guarantee(), historyInput(weak[model.Register], weak[setModel], options)
		found := checkHistoryConsistency(ctx, in, g)
		objects[NameConsistency], measured, revisions = found.Finding, &found.Measured, weakRevisions(ops, g, in)
	} else {
		revisions = raftstate.Revisions(ops)
	}
	if registers, any := kinds[model.Register]; any && weak[model.Register] == nil || len(ops) == 0 {
		of := Linearizability(ctx, record.Evidence{Ops: registers}, options)
		result = &of
	}
	for _, m := range model.Models() {
		if ops := kinds[m.Name]; m.Name != model.Register && len(ops) > 0 && weak[m.Name] == nil {
			m = m.WithLimits(ctx, options.forRegister())
			objects[m.Name] = requireObservation(model.Check(m, ops, options.guarantees()), m.Name, ops)
		}
	}
	objects[NameResponses] = impossibleResponses(ops, kinds)
	keys := changedOnly{reveals: observes}
	for i := range kinds[model.Register] {
		keys.add(&kinds[model.Register][i])
	}
	gaps, notes := keys.ofRegisters()
	for name, ops := range kinds {
		if len(ops) > 0 && model.PropertiesOf(name).Observer != "" { // such as watchers, who observe the registers
			gaps, notes = nil, nil
		}
	}
	report := concludeHistory(result, objects, revisions, stats.Summarise(evidence), slices.Concat(damage, gaps))
	report.Scope.Consistency = format.Texts(measured, format.Readable)
	report.Scope.Note(slices.Concat(notes, objects[NameConsistency].Notes, revisions.Notes)...)
	report.suggestInitial(ops, options)
	return report
}

// concludeHistory builds the report for a history that is checked by itself. result is nil if the history has no
// registers. objects holds the findings for all other objects, by model.
func concludeHistory(result *register.LinearizabilityResult, objects map[string]record.Finding,
	revisions record.Finding, stats stats.Stats,
	damage []string) Report {
	report := Report{
		Linearizability: register.LinearizabilityResult{Suspect: []register.KeyResult{}}, Stats: stats,
		Reasons: []record.Reason{}, Faults: []FaultCount{}, Coverage: progress.Coverage{Rows: []progress.CoverageRow{},
			Holes: []string{}},
	}
	if result != nil {
		report.Linearizability = *result
		summary, reasons := register.Conclude(*result)
		report.conclude(NameLinearizability, summary, reasons)
	}
	for _, m := range model.Models() {
		if found, any := objects[m.Name]; any {
			summary, reasons := record.Conclude(found)
			report.conclude(m.Name, summary, reasons)
		}
	}
	if found, any := objects[NameConsistency]; any {
		summary, reasons := record.Conclude(found)
		report.conclude(NameConsistency, summary, reasons)
	}
	if found := objects[NameResponses]; len(found.Broken) > 0 {
		summary, reasons := record.Conclude(found)
		report.conclude(NameResponses, summary, reasons)
	}
	if !revisions.Skipped {
		summary, reasons := record.Conclude(revisions)
		report.conclude(NameRevisions, summary, reasons)
	}
	summary, reasons := concludeHarness(
		checkState{findings: allFindings{Canary: Canary(), Linearizability: report.Linearizability}})
	report.conclude(NameHarness, summary, reasons)
	incomplete := record.Reasons(record.Inconclusive, damage)
	if stats.OK == 0 {
		incomplete = append(incomplete, record.Reason{Verdict: record.Inconclusive, Text: "No operation succeeded, so nothing was proven."})
	}
	if len(incomplete) > 0 {
		report.conclude(NameCoverage, "The history has coverage gaps.", incomplete)
	}
	report.Scope = report.historyScope()
	for _, m := range model.Models() {
		report.Scope.Note(objects[m.Name].Notes...)
	}
	report.hintAtRefusals(Options{})
	report.decide()
	return report.Bounded()
}
