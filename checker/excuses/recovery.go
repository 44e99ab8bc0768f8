package excuses

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/record"
	"coup/internal/faultspec"
	"coup/internal/format"
)

const (
	// ResumeTime is how long a cluster may take to react to a change, in addition to its failover time.
	ResumeTime = 3 * time.Second
	// NoticeTime is how long status requests may take to show that a role has changed.
	NoticeTime = 2 * time.Second
	// maxBackoff is the longest time for which TCP waits between two retransmissions.
	maxBackoff = 2 * time.Minute
)

// A recovery holds the times by which the cluster must have reached each of the [Stages] after a fault. All are Never
// if the fault was not healed.
type recovery struct {
	reconnected, restarted, recovered time.Duration
	up                                time.Duration // the nodes have started, and the cluster has restarted
}

// Stages returns the name and the definition of each stage of a recovery, for the reference.
func Stages() [][2]string {
	return [][2]string{
		{"started", "A node that got a new process has served again, or its `ready` time has passed."},
		{"reconnected", fmt.Sprintf("As much time has passed as the fault cut or degraded links, or %s. TCP may wait "+
			"that long to retransmit.", format.Short(maxBackoff))},
		{"restarted", "If the fault may have left no quorum, the time that the system declares for a restart has passed, " +
			"and the nodes can reconnect within the limit on outages."},
		{"recovered", fmt.Sprintf("The nodes have reconnected, and %s and the `failover` time have passed since they "+
			"started and the cluster restarted.", format.Short(ResumeTime))},
	}
}

func (t *Timeline) recoveryFrom(f record.Fault) recovery {
	r := recovery{f.Cleared, f.Cleared, f.Cleared, f.Cleared}
	if f.Cleared == record.Never {
		return r
	}
	if len(f.Cut) > 0 {
		r.reconnected += min(f.Cleared-f.Begun, maxBackoff)
	}
	if !t.KeepsQuorum(f) {
		r.restarted = max(f.Cleared+t.Limits.Restart, r.reconnected-t.Limits.MaxOutage)
	}
	r.up = r.restarted
	for _, starting := range t.Starts() {
		if starting.FaultID == f.ID && starting.From == f.Cleared {
			r.up = max(r.up, starting.To)
		}
	}
	r.recovered = max(r.reconnected, r.up+ResumeTime+t.Limits.Failover)
	for _, action := range f.Actions {
		part := t.recoveryFrom(action)
		r.recovered = max(r.recovered, part.recovered)
		r.up = max(r.up, part.up)
	}
	return r
}

// RecoveredAt returns the time by which the cluster must have recovered from a fault, or Never if that was not healed.
func (t *Timeline) RecoveredAt(f record.Fault) time.Duration { return t.recoveryFrom(f).recovered }

// UpAt returns the time by which the nodes must have started, and the cluster restarted, after all healed faults.
func (t *Timeline) UpAt() (latest time.Duration) {
	for _, f := range t.attempted() {
		if up := t.recoveryFrom(f).up; up != record.Never {
			latest = max(latest, up)
		}
	}
	return latest
}

// Starts returns the periods in which a node was starting after a fault.
func (t *Timeline) Starts() []record.Excuse { return t.grantsOf(ruleStarting) }

func startingNodes(t *Timeline) (all []record.Excuse) {
	for _, f := range t.attempted() {
		if t.Limits.Start == 0 || f.Cleared == record.Never {
			continue
		}
		// A fault may also restart nodes that its record does not show as dead, in a later step or when it is healed.
		nodes := f.Targets
		if f.Unclear {
			nodes = t.Limits.Members
		}
		for _, node := range nodes {
			silent := t.Silent(node, record.Span{From: f.Cleared, To: f.Cleared + ResumeTime})
			if !Kills(f, node) && !(silent && t.restarts(f, node)) {
				continue
			}
			if until := min(t.ServedAt(node, f.To), f.Cleared+t.Limits.Start); until > f.Cleared {
				all = append(all, because(f, node, f.Cleared, until))
			}
		}
	}
	return all
}

// restarts reports whether a node got a new process during a fault: it was seen to exit, or the fault's own steps stop
// and start nodes. A node that merely stops responding is not starting.
func (t *Timeline) restarts(f record.Fault, node string) bool {
	exited := slices.ContainsFunc(t.Incidents, func(i record.Incident) bool {
		return i.Exit != nil && i.Node == node && f.Begun <= i.At && i.At <= later(f.Cleared, reactionTime)
	})
	if exited || Kills(f, node) || slices.Contains(f.TriggerKills, node) {
		return true
	}
	if f.Scripted && len(t.Endpoints) == 0 { // its commands cannot end a server unseen
		return false
	}
	return f.Effect.Process == faultspec.ProcessKilled || !f.Custom && f.Effect.Files == faultspec.FilesModified ||
		f.Voters != nil || f.Membership != nil
}
