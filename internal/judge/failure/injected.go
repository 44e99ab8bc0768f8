package failure

import (
	"slices"
	"strings"

	"coup/checker"
	"coup/nemesis"
)

// InjectedCauses returns the cause that each proven fault of a run would give to a failure.
func InjectedCauses(events []nemesis.Event) (causes []string) {
	for _, f := range joinFaults(events) {
		if f.unproven {
			continue
		}
		if causes = append(causes, f.cause); len(f.maintained()) > 0 {
			causes = append(causes, f.source.Operation, "maintenance")
		}
	}
	return causes
}

// CouldOccur reports whether a run with the injected causes had the faults that a known failure needs.
func CouldOccur(k checker.KnownFailure, injected []string) bool {
	if len(k.Causes) == 0 {
		return len(injected) > 0
	}
	missing := func(step string) bool {
		step, _, _ = strings.Cut(step, " damaged ") // any power loss may damage the file
		return step != NoFault && !slices.ContainsFunc(injected, func(cause string) bool { return covers(step, cause) })
	}
	return slices.ContainsFunc(k.Causes, func(listed string) bool {
		return !slices.ContainsFunc(strings.Split(retyped(listed), ", then "), missing)
	})
}
