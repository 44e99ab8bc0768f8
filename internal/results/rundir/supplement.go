package rundir

import (
	"slices"

	"coup/checker/record"
)

// Supplement replaces what other clusters have added to the record: their scope, and the findings that have an In.
func (i *Info) Supplement(added *record.Scope, doubts []record.Reason) {
	own := slices.DeleteFunc(slices.Clone(i.Findings), func(r record.Reason) bool { return r.In != "" })
	i.AddedScope, i.Findings = added, append(own, doubts...)
}
