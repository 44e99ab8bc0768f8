package batch

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"coup/checker/record"
	"coup/internal/campaign"
	"coup/internal/campaign/search"
	"coup/internal/judge/outcome"
	"coup/internal/process"
	"coup/internal/results/archive"
	"coup/internal/results/failurerecord"
	"coup/internal/results/migrate"
	"coup/internal/results/overview"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
)

// A Result is the outcome of a cell.
type Result struct {
	Cell
	Verdict record.Verdict `json:"verdict"`
	Reasons []string       `json:"reasons"`
	SeenBy  []string       `json:"seen_by,omitempty"` // the checkers whose findings decided the verdict
	Took    time.Duration  `json:"took_ns"`
	Ops     int            `json:"operations,omitempty"`
	// Listed holds the links of its failures, if it failed and all of them match entries for known failures.
	Listed []string `json:"listed,omitempty"`
	// Untested explains why the expected failure cannot account for the verdict. It is empty if it can.
	Untested string `json:"untested,omitempty"`
	// Dir holds the cell's records, relative to the batch's directory. It is empty if none were kept.
	Dir       string `json:"dir,omitempty"`
	Run       string `json:"run,omitempty"`    // the run's directory, for coup bisect
	Minimized string `json:"story,omitempty"`  // the minimized reproduction of the failure
	Failed    []Cell `json:"failed,omitempty"` // commands that repeat only what failed
	// Test is what the cell adds to the record of failures. It is nil if the cell had no verdict.
	Test *failurerecord.Test `json:"record,omitempty"`
	// Checked has the summaries of the checkers that found the history consistent.
	Checked []string `json:"checked,omitempty"`
	// Scope has the counts and faults of its scope. It is nil for a sweep in the simulator, or if it is unknown.
	Scope *record.Scope `json:"scope,omitempty"`
	// Execution is nil if the cell had no verdict, or if it is unknown.
	Execution *Execution `json:"execution,omitempty"`

	parts []outcome.Outcome // of its command, if [Check] has judged that again
}

// A Report is the outcome of a batch.
type Report struct {
	Schema     int            `json:"schema"`
	Profile    string         `json:"profile"`
	Verdict    record.Verdict `json:"verdict"`
	Began      time.Time      `json:"began"`
	Took       time.Duration  `json:"took_ns"`
	Cells      []Result       `json:"cells"`
	Undone     []Cell         `json:"undone"` // skipped, or not run because of the budget or an interrupt
	Budget     time.Duration  `json:"budget_ns"`
	Adaptation Adaptation     `json:"adaptation,omitzero"`
	// Begun is the cell that was running when the batch was killed or interrupted.
	Begun *Result `json:"begun,omitempty"`
	// CrashPoints is the coverage that this batch and earlier runs have reached, for each system that has any.
	CrashPoints []CrashPoints `json:"crash_points,omitempty"`
	Replays     []Replay      `json:"replays,omitempty"`
	// Unresolved has a reason for each open failure that did not show, although nothing suggests that it is fixed.
	Unresolved []record.Reason `json:"unresolved,omitempty"`
	// Overview is the record of failures after the batch, for the systems that it tested.
	Overview *overview.Overview `json:"overview,omitempty"`
	Warnings []string           `json:"warnings,omitempty"` // problems with that record or the known failures
	// InputWarnings are about the profile and its system files, such as a declaration that has no effect.
	InputWarnings []string `json:"input_warnings,omitempty"`
}

func (r *Report) addInputWarnings(warnings []string) {
	r.InputWarnings = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.InputWarnings, warnings))))
}

// A Batch is one execution of a profile.
type Batch struct {
	Profile
	Dir      string // the batch's directory
	Before   Report // the results so far, if the batch is resumed
	OnResult func(Result)
	OnReplay func(Replay) // may be nil
	// Whole has all cells of the profile, if Cells has only those of a shard or those that remain.
	Whole []Cell

	// Results is the results directory with the record of failures and the coverage. If it is empty, there are none.
	Results string
	// OnProgress, if not nil, is called before and after each cell with the report that would remain after a kill.
	OnProgress func(Report)

	prepared map[string]bool // the Prepare commands that have succeeded
}

