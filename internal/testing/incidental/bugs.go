package incidental

import (
	"cmp"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
	"time"

	"coup/checker/record"
)

type bug struct {
	link       string
	signatures []string
	// active returns the periods in which the logs show the bug.
	active func(logs []line) []record.Span
}

var bugs = []bug{
	{
		link: "docs/findings/etcd-snapshot.md",
		signatures: []string{"lost write", "stale value", "not linearizable", "revisions contradict each other",
			"lock held twice", "free lock reported as held", "fencing token did not increase", "replicas diverge"},
		active: lostSnapshots,
	},
	{
		link: "https://github.com/etcd-io/etcd/issues/17223",
		signatures: []string{
			"crash: panic: runtime error: invalid memory address or nil pointer dereference in bbolt.(*Tx).Bucket"},
		active: readsAfterRemoval,
	},
	{
		link:       "https://github.com/hashicorp/raft/issues/612",
		signatures: []string{"node does not recover", "outage"},
		active:     stuckPipelines,
	},
	{
		link:       "https://github.com/hashicorp/raft/issues/697",
		signatures: []string{"node does not recover", "outage"},
		active:     snapshotLoops,
	},
	{
		link:       "https://github.com/hashicorp/raft/issues/696",
		signatures: []string{"outage", "some operations never succeed"},
		active:     endlessTransfers,
	},
	{
		link:       "docs/findings/README.md#membership-bugs-without-a-script",
		signatures: []string{"outage"},
		active:     refusedVoters,
	},
	{
		link:       "https://github.com/hashicorp/raft/issues/695",
		signatures: []string{"term went back"},
		active:     racingHeartbeats,
	},
}

// lostSnapshots finds the starts at which a member of etcd had the index of a snapshot that it had installed, but an
// older revision.
func lostSnapshots(logs []line) (found []record.Span) {
	type state struct{ index, revision uint64 }
	current := map[string]state{}
	installed := map[string]state{}
	for _, l := range logs {
		var entry struct {
			Message  string `json:"msg"`
			Index    uint64 `json:"consistent-index"`
			Revision uint64 `json:"current-rev"`
		}
		if json.Unmarshal([]byte(l.text), &entry) != nil {
			continue
		}
		switch entry.Message {
		case "Skipping snapshot backend":
			current[l.node] = state{index: entry.Index}
		case "kvstore restored": // at a start, and during an installation
			if current[l.node].index >= installed[l.node].index && entry.Revision < installed[l.node].revision {
				found = append(found, record.Span{From: l.at, To: record.Never})
			}
			current[l.node] = state{revision: entry.Revision}
		case "restored mvcc store":
			installed[l.node] = state{entry.Index, current[l.node].revision}
		}
	}
	return found
}

// exitTime is far longer than a member of etcd takes to exit after its removal.
const exitTime = 3 * time.Second

// readsAfterRemoval finds the moments at which a member of etcd panicked in a read while its removal made it stop.
func readsAfterRemoval(logs []line) (found []record.Span) {
	removed := map[string]time.Duration{}
	for _, l := range logs {
		if strings.Contains(l.text, `"msg":"server error","error":"the member has been permanently removed`) {
			removed[l.node] = l.at
		}
		if at, was := removed[l.node]; was && l.at-at <= exitTime && strings.Contains(l.text, "(*baseReadTx).UnsafeRange") {
			found = append(found, record.Span{From: l.at, To: l.at})
		}
	}
	return found
}

var pipelineEvent = regexp.MustCompile(`raft: (pipelining|aborting pipeline) replication: peer="\{\w+ (\S+) `)

// stuckAfter is far longer than a working leader of hashicorp/raft keeps a pipeline after a rejection.
const stuckAfter = 5 * time.Second

// stuckPipelines finds the periods in which a leader of hashicorp/raft kept its pipeline to a follower that had
// failed to append.
func stuckPipelines(logs []line) (found []record.Span) {
	leaders := map[string]string{}         // of the open pipelines, by follower
	rejected := map[string]time.Duration{} // when the follower first failed on that pipeline
	end := func(follower string, at time.Duration) {
		if from, ok := rejected[follower]; ok && at-from >= stuckAfter {
			found = append(found, record.Span{From: from, To: at})
		}
		delete(leaders, follower)
		delete(rejected, follower)
	}
	endAll := func(at time.Duration) {
		for follower := range leaders {
			end(follower, at)
		}
	}
	for _, l := range logs {
		switch event := pipelineEvent.FindStringSubmatch(l.text); {
		case event != nil && event[1] == "pipelining":
			leaders[event[2]] = l.node
		case event != nil && leaders[event[2]] == l.node:
			end(event[2], l.at)
		case strings.Contains(l.text, "raft: entering leader state"):
			endAll(l.at)
		case strings.Contains(l.text, "raft: failed to append to logs") && leaders[l.node] != "" && rejected[l.node] == 0:
			rejected[l.node] = l.at
		}
	}
	endAll(record.Never)
	return found
}

// minLoops is more installations in a row than a follower of hashicorp/raft needs to catch up.
const minLoops = 5

