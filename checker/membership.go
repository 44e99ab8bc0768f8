package checker

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"coup/checker/doubt"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history/membership"
	"coup/internal/format"
)

// NameMembership names the checker of membership requests.
const NameMembership = "membership"

// checkMembership checks the membership requests that each fault recorded, as one linearizable object.
func checkMembership(faults []record.Fault) (finding record.Finding) {
	var sum membership.Stats
	for _, f := range faults {
		if f.Membership == nil {
			continue
		}
		err := f.Membership.Check()
		if violation, ok := errors.AsType[*membership.Violation](err); ok {
			finding.Add(record.Anomaly{Kind: record.AnomalyMembership, Nodes: []string{violation.Listing.Node},
				At: violation.Listing.Return}, "%s.", "M"+strings.TrimPrefix(violation.Error(), "m"))
		} else if err != nil {
			record.AddDoubt(&finding, doubt.Undecided,
				fmt.Sprintf("The requests of %s at %s were not checked: %v.", f.Name, hist.Time(f.Begun), err))
		}
		s := f.Membership.Stats()
		sum.OK, sum.Refused, sum.Unknown = sum.OK+s.OK, sum.Refused+s.Refused, sum.Unknown+s.Unknown
		sum.Overlapping, sum.Interrupted = sum.Overlapping+s.Overlapping, sum.Interrupted+s.Interrupted
		sum.Listings += s.Listings
	}
	if sum.Listings == 0 {
		finding.Unknown = append(finding.Unknown,
			"No member listing succeeded after the membership changes, so they were not checked.")
	}
	finding.Summary = fmt.Sprintf("%s (%d ok, %d refused, %d unknown; %d overlapping), %s, %s during a change; %s.",
		format.Of(sum.OK+sum.Refused+sum.Unknown, "change"), sum.OK, sum.Refused, sum.Unknown, sum.Overlapping,
		format.Of(sum.Listings, "listing"), format.Of(sum.Interrupted, "leader failure"),
		format.Of(len(finding.Broken), "violation"))
	return finding
}

var membershipRow = row{
	name: NameMembership,
	applies: func(j checkState) bool {
		return slices.ContainsFunc(j.evidence.Faults, func(f record.Fault) bool { return f.Membership != nil })
	},
	conclude: func(j checkState) (string, []record.Reason) {
		summary, reasons := record.Conclude(checkMembership(j.evidence.Faults))
		for _, f := range j.evidence.Faults {
			if reason, differ := differingMembers(j.evidence, f, j.options); differ {
				reasons = append(reasons, reason)
			}
			if reason, unfinished := unfinishedChange(j.evidence, f, j.options); unfinished {
				reasons = append(reasons, reason)
			}
		}
		return summary, reasons
	},
}
