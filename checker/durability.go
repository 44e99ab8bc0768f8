package checker

import (
	"slices"

	"coup/checker/model"
	"coup/checker/record"
	"coup/history"
)

// durability is like Durability, but allows for the guarantee of queues. With at-least-once delivery, an element may
// come out of a drained queue again, for example after a crash has lost the record of its acknowledgment. It
// also allows for a declared loss that has reached back into the previous run.
func (j checkState) durability() record.Finding {
	evidence := j.evidence
	if found := j.findings.consistency; found != nil {
		evidence.Looks = found.Looks
	}
	if j.options.Queue.Delivery == model.AtLeastOnce {
		evidence.Looks = slices.Clone(evidence.Looks)
		for i := range evidence.Looks {
			if look := &evidence.Looks[i]; look.Again.F == history.Dequeue {
				look.Again.Value = nil
			}
		}
	}
	return model.Durability(evidence)
}
