package runner

import (
	"slices"
	"strings"

	"coup/checker/record"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// NoteUnsyncedKept is in the scope of a run that kills nodes without a power loss.
const NoteUnsyncedKept = "Killed nodes kept their unsynced writes, so a missing fsync could not be detected."

// NoteAdditional is in the scope of an additional cluster.
const NoteAdditional = "This is an additional cluster of a default run. The first cluster tests the required faults."

func skippedFault(l catalogue.LeftOut) record.SkippedFault {
	return record.SkippedFault{Fault: l.Fault.Name, Reason: strings.TrimPrefix(l.Reason.Error(), l.Fault.Name+" ")}
}

// scope returns what is known about the scope of the verdict before the run starts.
func (s Setup) scope() record.Scope {
	scope := record.Scope{Background: s.Options.Trouble, MinValueSize: s.Options.ValueSize}
	for _, l := range s.Skipped {
		scope.Skipped = append(scope.Skipped, skippedFault(l))
	}
	if !s.Options.LoseUnsynced && slices.ContainsFunc(s.Faults, nemesis.Fault.Kills) {
		s.noteUnsyncedKept(&scope)
	}
	if s.Team.Additional {
		scope.Note(NoteAdditional)
	}
	if choices := s.Options.Choices(); len(choices) > 0 {
		record.AddNotes(&scope, record.NoteDetail, "The nodes had the settings "+strings.Join(choices, ", ")+".")
	}
	record.Warn(&scope, slices.Concat(s.FlagWarnings, s.Warnings())...)
	s.adviseOnMembership(&scope)
	return scope
}

// adviseOnMembership names the requests with which the run could have made more changes of roles.
func (s Setup) adviseOnMembership(scope *record.Scope) {
	system, isUsers := s.System.(interface{ MissingMembershipRequests() []string })
	changesRoles := func(f nemesis.Fault) bool { return f.Races }
	if !isUsers || !slices.ContainsFunc(s.Faults, changesRoles) {
		return
	}
	if missing := system.MissingMembershipRequests(); len(missing) > 0 {
		record.AddNotes(scope, record.NoteAdvice,
			"Add those of these membership requests that your system has: `"+strings.Join(missing, "`, `")+"`.")
	}
}
