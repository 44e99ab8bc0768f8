package doubt

import (
	"fmt"
	"slices"
	"strings"
)

// acceptable lists the doubts about behavior that a system may have on purpose. The others are about the machine, the
// record or an unfinished check, so a pass in spite of them would claim what was not tested.
var acceptable = []string{
	RateLimit, ValueSize, NeverServed, SecondPrimary, RolledBack, SilentNode, StuckObject, OrphanedLock,
	StartingStatus, SlowFailover, Unproven, RefusedFault, HealedEarly, RefusedMaintenance, LostEffect, DroppedChange,
	LaggingLearner, DamagedFiles, RefusedWrites, PermittedExit, ErrorBeforeExit, DeadThread, ParentRestarts,
	MachineResources, ServedAgain, WrongClock, FailedProbe, StartProbe, UnseenSender, InternalError, RefusedKind,
	FailedRejoin, UncomparedReplicas,
}

// Acceptable reports whether a system may list a doubt as accepted.
func Acceptable(id string) bool { return slices.Contains(acceptable, id) }

// ValidateAccepted returns an error if a system lists a doubt that cannot be accepted.
func ValidateAccepted(ids []string) error {
	for _, id := range ids {
		if !Acceptable(id) {
			return fmt.Errorf("%q is not a doubt that can be accepted: use one of %s", id,
				strings.Join(slices.Sorted(slices.Values(acceptable)), ", "))
		}
	}
	return nil
}
