package rundir

import (
	"slices"

	"coup/checker"
)

// Supplement replaces what other clusters have added to the record: their scope, and the findings that have an In.
func (i *Info) Supplement(added *checker.Scope, doubts []checker.Reason) {
	own := slices.DeleteFunc(slices.Clone(i.Findings), func(r checker.Reason) bool { return r.In != "" })
	i.AddedScope, i.Findings = added, append(own, doubts...)
}
