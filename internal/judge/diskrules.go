package judge

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/results/rundir"
	"coup/nemesis"
)

const (
	notePOSIX = "The posix rules lose more than ext4 and XFS do. To see whether a failure is possible on those, run " +
		"with --lose-unsynced=ext4 or xfs."
	noteTornPage = "A power loss has kept only some 512-byte sectors of an overwritten 4 KiB page. A device that " +
		"writes 4 KiB atomically cannot do that, so a failure that follows from it needs smaller sectors."
)

// noteStrictDisks adds a note to a verdict with failures if a power loss did what common disks do not.
func noteStrictDisks(r rundir.Record, report *checker.Report) {
	if len(report.DistinctFailures) == 0 || report.Scope == nil {
		return
	}
	events := slices.Clip(r.Faults)
	for _, image := range r.Info.ImageFailures {
		events = append(events, image.Events...)
	}
	var options struct {
		POSIX bool `json:"posix_names"`
	}
	_ = json.Unmarshal(r.Info.Options, &options) // a history that coup did not record has none
	notes := strictDiskNotes(events, options.POSIX)
	report.Scope.Notes = slices.Concat(notes, report.Scope.Notes)
	record.Warn(report.Scope, notes...)
}

func strictDiskNotes(events []nemesis.Event, posix bool) []string {
	for _, loss := range powerLosses(events) {
		switch {
		case posix:
			return []string{notePOSIX}
		case loss.TornPages > 0:
			return []string{noteTornPage}
		}
	}
	return nil
}

// A powerLoss is what one node has lost, at or after some time.
type powerLoss struct {
	*cluster.LostData
	at time.Duration
}

// powerLosses returns the power losses of all faults and of their actions, the earliest first.
func powerLosses(events []nemesis.Event) (losses []powerLoss) {
	add := func(e nemesis.Event) {
		for _, process := range e.Processes {
			if process.Lost != nil {
				losses = append(losses, powerLoss{process.Lost, e.Start})
			}
		}
	}
	for _, e := range events {
		add(e)
		for _, a := range e.AllActions() {
			add(a.Install)
			add(a.Heal)
		}
	}
	slices.SortStableFunc(losses, func(a, b powerLoss) int { return cmp.Compare(a.at, b.at) })
	return losses
}
