package player

import (
	"slices"

	"coup/internal/testing/fakecluster"
	"coup/nemesis"
	"coup/nemesis/generator"
)

// PaletteOf returns what the random scripts of a run with some faults may do to three nodes with crash points.
func PaletteOf(faults []nemesis.Fault) *generator.Palette {
	faults = ScriptsOn(&failingDisk{Cluster: fakecluster.New(3)}, faults, nil, true, 1)
	return nemesis.ConfigOf[scriptPlayer](faults[slices.IndexFunc(faults, Combines)]).palette
}
