package scenario

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// tutorial is the page that contains the session transcripts.
const tutorial = "../../docs/node/repl.md"

const (
	indent = "    "
	prompt = indent + "coup> "
)

// Catches a tutorial whose output is out of date. Every line typed at a prompt is executed, in one session until the
// page starts another, and the output must match the page. The -update flag rewrites the page.
func TestTutorial(t *testing.T) {
	data, err := os.ReadFile(tutorial)
	require.NoError(t, err)
	played, saved := play(string(data))
	if *update {
		require.NoError(t, os.WriteFile(tutorial, []byte(played), 0o644))
	} else {
		require.Equal(t, played, string(data), "go test ./scenario -run Tutorial -update")
	}
	require.Len(t, saved, 1)
	for name, text := range saved {
		sc, err := Parse(name, text.String())
		require.NoError(t, err)
		r := sc.Run(Options{})
		require.True(t, r.Passed, r.Error)
	}
}

// play executes the prompts on a page. It returns the page with their actual output, and the files that were saved.
func play(page string) (played string, saved shelf) {
	saved = shelf{}
	s := NewSession(saved)
	var b strings.Builder
	shown := false // true within old output, which is replaced
	for line := range strings.Lines(page) {
		typed, isPrompt := strings.CutPrefix(line, prompt)
		switch {
		case isPrompt:
			b.WriteString(line)
			b.WriteString(shows(s, typed))
			shown = true
		case shown && strings.HasPrefix(line, indent):
		default:
			shown = false
			b.WriteString(line)
		}
		if line == indent+"$ bin/coup repl\n" {
			s.Close()
			s = NewSession(saved)
		}
	}
	s.Close()
	return b.String(), saved
}

// shows returns the terminal output of a line, indented.
func shows(s *Session, line string) string {
	output, err := s.Do(line)
	if err != nil {
		output += err.Error() + "\n" + err.(*Error).State
	}
	var b strings.Builder
	for line := range strings.Lines(output) {
		b.WriteString(indent + line)
	}
	return b.String()
}