// snapshotLoops finds the periods in which a follower of hashicorp/raft kept installing snapshots, because it rejected
// the entries after each for a stale one in its own log.
func snapshotLoops(logs []line) (found []record.Span) {
	type loop struct {
		record.Span
		rejections int
		installed  bool // since the latest rejection
		reported   int  // its index in found, once it has minLoops rejections
	}
	loops := map[string]*loop{}
	for _, l := range logs {
		current := loops[l.node]
		switch {
		case strings.Contains(l.text, "raft: Installed remote snapshot"):
			if current == nil {
				current = &loop{From: l.at}
				loops[l.node] = current
			}
			current.installed = true
		case current == nil:
		case strings.Contains(l.text, "raft: clearing log suffix"): // the stale entries are gone
			delete(loops, l.node)
		case current.installed && rejectsForStaleLog(l.text):
			current.installed = false
			current.rejections++
			if current.rejections == minLoops {
				current.reported = len(found)
				found = append(found, current.Span)
			}
			if current.rejections >= minLoops {
				found[current.reported].To = l.at
			}
		}
	}
	return found
}

var missingEntry = regexp.MustCompile(`raft: failed to get previous log: previous-index=(\d+) last-index=(\d+)`)

// rejectsForStaleLog reports whether a follower rejected entries although its log reaches past them. It has a stale
// entry at their place, or has compacted that.
func rejectsForStaleLog(text string) bool {
	if indexes := missingEntry.FindStringSubmatch(text); indexes != nil {
		previous, _ := strconv.Atoi(indexes[1]) // they are digits
		last, _ := strconv.Atoi(indexes[2])
		return previous < last
	}
	return strings.Contains(text, "raft: previous log term mis-match")
}

var (
	configuration = regexp.MustCompile(`raft: updating configuration: .* servers="(.*)"`)
	refusedVote   = regexp.MustCompile(`vote request since node is not (?:in configuration|a voter): from=(\S+)`)
	voterAddress  = regexp.MustCompile(`Suffrage:Voter ID:\S+ Address:([^}]+)`)
)

// refusedVoters finds the periods without an elected leader in which a node of hashicorp/raft kept refusing its vote to
// a voter, because it had missed the change that made the candidate one.
func refusedVoters(logs []line) (found []record.Span) {
	var voters map[string]bool // by address, in the latest configuration of a leader
	var refusals record.Span
	end := func() {
		if refusals.Length() >= stuckAfter {
			found = append(found, refusals)
		}
		refusals = record.Span{}
	}
	for _, l := range logs {
		if change := configuration.FindStringSubmatch(l.text); change != nil {
			voters = map[string]bool{}
			for _, voter := range voterAddress.FindAllStringSubmatch(change[1], -1) {
				voters[voter[1]] = true
			}
		}
		if refusal := refusedVote.FindStringSubmatch(l.text); refusal != nil && voters[refusal[1]] {
			refusals = record.Span{From: cmp.Or(refusals.From, l.at), To: l.at}
		}
		if strings.Contains(l.text, "raft: entering leader state") {
			end()
		}
	}
	end()
	return found
}

var (
	electionEvent = regexp.MustCompile(`raft: (voting for self|election won): term=(\d+)`)
	followed      = regexp.MustCompile(`raft: entering follower state: .* leader-id=(\S+)`)
)

// racingHeartbeats finds the moments at which a node of hashicorp/raft had just voted for itself, and then followed the
// leader of an earlier term. Only a heartbeat that was accepted before that vote, and handled after it, does that.
func racingHeartbeats(logs []line) (found []record.Span) {
	campaigns, won := map[string]int{}, map[string]int{}
	for _, l := range logs {
		if event := electionEvent.FindStringSubmatch(l.text); event != nil {
			term, _ := strconv.Atoi(event[2]) // it has only digits
			campaigns[l.node] = term
			if event[1] == "election won" {
				won[l.node] = term
			}
		}
		if leader := followed.FindStringSubmatch(l.text); leader != nil {
			if term := won[leader[1]]; term > 0 && term < campaigns[l.node] {
				found = append(found, record.Span{From: l.at, To: l.at})
			}
			delete(campaigns, l.node)
		}
	}
	return found
}

// endlessTransfers finds the periods in which a leader of hashicorp/raft refused requests because of a transfer that
// had ended with an earlier leadership of that node.
func endlessTransfers(logs []line) (found []record.Span) {
	deposed := map[string]bool{} // the node's latest transfer ended with the loss of its leadership
	leads := map[string]time.Duration{}
	for _, l := range logs {
		switch {
		case strings.Contains(l.text, "raft: starting leadership transfer"):
			deposed[l.node] = false
		case strings.Contains(l.text, "raft: lost leadership during transfer"):
			deposed[l.node] = true
			delete(leads, l.node)
		case strings.Contains(l.text, "raft: entering leader state"):
			leads[l.node] = l.at
		case strings.Contains(l.text, "raft: leadership transfer in progress") && deposed[l.node]:
			if since, again := leads[l.node]; again && l.at-since >= stuckAfter {
				found = append(found, record.Span{From: since, To: l.at})
			}
		}
	}
	return found
}
