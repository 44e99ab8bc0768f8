package soak

import (
	"fmt"
	"slices"

	"coup/checker"
	"coup/checker/model"
	"coup/checker/record"
	"coup/internal/format"
	"coup/systems"
)

// windowOnly lists the checkers that do not compare windows.
var windowOnly = []string{checker.NameLeaders, checker.NameVotes, checker.NameIndexes, checker.NameRevisions}

// noteLimits adds to the scope of a window's report what was not compared with the earlier windows. The sentences have
// no figures that change, so that each appears once in the scope of the soak.
func (k *soaking) noteLimits(window int, r checker.Report) {
	if k.noteLostLogs(r); window == 1 || r.Scope == nil {
		return
	}
	if limit := model.PropertiesOf(k.Options.Model()).SoakLimit; limit != "" {
		r.Scope.Note(limit)
	}
	if slices.ContainsFunc(r.Checkers, func(c checker.Result) bool {
		return !c.Skipped && slices.Contains(windowOnly, c.Name)
	}) {
		record.AddNotes(r.Scope, record.NoteDetail,
			"Leaders, terms, indexes and revisions were compared only within each window.")
	}
	if k.redelivers() {
		r.Scope.Note("Delivery is at least once, so any element was accepted from the queues of earlier windows.")
	}
	if k.past.Generated.Level > 0 {
		r.Scope.Note(fmt.Sprintf("Each ID was compared with the latest %s, and with only a sample of the earlier ones.",
			format.Count(maxIDs/2)))
	}
	if k.past.Thinned {
		r.Scope.Note("Only a sample of the keys of earlier windows was read again.")
	}
	if window == k.first && !k.dataOutlives() {
		r.Scope.Note("The soak was resumed on a new cluster, so the data of the windows before that was not checked again.")
	}
}

// noteLostLogs adds a note to a report if coup was killed while the nodes' latest logs were not on this machine.
func (k *soaking) noteLostLogs(r checker.Report) {
	if k.killed && r.Scope != nil && k.info.Environment != "netns" && len(k.info.Endpoints) == 0 {
		r.Scope.Note("The soak was killed before it had collected the last logs of its nodes, so a crash that only " +
			"those logs show may have been missed.")
	}
}

// redelivers reports whether the workload uses queues with at-least-once delivery.
func (k *soaking) redelivers() bool {
	return systems.QueueGuarantee(k.System).Delivery == model.AtLeastOnce &&
		model.PropertiesOf(k.Options.Model()).Consumes
}
