// Package cli holds what the commands in internal/command and raftlab/commands share: exit codes, usage errors, common
// flags, JSON output, and finding a run by name.
package cli

import (
	"fmt"

	"coup/internal/usage"
)

// The exit codes for errors. Those for verdicts come from record.Verdict.ExitCode.
const (
	ExitUsage   = usage.ExitCode // the command line was wrong; nothing was done
	ExitHarness = 255            // coup itself failed
)

// ExitCode is an error that ends the program with this exit code, without printing anything further.
type ExitCode int

func (e ExitCode) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// UsageError reports an invalid command line or input file. It ends the program with ExitUsage.
type UsageError = usage.Error

// Usagef formats a UsageError.
func Usagef(format string, args ...any) error { return Usage(fmt.Errorf(format, args...)) }

// Usage marks err as a UsageError.
func Usage(err error) error { return usage.Wrap(err) }
