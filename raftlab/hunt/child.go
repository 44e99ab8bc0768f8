package hunt

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"os/exec"
	"strings"
	"time"

	"coup/internal/format"
	"coup/internal/process"
)

// Resource limits for a mutant program, which may loop forever or exhaust memory.
const (
	mostMemory = 3 << 30          // bytes
	slowest    = 10               // wall-clock limit, as a multiple of the CPU limit
	grace      = 30 * time.Second // added to a budget that the program enforces itself
)

// errEndless reports that a program exceeded its time limit.
var errEndless = errors.New("it did not finish")

// runBounded runs a program with a CPU time limit, and returns its standard output and standard error whatever its exit
// code. A wall-clock limit alone would mistake a busy machine for a bug. If the program is killed from outside, the
// result proves nothing and is an error.
func runBounded(ctx context.Context, limit time.Duration, program string, arguments ...string) (
	output, complaint []byte, used time.Duration, err error,
) {
	bounded, cancel := context.WithTimeout(ctx, slowest*limit)
	defer cancel()
	run := exec.CommandContext(bounded, program, arguments...)
	var out, said bytes.Buffer
	run.Stdout, run.Stderr = &out, &said
	if err := run.Start(); err != nil {
		return nil, nil, 0, fmt.Errorf("run %s: %w", program, err)
	}
	process.LimitMemory(run.Process, mostMemory)
	process.LimitTime(run.Process, limit)
	err = run.Wait()
	used = run.ProcessState.UserTime() + run.ProcessState.SystemTime()
	switch {
	case ctx.Err() != nil:
		err = ctx.Err()
	case run.ProcessState.ExitCode() >= 0 || process.Aborted(run.ProcessState):
		if _, ok := errors.AsType[*exec.ExitError](err); ok {
			err = nil
		}
	case bounded.Err() != nil || used > limit*3/4:
		// The kernel enforces the limit in clock ticks, whereas used is exact.
		err = errEndless
	default:
		err = fmt.Errorf("%s was stopped from outside (%s), which does not count as a detection", program,
			strings.TrimPrefix(run.ProcessState.String(), "signal: "))
	}
	return out.Bytes(), said.Bytes(), used, err
}

// runJSON runs a program and decodes its JSON output into answer.
func runJSON(ctx context.Context, limit time.Duration, answer any, program string, arguments ...string) error {
	output, complaint, _, err := runBounded(ctx, limit, program, arguments...)
	if err == nil {
		if json.Unmarshal(output, answer) == nil {
			return nil
		}
		err = errors.New("it printed no result")
	}
	return fmt.Errorf("%s %s: %w: %s", program, strings.Join(arguments, " "), err, format.LastLine(string(complaint)))
}

// inOrder calls do for each item, at most jobs at a time, and yields the results in input order. Once ctx is done it
// starts no more calls, but still yields the results of those in progress.
func inOrder[T, R any](ctx context.Context, jobs int, things []T, do func(T) R) iter.Seq[R] {
	return func(yield func(R) bool) {
		results := make([]chan R, len(things))
		for i := range results {
			results[i] = make(chan R, 1)
		}
		places := make(chan struct{}, jobs)
		go func() {
			for i, thing := range things {
				places <- struct{}{}
				go func() {
					if ctx.Err() == nil {
						results[i] <- do(thing)
					}
					close(results[i])
					<-places
				}()
			}
		}()
		for _, r := range results {
			if one, done := <-r; done && !yield(one) {
				return
			}
		}
	}
}
