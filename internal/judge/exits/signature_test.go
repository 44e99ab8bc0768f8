package exits

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/judge/failure"
)

// recordedSignature returns the signature and the identity of an exit after a long life.
func recordedSignature(status, output string) (signature, identity string) {
	output = strings.Repeat("INFO served a request\n", keptLines) + strings.TrimRight(output, "\n")
	i := common.Incident(cluster.Death{Node: "n1", Exit: status, Log: strings.Split(output, "\n")}, atZero)
	d := diagnose(*i.Exit, i.Log, common.Patterns.once(true))
	anomaly := record.Anomaly{Kind: record.AnomalyExit, Nodes: []string{"n1"}, Crash: &d.said}
	found := failure.Group([]checker.Reason{accuse(checker.Violation, anomaly, "n1 exited.", d.excerpt)}, failure.Run{})
	return strings.TrimPrefix(found[0].Signature, "crash: "), d.identity()
}

func TestIncidentsKeepTheSignaturesOfRealCrashes(t *testing.T) {
	paths, _ := filepath.Glob("../crashlog/testdata/logs/tuning/*.txt")
	require.NotEmpty(t, paths)
	for _, path := range paths {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		header, log, _ := strings.Cut(string(text), "\n\n")
		fields := map[string]string{}
		for field := range strings.SplitSeq(header, "\n") {
			name, value, _ := strings.Cut(field, ": ")
			fields[name] = value
		}
		got, _ := recordedSignature(fields["status"], log)
		assert.Equal(t, fields["signature"], got, path)
	}
}

func TestIncidentsKeepTheRootCauseOfALongTrace(t *testing.T) {
	frames := strings.Repeat("\tat a.Framework.call(Framework.java:1)\n", keptLines+50)
	identities := map[string]bool{}
	for _, function := range []string{"a.Log.read", "a.Log.open"} {
		trace := "java.lang.RuntimeException: cannot start\n" + frames +
			"Caused by: java.io.EOFException\n\tat " + function + "(Log.java:1)\n" + frames
		got, identity := recordedSignature("exit status 1", trace)
		require.Equal(t, "java.io.EOFException in "+function, got)
		identities[identity] = true
		structured, _ := recordedSignature("exit status 1", `{"level":"error","stack":`+strconv.Quote(trace)+"}")
		require.Equal(t, got, structured)
	}
	require.Len(t, identities, 2)
}
