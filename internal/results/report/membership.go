package report

import (
	"fmt"

	"coup/checker/record"
	"coup/history/membership"
	"coup/internal/format"
)

// membershipTable lists every membership request and leader failure of the faults, including the member
// listings. It returns nil if there are none.
func membershipTable(faults []record.Fault) (rows [][]string) {
	for _, f := range faults {
		if f.Membership == nil {
			continue
		}
		if rows == nil {
			rows = [][]string{{"at", "took", "client", "request or failure", "outcome", "members"}}
		}
		rows = append(rows, []string{precise(f.Begun), "", "coup", f.Name + " begins", "",
			f.Membership.Initial.String()})
		for _, e := range f.Membership.Entries() {
			outcome, members := format.Readable(e.Outcome), ""
			if e.Listing {
				outcome, members = string(membership.OK), outcome
			}
			rows = append(rows, []string{precise(e.At), fmt.Sprintf("%d ms", e.Took.Milliseconds()), e.Client, e.Event,
				outcome, members})
		}
	}
	return rows
}
