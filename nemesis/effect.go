package nemesis

import (
	"cmp"
	"slices"

	"coup/cluster"
	"coup/internal/faultspec"
)

// An Effect declares what a fault may do to files, processes, the network and the quorum. The reference of the system
// file lists the values.
type Effect = faultspec.Effect

// Declared returns f.Effect, completed with what follows from the fault's class, evidence and abilities. Files and
// Process stay empty for a custom fault that could do anything and does not declare them.
func (f Fault) Declared() Effect {
	e := f.Effect
	e.Quorum = faultspec.QuorumMayBeLost
	if f.KeepsQuorum {
		e.Quorum = faultspec.QuorumKept
	}
	e.Network = cmp.Or(e.Network, f.networkEffect())
	if f.opaque() && f.Effect.Files == "" {
		return e
	}
	e.Process = cmp.Or(e.Process, f.processEffect())
	if e.Process == faultspec.ProcessKilled && (!f.Requires(ToStop) || f.Requires(ToLosePower)) {
		e.Files = cmp.Or(e.Files, faultspec.FilesUnsynced)
	}
	e.Files = cmp.Or(e.Files, faultspec.FilesIntact)
	return e
}

// opaque reports whether only a declaration can tell what the fault does to files.
func (f Fault) opaque() bool {
	onlyKills := slices.Equal(f.Evidence, []Evidence{OfDeath})
	return f.commands || slices.Contains(f.Evidence, OfCommand) ||
		!onlyKills && (f.Class == "" || f.Class == ClassOther || f.Class == ClassDisk)
}

func (f Fault) processEffect() faultspec.ProcessEffect {
	switch wants := f.Wants(); {
	case slices.Contains(wants, OfFreezing):
		return faultspec.ProcessPaused
	case slices.Contains(wants, OfDeath), f.Requires(ToKill), f.Requires(ToStop), f.Class == ClassProcess:
		return faultspec.ProcessKilled
	}
	return faultspec.ProcessUntouched
}

func (f Fault) networkEffect() faultspec.NetworkEffect {
	switch wants := f.Wants(); {
	case f.Requires(ToCut):
		return faultspec.NetworkPartitioned
	case slices.Contains(wants, OfConnections):
		return faultspec.NetworkConnections
	case f.Class == ClassNetwork, slices.Contains(wants, OfLinks):
		return faultspec.NetworkPartitioned
	case f.Class == ClassMessages:
		return faultspec.NetworkDegraded
	}
	return faultspec.NetworkIntact
}

// MayExit returns the effect of a fault to which a node may react by exiting.
func MayExit(files faultspec.FileEffect) Effect {
	return Effect{Files: files, Process: faultspec.ProcessMayExit}
}

// DiscardsUnsynced reports whether the fault does nothing but a clean restart unless unsynced data is lost.
func (f Fault) DiscardsUnsynced() bool { return f.Requires(ToStop) && f.Requires(ToLosePower) }

// DelaysSyncs reports whether the fault slows or blocks every fsync of its target.
func (f Fault) DelaysSyncs() bool {
	return f.Below == cluster.Disk && f.Class == ClassDisk && f.Effect.Files == faultspec.FilesDelayed
}
