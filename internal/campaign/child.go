// Package campaign holds what the tests of many runs share: sweeps, batches, searches, shards and minimizations, which
// are in its subdirectories. [Run] executes one part in a child process, [Sweep] distributes seeds among workers,
// and a [Total] merges the reports of the parts. Package outcome combines their verdicts.
package campaign

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/process"
)

// An Ending describes how a child process ended.
type Ending struct {
	process.Result
	// Problem says why the child has no result that can be trusted. It is nil if it has one. Its verdict is inconclusive
	// if the child was interrupted before it had a result, and otherwise a harness error.
	Problem *record.Reason
}

// A Reader loads the result of a child that has exited. It returns the verdict that the exit code must confirm, or ""
// if the exit code of this kind of child has no meaning.
type Reader func(process.Result) (record.Verdict, error)

// JSON returns the Reader for a command that runs with --json. It stores the output in into.
func JSON(into any) Reader {
	return func(r process.Result) (record.Verdict, error) {
		var common struct{ Verdict record.Verdict }
		if len(r.Stdout) == 0 || r.Decode(&common) == nil && common.Verdict == "" {
			return "", errors.New("it printed no result")
		}
		return common.Verdict, r.Decode(into)
	}
}

// Run executes a child and reads its result. The contexts work as in [process.Child.Run].
func Run(stopCtx, killCtx context.Context, child process.Child, read Reader) Ending {
	result, err := child.Run(stopCtx, killCtx)
	problem := func(verdict record.Verdict, layout string, args ...any) Ending {
		return Ending{result, &record.Reason{Verdict: verdict, Checker: checker.NameHarness,
			Text: fmt.Sprintf(layout, args...)}}
	}
	if err != nil {
		return problem(record.Harness, "It could not be started: %v", err)
	}
	verdict, err := read(result)
	switch interrupted := result.TimedOut || stopCtx.Err() != nil; {
	case err == nil && (verdict == "" || verdict.ExitCode() == result.ExitCode):
		return Ending{Result: result}
	case interrupted && result.ExitCode != record.Harness.ExitCode():
		return problem(record.Inconclusive, "It produced no verdict within %v.", result.Took.Round(time.Second))
	case err == nil:
		return problem(record.Harness, "Its verdict %s does not match its exit code %d.", verdict, result.ExitCode)
	}
	return problem(record.Harness, "It produced no verdict, and ended with exit code %d: %s", result.ExitCode,
		cmp.Or(format.LastLine(strings.TrimSpace(string(result.Stderr))), err.Error()))
}
