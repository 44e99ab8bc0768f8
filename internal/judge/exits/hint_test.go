package exits

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

func TestAStartCommandThatWorksOnlyOnce(t *testing.T) {
	const mkdir = "mkdir: cannot create directory '/data/db': File exists"
	for name, c := range map[string]struct {
		*story
		hinted bool
	}{
		"mkdir":             {restarted().thrice(15, mkdir), true},
		"initdb":            {restarted().thrice(15, `initdb: error: directory "pg" exists but is not empty`), true},
		"run ended":         {restarted().fails(15, mkdir), true},
		"another error":     {restarted().thrice(15, "bad checksum"), false},
		"restarted earlier": {restarted().serves(15).kill(20).thrice(25, mkdir), false},
		"while it served":   {serving().fails(5, mkdir), false},
		"never served":      {fresh().thrice(1, mkdir), false},
	} {
		reason := c.rules.Judge(c.Evidence).Reasons[0]
		require.Equal(t, c.hinted, strings.Contains(reason.Text+reason.Hint, "works twice"), "%s: %+v", name, reason)
	}
}

func TestAJoinerThatStartedTooEarly(t *testing.T) {
	hint := func(node, line string) string {
		var e exit
		e.Node = node
		e.Log = []string{line}
		return hintAtJoin(&e)
	}
	require.Contains(t, hint("n2", "failed to join node at n1: EOF"), "formation.join")
	require.Empty(t, hint("n2", "flag provided but not defined: -join"))
	require.Empty(t, hint("n1", "connection refused"))
}

func TestASpareNodeThatExitsDoesNotEndTheRun(t *testing.T) {
	rules := Rules{Members: []string{"n1", "n2", "n3"}}
	for node, want := range map[string]record.Verdict{"n3": record.Harness, "n4": record.Inconclusive} {
		reaction := rules.React(record.Evidence{Incidents: []record.Incident{{Kind: record.IncidentExit, Node: node,
			At: 1, Exit: &record.Exit{Status: "exit status 2"}, Log: []string{"unknown flag: join"}}}})
		require.Equal(t, want, reaction.Reason.Verdict, node)
		require.Equal(t, want == record.Harness, reaction.EndsRun, node)
	}
}

func TestARefusedRenameIsExplained(t *testing.T) {
	hint := func(line string) string {
		var e exit
		e.Log = []string{line}
		reason := record.Reason{Verdict: record.Harness, Text: "n1 exited."}
		hintAtRename(&reason, &e)
		return reason.Text
	}
	require.Contains(t, hint("OSError: [Errno 18] Invalid cross-device link: 'logs' -> 'logs.1'"), "overlay")
	require.Equal(t, "n1 exited.", hint("no such file: logs"))
}
