package incidental

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster/nodelog"
	"coup/internal/results/rundir"
)

const (
	lostSnapshot = `n2 {"msg":"kvstore restored","current-rev":227}
n2 {"msg":"restored mvcc store","consistent-index":245}
n2 {"msg":"Skipping snapshot backend","consistent-index":245,"snapshot-index":245}
n2 {"msg":"kvstore restored","current-rev":59}
`
	removal = `n1 {"msg":"server error","error":"the member has been permanently removed from the cluster"}
`
	panickingRead = " go.etcd.io/etcd/server/v3/storage/backend.(*baseReadTx).UnsafeRange(0x22ab7c16e9b0)\n"
	stuckPipeline = `n1 [INFO]  raft: pipelining replication: peer="{Voter n3 10.77.0.13:7000}"
n3 [ERROR] raft: failed to append to logs: error="input/output error"
`
	reinstall = `n3 [INFO]  raft: Installed remote snapshot
n3 [WARN]  raft: previous log term mis-match: ours=2 remote=3
`
	compacted = `n3 [INFO]  raft: Installed remote snapshot
n3 [WARN]  raft: failed to get previous log: previous-index=2216 last-index=2521 error="log not found"
`
	addition = `n1 [INFO]  raft: updating configuration: command=AddVoter servers="[{Suffrage:Voter ID:n4 Address:a:7}]"
`
	refusal = `n3 [WARN]  raft: rejecting pre-vote request since node is not in configuration: from=a:7
`
	reelection = `n1 [DEBUG] raft: lost leadership during transfer (expected)
n1 [INFO]  raft: entering leader state
`
	lateHeartbeat = `n3 [INFO]  raft: election won: term=11 tally=3
n4 [DEBUG] raft: voting for self: term=12 id=n4
n4 [INFO]  raft: entering follower state: follower="Node at a:7 [Follower]" leader-address=b:7 leader-id=n3
`
	inTransfer = "n1 [DEBUG] raft: leadership transfer in progress\n"
	abort      = ` [INFO]  raft: aborting pipeline replication: peer="{Voter n3 10.77.0.13:7000}"` + "\n"
)

// store writes a run whose nodes log one line per second, beginning after a minute.
func store(t *testing.T, results, logs string, failures ...checker.Failure) {
	started := time.Unix(1e9, 0)
	run, err := rundir.Create(results, rundir.Info{Started: started, Clock: started})
	require.NoError(t, err)
	require.NoError(t, run.Close())
	at := started.Add(time.Minute)
	for l := range strings.Lines(logs) {
		node, text, _ := strings.Cut(l, " ")
		log, err := nodelog.Open(filepath.Join(run.Dir(), "nodes", node), "node.log", 1)
		require.NoError(t, err)
		require.NoError(t, log.Add(at, []byte(text)))
		require.NoError(t, log.Close())
		at = at.Add(time.Second)
	}
	report := checker.Report{Verdict: record.Violation, DistinctFailures: failures}
	require.NoError(t, rundir.WriteVerdict(run.Dir(), report))
}

func TestAFailureNeedsTheSignatureAndTheMechanism(t *testing.T) {
	lost := checker.Failure{Signature: "lost write", At: 64 * time.Second}
	outage := checker.Failure{Signature: "outage", At: lost.At}
	wentBack := checker.Failure{Signature: "term went back", At: lost.At}
	crash := checker.Failure{At: lost.At,
		Signature: "crash: panic: runtime error: invalid memory address or nil pointer dereference in bbolt.(*Tx).Bucket"}
	mixed := checker.Failure{Signature: lost.Signature, Variants: []checker.Variant{{Signature: "vote changed"}}}
	for name, c := range map[string]struct {
		logs    string
		failure checker.Failure
		known   bool
	}{
		"lost snapshot":       {lostSnapshot, lost, true},
		"kept snapshot":       {strings.Replace(lostSnapshot, ":59", ":227", 1), lost, false},
		"older index":         {strings.Replace(lostSnapshot, ":245,", ":68,", 1), lost, false},
		"other signature":     {lostSnapshot, outage, false},
		"other variant":       {lostSnapshot, mixed, false},
		"earlier failure":     {lostSnapshot, checker.Failure{Signature: lost.Signature, At: time.Second}, false},
		"read after removal":  {removal + "n1" + panickingRead, crash, true},
		"another's removal":   {removal + "n2" + panickingRead, crash, false},
		"stuck pipeline":      {stuckPipeline, outage, true},
		"aborted pipeline":    {stuckPipeline + "n1" + abort, outage, false},
		"another's pipeline":  {stuckPipeline + "n2" + abort, outage, true},
		"new leader":          {stuckPipeline + "n2 raft: entering leader state\n", outage, false},
		"snapshot loop":       {strings.Repeat(reinstall, minLoops), outage, true},
		"compacted stale log": {strings.Repeat(compacted, minLoops), outage, true},
		"short log":           {strings.Repeat(strings.Replace(compacted, "2521", "2100", 1), minLoops), outage, false},
		"a few snapshots":     {strings.Repeat(reinstall, minLoops-1), outage, false},
		"repaired logs":       {strings.Repeat(reinstall+"n3 raft: clearing log suffix\n", minLoops), outage, false},
		"refused voter":       {addition + strings.Repeat(refusal, 6), outage, true},
		"refused learner":     {strings.Replace(addition, ":Voter", ":Nonvoter", 1) + strings.Repeat(refusal, 6), outage, false},
		"elected anyway":      {addition + strings.Repeat(refusal+"n2 raft: entering leader state\n", 6), outage, false},
		"late heartbeat":      {lateHeartbeat, wentBack, true},
		"lost election":       {strings.Replace(lateHeartbeat, "term=11", "term=12", 1), wentBack, false},
		"endless transfer":    {reelection + strings.Repeat(inTransfer, 6), outage, true},
		"new transfer": {reelection + "n1 raft: starting leadership transfer\n" + strings.Repeat(inTransfer, 6), outage,
			false},
		"built-in entry": {"", checker.Failure{Known: "link"}, true},
	} {
		results := t.TempDir()
		store(t, results, c.logs, c.failure)
		_, err := Explain(results, time.Time{})
		require.Equal(t, c.known, err == nil, "%s: %v", name, err)
	}
}

func TestAKnownBugExcusesNoOtherRun(t *testing.T) {
	results := t.TempDir()
	lost := checker.Failure{Signature: "lost write"}
	store(t, filepath.Join(results, "a"), lostSnapshot, lost)
	_, err := Explain(results, time.Now().Add(time.Hour))
	require.ErrorContains(t, err, "no run")
	store(t, filepath.Join(results, "b"), "", lost)
	_, err = Explain(results, time.Time{})
	require.ErrorContains(t, err, "no known bug")
}
