package terminal

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/run/runner"
)

var escape = regexp.MustCompile(`\x1b\[[0-9;]*[A-Za-z]`)

// Catches a live line that wraps, which cannot be redrawn and fills the screen.
func TestLiveTerminal(t *testing.T) {
	for _, width := range []int{20, 40, 80, 200} {
		var out bytes.Buffer
		term := &Terminal{Out: &out, Live: true, Color: true, Width: func() int { return width }}
		term.Step(runner.Step{Name: "start 5 nodes", Detail: strings.Repeat("long ", 50), State: runner.StepUnderWay})
		term.Progress(runner.Progress{Now: time.Hour, Left: time.Hour, OK: 123456789, Fail: 12345, Info: 1234, Rate: 12345,
			Leader: "n12", Term: 123, Fault: "isolate-leader n12"})
		require.NotContains(t, out.String(), "\n")
		for line := range strings.SplitSeq(out.String(), "\r") {
			require.Less(t, utf8.RuneCountInString(escape.ReplaceAllString(line, "")), width)
		}
		term.Note(0, "permanent")
		require.True(t, strings.HasSuffix(out.String(), "\n"))
		require.Contains(t, out.String(), "\r\x1b[2K", "the live line is taken away before what is permanent")
	}
}

// Catches numbers that are formatted misleadingly.
func TestWords(t *testing.T) {
	require.Equal(t, "1 ok  0 fail  0 info  0/s  no leader", progressLine(runner.Progress{OK: 1}))
	require.Equal(t, "1 ok  0 fail  0 info  0/s", progressLine(runner.Progress{OK: 1, Unsaid: true}))
	require.Equal(t, "1:05", clock(64001*time.Millisecond))
	require.Equal(t, "ab…", format.Shorten("abcdef", 3))
}

// Catches an order of reasons that hides the original cause, or mixes the reasons for different verdicts.
func TestForemost(t *testing.T) {
	hole := record.Reason{Verdict: record.Inconclusive, Checker: checker.NameCoverage}
	interrupt := record.Reason{Verdict: record.Inconclusive, Checker: runner.NameRun}
	broken := record.Reason{Verdict: record.Violation, Checker: checker.NameLinearizability}
	require.Equal(t, []record.Reason{broken, interrupt, hole}, foremost([]record.Reason{broken, hole, interrupt}))
}
