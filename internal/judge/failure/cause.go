package failure

import (
	"cmp"
	"slices"
	"strings"

	"coup/checker"
	"coup/cluster/crashpoint"
	"coup/internal/faultspec"
)

// anyCrash is the mechanism of the causes that only stop a node.
const anyCrash = "crash"

// mechanism returns the part of a cause that distinguishes bugs. One bug shows after many faults, but rarely after
// faults that damage different things.
func mechanism(f checker.Failure) string {
	cause := maintenancePrefix.ReplaceAllString(f.Cause, "")
	cause, _, _ = strings.Cut(cause, ", then ") // the restart only revealed the damage
	switch {
	case cause == Kill, cause == Shutdown, strings.HasPrefix(cause, PowerLoss): // a damaged file is in the signature
		return anyCrash
	case cause == Partition, cause == DegradedNetwork, cause == Pause:
		return Partition
	}
	if slices.ContainsFunc(f.Suspects, func(s checker.Suspect) bool {
		return s.Cause == cause && s.Effect.Files == faultspec.FilesRefused
	}) {
		return string(faultspec.FilesRefused)
	}
	point, is := strings.CutPrefix(cause, crashPoint+" ")
	if !is {
		return cause
	}
	// A bug spans several steps of one procedure, whose files share a directory or the start of their names.
	_, file, _ := strings.Cut(point, " ")
	if crashpoint.OpOf(point) == crashpoint.Log {
		file = ""
	}
	return crashPoint + " " + file[:strings.IndexAny(file+" ", "/.-_* ")]
}

// generality ranks a failure's cause by how many others it explains, the most general first.
func generality(f checker.Failure) int {
	switch m := mechanism(f); {
	case m == NoFault:
		return 0
	case m == anyCrash:
		return 1
	case m == crashPoint+" ":
		return 3
	}
	return 2
}

// explains reports whether a bug that shows after the cause of f is expected to show after that of other.
func explains(f, other checker.Failure) bool {
	a, b := mechanism(f), mechanism(other)
	atPoint := func(m string) bool { return strings.HasPrefix(m, crashPoint+" ") }
	switch {
	case a == b, a == NoFault:
		return true
	case a == anyCrash: // a crash point is a crash at a chosen moment
		return atPoint(b)
	}
	return atPoint(a) && b == crashPoint+" " // a log line says nothing about the file
}

// Distinguish groups the failures of several clusters by the bug that they probably show. It returns the indexes of
// each group, in the order of their first occurrence. A group begins with its most general cause.
//
// Unrelated bugs can end in the same panic, stale value or lost write, so those stay apart unless the cause of one
// explains the other. Other signatures say more about their bug, which shows after any fault that changes the
// leader, except that outages with different mechanisms stay apart. A known failure always stays apart from one that is
// not known, or known as another bug.
func Distinguish(failures []checker.Failure) (groups [][]int) {
	order := make([]int, len(failures))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(i, j int) int {
		return cmp.Compare(generality(failures[i]), generality(failures[j]))
	})
	for _, i := range order {
		f := failures[i]
		if g := slices.IndexFunc(groups, func(group []int) bool {
			first := failures[group[0]]
			otherFile := !IsCrash(f) && (first.Specific || f.Specific) && first.LogPattern != f.LogPattern && f.Known == ""
			otherMechanism := f.Known == "" &&
				slices.ContainsFunc(group, func(j int) bool { return DifferInMechanism(failures[j], f) })
			return first.Signature == f.Signature && !otherFile && !otherMechanism && first.Known == f.Known &&
				(f.Known != "" || !IsCrash(f) && !isMissedWrite(f.Signature) || explains(first, f))
		}); g >= 0 {
			groups[g] = append(groups[g], i)
		} else {
			groups = append(groups, []int{i})
		}
	}
	slices.SortFunc(groups, func(a, b []int) int { return cmp.Compare(slices.Min(a), slices.Min(b)) })
	return groups
}
