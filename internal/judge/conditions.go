package judge

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge/failure"
	"coup/nemesis"
)

// This file has the doubts about conditions under which a correct system looks broken.

// rivalNotice is how long new connections may have reached another primary before coup noticed it.
const rivalNotice = 5 * time.Second

// mayFollow reports whether a reason is a failure that did not show before a time.
func mayFollow(r record.Reason, since time.Duration) bool {
	return failure.IsSymptom(r) && (r.Anomaly == nil || r.Anomaly.At == 0 || r.Anomaly.At >= since)
}

// doubtUnseenSyncs makes failures inconclusive if they follow a power loss that may have discarded synced data.
func doubtUnseenSyncs(events []nemesis.Event, report *checker.Report) {
	for _, loss := range powerLosses(events) {
		if loss.UnseenSyncs {
			castDoubt(report, func(r record.Reason) bool { return mayFollow(r, loss.at) }, doubt.UnseenSyncs,
				"The program may have called sync(2) or syncfs(2), which coup cannot follow here. Repeat the run with "+
					"--env netns on amd64 or arm64, as root on the Docker host without --disk-helper, or with "+
					"--lose-unsynced=false.")
			return
		}
	}
}

// doubtRivalPrimaries makes a violation of a declared guarantee inconclusive if it concerns a period in which an
// endpoint led to two primaries. The failover that would allow a loss then has no known time.
func doubtRivalPrimaries(observations []record.Observation, report *checker.Report) {
	for i, o := range observations {
		if o.Rival == "" {
			continue
		}
		until := record.Never
		ends := func(later record.Observation) bool { return later.Node == o.Node && later.Rival == "" }
		if n := slices.IndexFunc(observations[i:], ends); n >= 0 {
			until = observations[i+n].Time
		}
		concerns := func(r record.Reason) bool {
			return r.Checker == checker.NameConsistency && mayFollow(r, o.Asked-rivalNotice) &&
				(r.Anomaly == nil || r.Anomaly.Since <= until)
		}
		castDoubt(report, concerns, doubt.RivalPrimary, fmt.Sprintf("At %s, new connections to %s reached another primary "+
			"(%s) than the open ones (%s). Make the proxy close its connections at a failover, or list each server in "+
			"--endpoints.", inSeconds(o.Time), o.Node, o.Rival, o.Server))
	}
}

// doubtDelayedReplica makes the failure of the final reads inconclusive if a replica may not have the last changes yet.
func doubtDelayedReplica(ops []history.Op, report *checker.Report) {
	for _, op := range ops {
		if why, delayed := strings.CutPrefix(op.Error, history.ErrorDelayedReplica+": "); delayed {
			unread := func(r record.Reason) bool {
				return r.Verdict == record.Unavailable && r.Anomaly != nil && r.Anomaly.Kind == record.AnomalyOperationOutage
			}
			castDoubt(report, unread, doubt.DelayedReplica, "The replicas could not be compared, because "+why+
				". Remove the delay, or set --op-timeout above it.")
			return
		}
	}
}
