package clusters

import (
	"slices"

	"coup/checker"
	"coup/internal/judge/recurrence"
)

// Clusters that run one after another cannot disturb each other, except through the files that they leave outside
// {data}. Those are mostly logs, so they put a failure in doubt only if a control reads them and shows it too.

// inherited returns the directories in which earlier clusters have left files for one with a new failure.
func (r Run) inherited(c Cluster) (dirs []string) {
	if c.Role != Planned || !c.hasNewFailure() {
		return nil
	}
	for _, earlier := range r.Clusters {
		if earlier.Number < c.Number {
			dirs = append(dirs, earlier.Left...)
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// mayHaveInherited reports whether a control has a new failure of the cluster, which the first one did not have.
func (r Run) mayHaveInherited(c Cluster) bool {
	return len(r.inherited(c)) > 0 && slices.ContainsFunc(c.Report.DistinctFailures, func(f checker.Failure) bool {
		return isNew(f) && !r.Clusters[0].shows(f) && slices.ContainsFunc(r.Clusters, func(o Cluster) bool {
			return o.Role == Control && len(o.Recovered) > 0 && o.shows(f)
		})
	})
}

func (r Run) hasControl() bool {
	return slices.ContainsFunc(r.Clusters, func(c Cluster) bool { return c.Role == Control })
}

func (c Cluster) shows(want checker.Failure) bool {
	return recurrence.AnotherSize.Judge(want, c.Report, false) == recurrence.Reproduced
}
