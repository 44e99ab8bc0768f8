package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/checker"
	"coup/internal/cli"
	"coup/internal/exact"
	"coup/internal/format"
	"coup/internal/report"
	"coup/internal/terminal"
)

// ofTests are the flags of a sweep over runs of somebody's test, which says all else itself.
var ofTests = []string{"run", "first", "seeds", "budget", "workers", "keep-going", "results"}

// overTest does the run of each seed in a test that calls coup.Simulate, in a process of its own.
func (f *sweepFlags) overTest(cmd *cobra.Command, name string) (err error) {
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		if !slices.Contains(ofTests, flag.Name) {
			err = cli.Usagef("--%s: the test's plan says that: leave it out", flag.Name)
		}
	})
	if err == nil && f.test == "" {
		err = cli.Usagef("--run: name the test of %s that calls coup.Simulate", name)
	}
	if err == nil {
		err = f.ParseCounts()
	}
	if err != nil {
		return err
	}
	results, err := filepath.Abs(f.results)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "coup-tests-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	t, o := f.app.terminal(os.Stdout), f.Options
	ctx, _, release := terminal.Interrupts(cmd.Context(), t)
	defer release()
	t.Printf("%s  first seed %s\n", t.Paint(terminal.Bold, cmd.CommandPath()), t.Paint(terminal.Bold, fmt.Sprint(o.First)))
	t.Wrapf("building the tests of %s: for the first time with a version of Go that takes minutes", name)
	begun := time.Now()
	test, err := exact.Build(ctx, name, f.test, dir)
	if err != nil {
		return cli.Usage(err)
	}
	t.Wrapf("built in %.0f s", time.Since(begun).Seconds())

	begun = time.Now()
	running, stop := context.WithCancel(ctx)
	defer stop()
	var (
		mu       sync.Mutex
		next     int
		trace    uint64
		runs     int
		used     time.Duration // of a processor
		verdicts = map[checker.Verdict]int{}
		worst    = checker.Pass
		broken   error
		workers  sync.WaitGroup
	)
	work := func() {
		for {
			mu.Lock()
			seed := o.First + uint64(next)
			over := running.Err() != nil || o.Seeds > 0 && next >= o.Seeds || o.Budget > 0 && time.Since(begun) > o.Budget
			next++
			mu.Unlock()
			if over {
				return
			}
			done, err := test.Do(running, exact.Order{Seed: seed, Results: results})
			if err == nil && done.Error != "" {
				err = errors.New(done.Error)
			}
			mu.Lock()
			switch {
			case running.Err() != nil: // it was cut short
			case err != nil:
				broken = err
				stop()
			default:
				verdicts[done.Verdict]++
				trace ^= done.Trace
				runs, used = runs+1, used+done.Used
				if failed(done.Verdict) || done.Verdict == checker.Inconclusive && verdicts[done.Verdict] == 1 {
					t.Printf("%s", seedSummary(t, done))
				}
				if failed(done.Verdict) {
					worst = checker.Worst(worst, done.Verdict)
					if !o.KeepGoing {
						stop()
					}
				}
				t.Status(time.Since(begun), inNumbers(verdicts))
			}
			mu.Unlock()
		}
	}
	for range cmp.Or(o.Workers, runtime.NumCPU()) {
		workers.Go(work)
	}
	workers.Wait()
	if broken != nil {
		return broken
	}
	t.Printf("\n%s in %.0f s: %s; %s; trace %016x\n", t.Paint(terminal.Bold, string(worst)), time.Since(begun).Seconds(),
		inNumbers(verdicts), exact.Speed(runs, used), trace)
	if ctx.Err() != nil || verdicts[checker.Pass] == 0 {
		worst = checker.Worst(worst, checker.Inconclusive)
	}
	if worst == checker.Pass {
		return nil
	}
	return cli.ExitCode(worst.ExitCode())
}

func failed(v checker.Verdict) bool { return v != checker.Pass && v != checker.Inconclusive }

func inNumbers(verdicts map[checker.Verdict]int) (text string) {
	runs := 0
	for _, v := range []checker.Verdict{checker.Pass, checker.Inconclusive, checker.Unavailable, checker.Violation,
		checker.Harness} {
		if runs += verdicts[v]; verdicts[v] > 0 {
			text += fmt.Sprintf(", %d %s", verdicts[v], v)
		}
	}
	return format.Of(runs, "run") + text
}

// seedSummary is what became of a run that did not pass.
func seedSummary(t *terminal.Terminal, done exact.Outcome) string {
	text := fmt.Sprintf("\nseed %d  %s\n", done.Seed, t.Paint(terminal.Bold, string(done.Verdict)))
	for _, r := range done.Reasons[:min(3, len(done.Reasons))] {
		text += fmt.Sprintf("  %s: %s\n", r.Checker, r.Text)
	}
	if done.Report != "" {
		dir := report.Quote(terminal.RelativePath(filepath.Dir(done.Report)))
		text += fmt.Sprintf("  report  %s\n  repeat  %s replay %s\n  reduce  %s bisect %s\n", terminal.RelativePath(done.Report), t.Program, dir,
			t.Program, dir)
	}
	return text
}
