package replay

import (
	"slices"

	"coup/internal/run/runner"
)

// DiskDifferences returns a note if power losses in a replay follow other rules than they did in the recorded run.
func (r *Recording) DiskDifferences() []string {
	if o := r.Options; !o.LoseUnsynced || o.PosixNames || o.DiskRules == runner.CurrentDiskRules ||
		!slices.ContainsFunc(o.Schedule, mayLosePower) && len(r.Info.ImageFailures) == 0 {
		return nil
	}
	return []string{"the recorded run had the disk rules of another release, so a power loss may leave other " +
		"files now, such as zeros in place of unsynced data"}
}
