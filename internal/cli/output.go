package cli

import (
	"errors"
	"fmt"
	"os"

	"coup/checker"
	"coup/internal/format"
	"coup/internal/report"
)

// JSONUsage is what --json does to a command that runs or judges something.
const JSONUsage = "print the result as JSON; all else goes to standard error"

// HumanOutput is where a command tells people how it goes.
func HumanOutput(asJSON bool) *os.File {
	if asJSON {
		return os.Stderr
	}
	return os.Stdout
}

// PrintJSON prints a result for programs.
func PrintJSON(v any) error { return report.EncodeJSON(os.Stdout, v) }

// Finish is how a command ends that has told people its verdict. Programs are told the result, if they are to have it.
// What could not be written is told after it, and hides no stronger verdict.
func Finish(verdict checker.Verdict, unwritten error, asJSON bool, result any) error {
	if asJSON {
		unwritten = errors.Join(unwritten, PrintJSON(result))
	}
	if unwritten != nil {
		Warnf("%v", unwritten)
		verdict = checker.Worst(verdict, checker.Harness)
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
	text := fmt.Sprintf(layout, args...)
	if len(text) > maxMessage {
		text = text[:maxMessage/2] + " [...] " + text[len(text)-maxMessage/2:]
	}
	fmt.Fprintln(os.Stderr, "coup:", format.Visible(text))
}
