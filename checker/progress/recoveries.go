package progress

import (
	"cmp"
	"fmt"
	"slices"

	"coup/checker/record"
	"coup/internal/format"
)

// recoveries returns, as faults without a name, the periods in which a node was starting after a fault. Such a period
// ends as soon as the node is seen to serve, and lasts at most Options.Start. A system that declares no start time has
// none.
func recoveries(e record.Evidence, options Options) (all []record.Fault) {
	if options.Start == 0 {
		return nil
	}
	for _, f := range e.Faults {
		if f.Attempt == record.Skipped || f.Cleared == record.Never {
			continue
		}
		// A fault may also restart nodes that its record does not show as dead, in a later step or when it is healed.
		nodes := f.Targets
		if f.Unclear {
			nodes = options.Members
		}
		for _, node := range nodes {
			if !slices.Contains(f.Killed, node) && !e.Silent(node, record.Span{From: f.Cleared, To: f.Cleared + recovery}) {
				continue
			}
			if until := min(e.ServedAt(node, f.To), f.Cleared+options.Start); until > f.Cleared {
				all = append(all, record.Fault{Attempt: record.Installed, Healing: record.Healed, Targets: []string{node},
					Down: []string{node}, Begun: f.Cleared, From: f.Cleared, To: until, Cleared: until})
			}
		}
	}
	return all
}

func isRecovery(f record.Fault) bool { return f.Name == "" }

// inStartOrder merges faults and recoveries.
func inStartOrder(faults, recoveries []record.Fault) []record.Fault {
	if len(recoveries) == 0 {
		return faults
	}
	all := slices.Concat(faults, recoveries)
	slices.SortStableFunc(all, func(a, b record.Fault) int { return cmp.Compare(a.Begun, b.Begun) })
	return all
}

// describeRecoveries returns a note for the scope if a recovery took longer than any system is allowed.
func describeRecoveries(recoveries []record.Fault, options Options) []string {
	if !slices.ContainsFunc(recoveries, func(f record.Fault) bool { return f.Cleared-f.Begun > options.maxWait() }) {
		return nil
	}
	return []string{fmt.Sprintf("The system declares that a node may need %s to start, so slow recoveries within that "+
		"time did not count as outages.", format.Short(options.Start))}
}