// Run replays earlier failures, runs the cells in order, and minimizes new failures. If stopCtx is canceled, the
// current cell is stopped and checked, and the others are reported as not run.
func (b Batch) Run(stopCtx, killCtx context.Context) Report {
	b.Cells = b.recognized(b.Cells)
	b.Whole = b.recognized(b.Whole)
	r, before := b.Before, b.Before.Begun
	r.Begun = nil
	if r.Schema, r.Profile = migrate.Batch.Version, b.Name; r.Began.IsZero() {
		r.Began = time.Now().UTC()
	}
	r.Budget, r.Adaptation = b.Budget, b.Adaptation
	r.addInputWarnings(b.Warnings())
	ends := time.Now().Add(b.Budget - r.Took)
	// keep writes a provisional report, in case the batch is killed.
	keep := func(begun *Result, rest []Cell) {
		soFar := r
		soFar.Begun, soFar.Undone = begun, append(slices.Clip(r.Undone), rest...)
		soFar.decideVerdict()
		soFar.Summarize(b.Results, b.Dir)
		_ = soFar.Write(b.Dir)
		if b.OnProgress != nil {
			b.OnProgress(soFar)
		}
	}
	b.prepared = map[string]bool{}
	if b.Before.Began.IsZero() {
		keep(nil, b.Cells)
		r.Took += b.replayFailures(stopCtx, killCtx, &r, func() { keep(nil, b.Cells) })
		ends = time.Now().Add(b.Budget - b.Before.Took - min(r.Took-b.Before.Took, b.forReplays())) // cells lose no more
	}
	for i, cell := range b.Cells {
		if cell.Missing != "" {
			r.Undone = append(r.Undone, cell)
			continue
		}
		slot := b.slot(b.Cells[i:], time.Until(ends))
		if stopCtx.Err() != nil || slot < cmp.Or(cell.Lasts, leastSlot/2) {
			r.Undone = append(r.Undone, cell)
			continue
		}
		result := Result{Cell: cell, Dir: fmt.Sprintf("cells/%s", time.Now().UTC().Format("150405.000"))}
		if before != nil && before.same(cell) {
			result.Dir, before = before.Dir, nil // the same cell may occur again
		}
		keep(&result, b.Cells[i:])
		began, limit := time.Now(), b.limit(slot, time.Until(ends))
		if cell.KeepGoing { // it may need overtime to test enough besides its known failures
			limit = max(limit, min(3*slot, time.Until(ends)-Profile{Cells: b.Cells[i+1:]}.needed()))
		}
		watch := b.newWatcher(result, r.Began)
		if err := b.prepare(stopCtx, cell); err != nil {
			result.Verdict, result.Reasons, result.Took = record.Harness, []string{err.Error()}, time.Since(began)
		} else {
			watch.during(killCtx, func() { b.do(stopCtx, killCtx, r.Began, &result, slot, limit) })
		}
		if result.Test != nil {
			b.update(&r, func(record *failurerecord.Record) {
				record.Withdraw(watch.added)
				archive.Observe(b.Results, record, result.Test)
			})
		}
		ends = ends.Add(time.Since(began) - result.Took) // Took includes a soak's time before the interruption
		r.Cells = append(r.Cells, result)
		b.shrinkToLimit(r, Result.passed)
		r.Took = b.Budget - time.Until(ends)
		if stopCtx.Err() != nil && (result.Verdict == record.Inconclusive || result.Verdict == record.Harness) {
			r.Begun = &result
		}
		keep(r.Begun, b.Cells[i+1:])
		b.OnResult(result)
	}
	b.minimizeFailures(stopCtx, killCtx, &r, ends)
	if stopCtx.Err() == nil && r.Warnings == nil { // otherwise the record may lack a sighting
		b.update(&r, func(record *failurerecord.Record) { record.CloseFixed(r.Began, b.unsearched(r, record)...) })
	}
	r.Unresolved = b.unresolved(r.Began)
	if r.Complete() { // a batch that is resumed must have no warnings but those about the record
		r.Warnings = append(r.Warnings, r.looseMatches()...)
	}
	r.Summarize(b.Results, b.Dir)
	b.bound(r)
	b.removeEarlierPasses(r)
	if b.Results != "" {
		r.CrashPoints = ReadCrashPoints(b.Results)
	}
	r.Took = b.Budget - time.Until(ends)
	r.decideVerdict()
	return r
}

// Merge combines the reports of several shards.
func Merge(parts []Report) Report {
	all := Report{Schema: migrate.Batch.Version}
	for _, p := range parts {
		if all.Began.IsZero() || p.Began.Before(all.Began) {
			all.Began = p.Began
		}
		all.Profile, all.Took = p.Profile, all.Took+p.Took
		all.Cells, all.Undone = append(all.Cells, p.Cells...), append(all.Undone, p.Undone...)
		all.Replays, all.Warnings = append(all.Replays, p.Replays...), append(all.Warnings, p.Warnings...)
		all.addInputWarnings(p.InputWarnings)
		for _, reason := range p.Unresolved {
			if !slices.ContainsFunc(all.Unresolved, func(other record.Reason) bool { return other.Text == reason.Text }) {
				all.Unresolved = append(all.Unresolved, reason)
			}
		}
	}
	all.decideVerdict()
	return all
}

