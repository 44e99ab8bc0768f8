package clusters

import (
	"slices"

	"coup/checker"
	"coup/checker/record"
)

// A rare bug passes its confirmations too. So refused writes or fewer nodes explain a failure only if it comes and goes
// with them: it must recur in every confined replay.

// mayNeedWrites reports whether refused writes can explain all that went wrong. They may stop a correct system, but
// cannot make it return wrong data.
func (c Cluster) mayNeedWrites() bool {
	return c.Role == Additional && len(c.Outside) > 0 && !c.returnedWrongData()
}

func (c Cluster) returnedWrongData() bool {
	return !c.neverServed() && slices.ContainsFunc(c.adverse(), func(r record.Reason) bool {
		return r.Verdict == record.Violation && r.Checker != checker.NameProcesses
	})
}

// MayNeedNodes reports whether the smaller size can explain all that went wrong. Settings that need more nodes keep a
// cluster from forming, or from serving until a lost node is back. Only then do its confined replays keep that size.
func (c Cluster) MayNeedNodes() bool { return c.Smaller && c.neverServed() || c.mayOnlyLackQuorum() }

func (c Cluster) mayOnlyLackQuorum() bool {
	return c.Smaller && !slices.ContainsFunc(c.adverse(), func(r record.Reason) bool { return !c.mayLackQuorum(r) })
}

// recurrencesNeeded returns in how many confined replays a failure must recur. A replay of an outage takes long.
func (c Cluster) recurrencesNeeded() int {
	switch {
	case !c.mayOnlyLackQuorum():
		return 2
	case c.failed():
		return 1
	}
	return 0
}

// confinedReplays returns a cluster's confined replays, including any that it shares with others that failed alike.
func (r Run) confinedReplays(of Cluster) []Cluster {
	return slices.DeleteFunc(r.replays(of, Confined), func(c Cluster) bool {
		return c.Confirms != of.Number && !c.failsLike(of)
	})
}

// mayBeExplained reports whether a condition of the cluster can cause its failure, and no replay has refuted that.
func (r Run) mayBeExplained(of Cluster) bool {
	return (of.mayNeedWrites() || of.MayNeedNodes()) &&
		!slices.ContainsFunc(r.confinedReplays(of), func(c Cluster) bool { return !c.failsLike(of) })
}

// explained reports whether a condition of the cluster is known to cause failures like its own.
func (r Run) explained(c Cluster) bool {
	return r.mayBeExplained(c) && len(r.confinedReplays(c)) >= c.recurrencesNeeded()
}

// failsLike reports whether a replay has failed in the same way as a cluster, and in no other.
func (c Cluster) failsLike(of Cluster) bool {
	switch own, want := c.adverse(), of.adverse(); {
	case len(own) == 0 || len(want) == 0:
		return false
	case of.mayOnlyLackQuorum():
		return c.failed() && c.mayOnlyLackQuorum()
	default:
		return own[0].Checker == want[0].Checker && c.showsAllOf(of) && of.showsAllOf(c)
	}
}

func (c Cluster) showsAllOf(other Cluster) bool {
	return !slices.ContainsFunc(other.Report.DistinctFailures, func(want checker.Failure) bool { return !c.shows(want) })
}

// ruleConfined is Rule for a confined replay. The ruling on the original covers a failure that it repeats.
func (r Run) ruleConfined(c Cluster) Ruling {
	repeats := func(of Cluster) bool { return of.Number == c.Confirms && c.failsLike(of) }
	if len(c.adverse()) == 0 || slices.ContainsFunc(r.Clusters, repeats) {
		return Ruling{Unneeded, "it only tested whether confinement or size causes a failure"}
	}
	return Ruling{Open, "it was a replay whose nodes could not write outside {data}"}
}
