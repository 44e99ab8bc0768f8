package nemesis

import "slices"

// Default is the group of faults that a run uses when the user names none. Choosing it also selects the adaptive
// schedule. It has the faults of "all" and those with a [Fault.Strategy]. A correct system must survive each of them.
//
// Default omits faults that break a documented assumption of many correct systems: corrupted files (flip-bits,
// truncate-file, fail-read), a restored old copy of a disk, and clocks that run at the wrong rate (clock-rate,
// stretch-lease), which no lease can tolerate.
const Default = "default"

// defaultBackground are the simulator's background faults in Default. They stand in for the disk and clock faults that
// it cannot schedule. With the other background faults, too, most operations of a run would fail.
var defaultBackground = []string{"disk", "clocks"}

func (f Fault) inDefault() bool {
	if f.Ambient {
		return slices.Contains(defaultBackground, f.Name)
	}
	return f.inAll() || f.Strategy != ""
}

// Adaptive reports whether the selection includes the group Default.
func (s Selection) Adaptive() bool { return s.adaptive }

// OnlySearches reports whether the only selected fault is [CombinationFault], or the crash point search of a running
// cluster. Their coverage grows with the number of tries, so the adaptive schedule suits them better than an interval.
func (s Selection) OnlySearches() bool {
	if len(s.faults) == 1 && s.faults[0].Combines() {
		return true
	}
	if len(s.faults) != 1 || s.faults[0].Name != CrashPointSearch || s.faults[0].custom {
		return false
	}
	_, onlyFirstStart := s.faults[0].FirstStart()
	return !onlyFirstStart
}
