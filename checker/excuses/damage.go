package excuses

import (
	"slices"
	"time"

	"coup/checker/record"
	"coup/internal/faultspec"
)

// A Damage is a period in which a fault may have left a node's files damaged. It excuses nothing, but a failure that it
// may explain proves no bug either.
type Damage struct {
	Fault record.Fault
	Node  string // empty if the fault names no target
	record.Span
	// Exposed is when the node can first have read the damaged data.
	Exposed time.Duration
}

// A DamageRule holds the deliberate differences between the users of [DamageRule.Damages].
type DamageRule struct {
	// Refused counts a refused write like a failed call. It changes no file, but the node may go on without it.
	Refused bool
	// Verified returns when a node's files were shown to be intact after a power loss, or record.Never.
	Verified func(node string, powerLoss record.Fault) time.Duration
}

// MayDamage reports whether a fault with the given effect may damage files. An undeclared effect may be any.
func (r DamageRule) MayDamage(files faultspec.FileEffect) bool {
	return lastsForever(files) || files == faultspec.FilesFailedCall || files == faultspec.FilesRefused && r.Refused
}

// lastsForever reports whether no later event can rule the damage out. A node may read a modified file at any time.
func lastsForever(files faultspec.FileEffect) bool {
	return files == "" || files == faultspec.FilesModified
}

// Damages returns when which node's files may be damaged, in the order of the faults. The page cache hides the effect
// of a failed call until the next power loss, so only a check after that shows that the files are intact.
func (r DamageRule) Damages(faults []record.Fault) (all []Damage) {
	faults = record.ByAction(faults)
	for _, f := range faults {
		if f.Attempt == record.Skipped || !r.MayDamage(f.Effect.Files) {
			continue
		}
		d := Damage{Fault: f, From: f.Begun, To: record.Never, Exposed: f.Begun}
		if len(f.Targets) == 0 && lastsForever(f.Effect.Files) {
			all = append(all, d)
		}
		for _, d.Node = range f.Targets {
			if !lastsForever(f.Effect.Files) {
				d.Exposed, d.To = r.nextRecovery(faults, d.Node, f.Cleared)
			}
			all = append(all, d)
		}
	}
	return all
}

// nextRecovery returns when a node first lost power after since, and when it was verified after that.
func (r DamageRule) nextRecovery(faults []record.Fault, node string, since time.Duration) (from, to time.Duration) {
	for _, f := range faults {
		if f.Begun >= since && Kills(f, node) && f.Effect.Files == faultspec.FilesUnsynced {
			return f.Begun, r.Verified(node, f)
		}
	}
	return record.Never, record.Never
}

// Kills reports whether the record of a fault shows that it ended the process of a node.
func Kills(f record.Fault, node string) bool {
	return slices.Contains(f.Killed, node) || slices.Contains(f.Restarted, node)
}
