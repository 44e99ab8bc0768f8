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

// The bounds of a program with a bug in it, which may make it turn for ever, or fill the memory.
const (
	mostMemory = 3 << 30          // bytes
	slowest    = 10               // times as long as its processor time a program may take on a busy machine
	grace      = 30 * time.Second // beyond the budget that a program itself keeps to
)

// errEndless says that a program did not end by itself.
var errEndless = errors.New("it did not end")

// runBounded runs a program that has so much processor time, and returns what it said, whatever its exit code. The
// clock alone would take a busy machine for a bug. What ended a program from outside proves nothing, and is an error.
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
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		err = ctx.Err()
	case run.ProcessState.ExitCode() >= 0:
		if errors.As(err, &exit) {
			err = nil
		}
	case bounded.Err() != nil || used > limit*3/4:
		// the kernel counts by ticks when it kills, and used is exact
		err = errEndless
	default:
		err = fmt.Errorf("%s was ended from outside, by %s, which catches no bug", program,
			strings.TrimPrefix(run.ProcessState.String(), "signal: "))
	}
	return out.Bytes(), said.Bytes(), used, err
}

// ask runs a program that answers with JSON.
func ask(ctx context.Context, limit time.Duration, answer any, program string, arguments ...string) error {
	output, complaint, _, err := runBounded(ctx, limit, program, arguments...)
	if err == nil {
		if json.Unmarshal(output, answer) == nil {
			return nil
		}
		err = errors.New("it gave no answer")
	}
	return fmt.Errorf("%s %s: %w: %s", program, strings.Join(arguments, " "), err, format.LastLine(string(complaint)))
}

// inOrder does something with each of some things, a few at a time, and hands out what came of them in their order.
// When ctx ends, no more are begun, and those under way come last.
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
