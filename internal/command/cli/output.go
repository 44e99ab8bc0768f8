package cli

import (
	"errors"
	"fmt"
	"os"

	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/results/rundir"
	"coup/internal/secret"
)

// JSONUsage is the help text of --json for commands that run or check something.
const JSONUsage = "print the result as JSON, and all other output to standard error"

// HumanOutput returns the file for progress and verdicts: standard error with --json, and otherwise standard output.
func HumanOutput(asJSON bool) *os.File {
	if asJSON {
		return os.Stderr
	}
	return os.Stdout
}

// PrintJSON prints v to standard output as JSON.
func PrintJSON(v any) error { return rundir.EncodeJSON(os.Stdout, v) }

// Finish ends a command that has printed its verdict, and returns the matching ExitCode, or nil for a pass. With asJSON
// it first prints result. unwritten is a failure to save the results: it turns the verdict into a harness error, unless
// it is a violation.
func Finish(verdict record.Verdict, unwritten error, asJSON bool, result any) error {
	if asJSON {
		unwritten = errors.Join(unwritten, PrintJSON(result))
	}
	if unwritten != nil {
		Warnf("%v", unwritten)
		verdict = record.Worst(verdict, record.Harness)
	}
	if code := verdict.ExitCode(); code != 0 {
		return ExitCode(code)
	}
	return nil
}

// maxMessage limits the length of a message on standard error, in bytes. Errors may quote the output of other programs.
const maxMessage = 64 << 10

// Warnf prints a "coup: ..." line to standard error. Control characters in it are escaped.
func Warnf(layout string, args ...any) {
	text := secret.Redact(fmt.Sprintf(layout, args...))
	if len(text) > maxMessage {
		text = text[:maxMessage/2] + " [...] " + text[len(text)-maxMessage/2:]
	}
	fmt.Fprintln(os.Stderr, "coup:", format.Visible(text))
}
