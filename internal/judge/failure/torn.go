package failure

import (
	"slices"
	"time"

	"coup/checker/record"
	"coup/history"
)

// maxWriteTime is how long before a fault a write without a response may have begun, and still count as interrupted by
// it. The history has no end for such a write.
const maxWriteTime = time.Second

// addTornWriteSuspects finds the suspects for corrupt values, which nobody wrote or which the client rejected. Such a
// value is often the remainder of a write that a crash interrupted, and a key may not be read until many faults later.
// That is better evidence than a complaint about some file, which a healthy recovery may log too.
func addTornWriteSuspects(symptoms []*symptom, ops []history.Op, faults []*fault) {
	var byKey map[string][]*history.Op
	for _, s := range symptoms {
		if s.anomaly != unwritten && s.Anomaly.Kind != record.AnomalyImpossible || s.Anomaly.Key == "" {
			continue
		}
		if byKey == nil {
			byKey = map[string][]*history.Op{}
			for i := range ops {
				byKey[ops[i].Key] = append(byKey[ops[i].Key], &ops[i])
			}
		}
		if torn := s.interrupter(byKey[s.Anomaly.Key], faults); torn != nil && torn != s.suspect() {
			others := slices.DeleteFunc(slices.Clone(s.suspects), func(f *fault) bool { return f == torn })
			s.suspects, s.uncertain, s.damage = append([]*fault{torn}, others...), true, damage{}
		}
	}
}

// interrupter returns the latest fault that restarted a node during a write to the symptom's key, unless the key was
// read intact or overwritten after that. It returns nil if there is none. ops are the operations on that key.
func (s *symptom) interrupter(ops []*history.Op, faults []*fault) *fault {
	for _, f := range slices.Backward(s.candidates(faults)) {
		if !f.restarts() {
			continue
		}
		if slices.ContainsFunc(ops, func(op *history.Op) bool {
			showsState := op.F == history.Read || op.F.OfRegister()
			return showsState && op.Outcome == history.OK && op.Invoke > f.cleared && op.Return < s.at
		}) {
			return nil
		}
		if slices.ContainsFunc(ops, func(op *history.Op) bool {
			return op.F.Changes() && op.In != nil && op.Outcome == history.Info &&
				f.begun-maxWriteTime <= op.Invoke && op.Invoke <= f.injected
		}) {
			return f
		}
	}
	return nil
}
