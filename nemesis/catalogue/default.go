package catalogue

import (
	"slices"

	"coup/nemesis"
	"coup/nemesis/crashfault"
	"coup/nemesis/player"
)

// Default is the group of faults that a run uses when the user names none. Choosing it also selects the adaptive
// schedule. It has the faults of "all" and those with a [nemesis.Fault.Strategy]. A correct system must survive each of
// them.
//
// Default omits faults that break a documented assumption of many correct systems: corrupted files (flip-bits,
// truncate-file, fail-read), a restored old copy of a disk, and clocks that run at the wrong rate (clock-rate,
// stretch-lease), which no lease can tolerate.
const Default = "default"

// defaultBackground are the simulator's background faults in Default. They stand in for the disk and clock faults that
// it cannot schedule. With the other background faults, too, most operations of a run would fail.
var defaultBackground = []string{"disk", "clocks"}

// Adaptive reports whether the selection includes the group Default.
func (s Selection) Adaptive() bool { return s.adaptive }

// OnlySearches reports whether the only selected fault plays random scripts, or is the crash point search of a
// running cluster. Their coverage grows with the number of tries, so the adaptive schedule suits them better than an
// interval.
func (s Selection) OnlySearches() bool {
	if len(s.faults) == 1 && player.IsRandom(s.faults[0]) {
		return true
	}
	if len(s.faults) != 1 || s.faults[0].Name != crashfault.SearchName || s.faults[0].Custom {
		return false
	}
	_, onlyFirstStart := crashfault.HitsFirstStart(s.faults[0])
	return !onlyFirstStart
}

func inDefault(f nemesis.Fault) bool {
	if f.Ambient {
		return slices.Contains(defaultBackground, f.Name)
	}
	return f.InAll() || f.Strategy != ""
}
