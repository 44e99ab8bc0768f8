package command

import (
	"context"
	"errors"

	"github.com/spf13/pflag"

	"coup/internal/cli"
	"coup/internal/runner"
	"coup/internal/search"
	"coup/internal/terminal"
	"coup/internal/web"
)

// bindSearch adds the flags about continuing after failures.
func (f *runFlags) bindSearch(flags *pflag.FlagSet) {
	flags.BoolVar(&f.keepGoing, "keep-going", false,
		"after a failure, go on with a fresh cluster that avoids its cause; known failures do not fail the run")
	flags.StringVar(&f.knownFile, "known", "", "TOML `file` that lists known failures, besides those of the system file")
}

// checkSearch reads --known, and rejects --keep-going where it is impossible.
func (f *runFlags) checkSearch(e environment) (err error) {
	if f.knownFile != "" {
		if f.known, err = search.ReadKnown(f.knownFile); err != nil {
			return cli.Usagef("--known: %w", err)
		}
	}
	if f.keepGoing && e.name == simulated {
		return cli.Usagef("--keep-going: a simulated run is one seed: use `coup sweep --keep-going` for many")
	}
	if err := search.Supports(runner.Setup{Options: f.options, System: f.system}); f.keepGoing && err != nil {
		return cli.Usagef("--keep-going: %w", err)
	}
	return nil
}

// runSearch executes a run with --keep-going, and prints its result.
func (f *runFlags) runSearch(stopCtx, killCtx context.Context, e environment,
	t *terminal.Terminal) (search.Result, error) {
	setup := f.setup(e, t)
	result, err := search.Search{Setup: setup, Run: runner.Run, Starting: t.NextCluster}.Do(stopCtx, killCtx)
	_ = web.WriteIndex(f.options.Results) // the run's own report already covers write errors
	if _, ok := errors.AsType[*runner.OptionError](err); ok {
		return result, cli.Usage(err)
	}
	if err == nil {
		t.Search(result, f.options, setup.KnownFailures(), stopCtx.Err() != nil)
	}
	return result, err
}
