package model

import (
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// IDs checks that all IDs that Generate returned are distinct, across all keys.
func IDs(ops []history.Op) record.Finding {
	all := make([]history.Op, 0, len(ops))
	for _, op := range ops {
		op.Key = "ids"
		all = append(all, op)
	}
	return each(all, "generators", "", checkIDs)
}

func checkIDs(j *objectCheck) {
	given := make(map[history.Value]*history.Op)
	for _, op := range j.ops {
		if op.F != history.Generate || op.Outcome != history.OK {
			continue
		}
		if other := given[op.Out]; other != nil {
			j.addContradiction(record.AnomalyDuplicateID, op, other,
				"%s received the ID %s at %s, but process %d had received the same ID at %s.", subject(op),
				hist.Value(op.Out), hist.Time(op.Return), other.Process, hist.Time(other.Return))
			continue
		}
		given[op.Out] = op
	}
}