func (r *Report) decideVerdict() { r.Verdict = r.Outcome().Verdict }

// do runs a cell in a child process, and stores the outcome in r.
func (b Batch) do(stopCtx, killCtx context.Context, round time.Time, r *Result, slot, limit time.Duration) {
	dir := filepath.Join(b.Dir, filepath.FromSlash(r.Dir))
	arguments := r.arguments(slot)
	if again := takeUp(stopCtx, r.Cell, dir); again != nil {
		arguments = again
	}
	arguments = withOutput(arguments, dir)
	b.shareCrashPoints(dir)
	known, err := r.knownFlag(arguments[0], dir)
	if err != nil {
		r.Verdict, r.Reasons = record.Harness, []string{"The known failures could not be passed on: " + err.Error()}
		return
	}
	var t outcome.Outcome
	command := r.child(limit, slices.Concat(arguments, known))
	if r.Command[0] == "run" { // the seeds of a sweep must not depend on the record
		command.Environment = []string{runner.BatchResultsVariable + "=" + b.Results}
	}
	if r.KeepGoing {
		command.Environment = append(command.Environment, search.ImpliedVariable+"=1")
	}
	child := campaign.Run(stopCtx, killCtx, command, readOutcome(r.Command[0], &t))
	if r.Took = max(child.Took, t.Took); child.Problem != nil {
		r.Verdict, r.Reasons = child.Problem.Verdict, []string{child.Problem.Text}
		return
	}
	r.Run = failedRunOf(t)
	r.Ops = t.Stats.Invoked
	if child.TimedOut && t.Verdict == record.Inconclusive {
		r.Reasons = []string{fmt.Sprintf("The batch interrupted it after %v. Use a larger --budget.",
			limit.Round(time.Second))}
	}
	r.Execution = &Execution{Arguments: arguments, KeepGoing: r.KeepGoing,
		Interrupted: child.TimedOut || stopCtx.Err() != nil}
	r.setOutcome(t)
	_, verdict, _ := rundir.LatestVerdict(dir) // without one, nothing is claimed
	r.Checked = checkedIn(verdict)
	r.Scope = withoutTexts(verdict.Scope)
	if r.Test = b.newTest(r.Cell, round); r.Listed == nil && r.AsExpected() {
		r.Test.Expected = r.Link
	}
	r.addOutcome(r.Test, t, arguments, dir)
}

// setOutcome stores the outcome of the cell's command, with the cell's known and expected failures applied.
func (r *Result) setOutcome(t outcome.Outcome) {
	r.describe(t)
	if r.Expect != "" && r.Verdict == r.Expect {
		r.Untested = cmp.Or(t.Untested(), r.unexpected(t))
	}
	t.Accepted = r.AsExpected()
	judged := r.withFacts(t, *r.Execution).WithKnown(r.Entries)
	r.Verdict = judged.Verdict
	r.Listed = judged.Listed
	if judged.Verdict != t.Verdict {
		r.Reasons = slices.Insert(r.Reasons, 0, judged.Reasons[0].Text)
	} else if !judged.Accepted {
		r.Failed = failed(r.Cell, r.Execution.Arguments, t)
	}
}

// describe copies the verdict and the reasons of the cell's command.
func (r *Result) describe(t outcome.Outcome) {
	r.Verdict = t.Verdict
	r.Reasons = append(r.Reasons, t.Texts()...)
	for _, run := range t.Runs() {
		for _, text := range run.Texts() {
			r.Reasons = append(r.Reasons, run.Name+": "+text)
		}
	}
	for _, reason := range t.AllReasons() {
		if reason.Verdict == t.Verdict && reason.Checker != "" && !slices.Contains(r.SeenBy, reason.Checker) {
			r.SeenBy = append(r.SeenBy, reason.Checker)
		}
	}
}

// arguments returns the coup arguments that run a cell within slot.
func (c Cell) arguments(slot time.Duration) []string {
	name := c.Command[0]
	s := c.spec().With(commands[name], c.duration(slot))
	if name == "sweep" {
		s = s.WithDefault("seeds", 0)
	}
	if name == "sweep" || c.KeepGoing {
		s = s.WithDefault("keep-going", true)
	}
	return s.Args()
}

// child returns a process of the cell's program. At the limit it is interrupted, and checks what it has recorded.
func (c Cell) child(limit time.Duration, arguments []string) process.Child {
	return process.Child{Program: c.Program, Arguments: arguments, Limit: max(limit, 1)}
}
