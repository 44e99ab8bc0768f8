package launch

import (
	"context"
	"encoding/json"
	"path/filepath"

	"coup/checker"
	"coup/internal/campaign/batch"
	"coup/internal/campaign/bisect"
	"coup/internal/campaign/regression"
	"coup/internal/campaign/replay"
	"coup/internal/command/testbed"
	"coup/internal/plaintext"
	"coup/internal/run/runner"
	"coup/internal/usage"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/script"
	"coup/systems"
)

// PrepareBisect sets how a search runs its candidates for a failure of the loaded run.
func (r *Replay) PrepareBisect(ctx context.Context, e testbed.Environment, search *bisect.Search,
	target checker.Failure) error {
	if err := r.run.Options.Writable(); err != nil {
		return usage.Wrap(err)
	}
	r.run.Options.Environment = e.Name
	results := filepath.Join(r.run.Options.Results, replay.MinimizedName) // apart from the user's own runs
	if e.Name == testbed.Simulator {
		search.UseSimulation(r.run.Options.Schedule, target,
			func(stopCtx context.Context, faults []nemesis.Planned) (runner.Conclusion, error) {
				attempt := r.fork()
				attempt.run.Options.Results, attempt.run.OnlyFailures = results, true
				if err := attempt.choose(faults); err != nil {
					return runner.Conclusion{}, err
				}
				return attempt.run.Conclude(stopCtx, ctx, e, nil)
			})
		return nil
	}
	if err := r.Recording.Focus(target); err != nil {
		return err
	}
	command := r.Given.For("replay", r.Dir).With("env", e.Name)
	if r.CurrentBuild {
		command = command.With(batch.CurrentBuildFlag, true)
	}
	if r.TemporaryDir != "" {
		command = command.With("binary", r.run.Options.Binary) // unpack the saved program only once
	}
	if err := r.run.Build(ctx); err != nil { // before several processes try to
		return err
	}
	if e.Name == testbed.Hosts || r.run.HasOneClusterAtATime(ctx) {
		search.Jobs = 1 // there is only one set of nodes
	}
	search.Recorded = bisect.Candidate{Faults: r.Recording.Faults, PowerLoss: r.run.Options.LoseUnsynced}
	search.Nodes, search.AtEnd = r.run.Options.Nodes, r.Recording.AfterWorkload()
	dryRun := e.DryRun(ctx, r.run.Options.Nodes, r.run.System)
	search.CanPlay = func(s script.Script) bool {
		faults, err := catalogue.Parse(regression.Faults(s.String()), systems.Faults(r.run.System)...)
		return err == nil && faults[0].Check(dryRun) == nil
	}
	search.Run = bisect.Processes{Recording: r.Recording, Command: command, Results: results}.Run
	return nil
}

// LoadScript makes the run play one candidate of such a search, from a file with a replay.Script.
func (r *Replay) LoadScript(ctx context.Context, e testbed.Environment, path string) error {
	var script replay.Script
	text, err := plaintext.ReadFile(path)
	if err == nil {
		err = plaintext.RewordJSON(json.Unmarshal(text, &script))
	}
	if err == nil {
		r.run.Options.Name, r.run.OnlyFailures = replay.MinimizedName, true
		err = r.follow(script)
	}
	if err == nil {
		err = r.possible(ctx, e)
	}
	return err
}
