package schedule

import (
	"fmt"
	"math"
	"slices"

	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/strategy"
)

// CheckStrategies returns an error if one of a system's strategies could never be played. own holds the system's
// faults.
func CheckStrategies(strategies []strategy.Strategy, own []nemesis.Fault) error {
	for i, s := range strategies {
		joined := slices.ContainsFunc(own, func(f nemesis.Fault) bool { return f.Strategy == s.Name })
		switch {
		case s.Name == "":
			return fmt.Errorf("strategy %d has no name", i+1)
		case slices.ContainsFunc(strategies[:i], func(other strategy.Strategy) bool { return other.Name == s.Name }):
			return fmt.Errorf("two strategies are named %q", s.Name)
		case !(s.Share >= 0) || math.IsInf(s.Share, 0) || s.Length < 0:
			return fmt.Errorf("the strategy %q needs a Share and a Length that are finite and not negative", s.Name)
		case len(s.First) == 0 && !joined && s.Name != fallback:
			return fmt.Errorf("the strategy %q has no first move: list one in its field First", s.Name)
		}
		for _, m := range s.First {
			if f, builtIn := catalogue.Find(m.Fault); !(builtIn && f.Name == m.Fault && f.Maintenance == "") &&
				!slices.Contains(nemesis.Names(own), m.Fault) {
				return fmt.Errorf("the strategy %q starts with the unknown fault %q: see coup faults", s.Name, m.Fault)
			}
		}
	}
	return nil
}

// builtInFor returns the built-in strategies of a run, including those that only some runs have.
func builtInFor(spec Spec) []strategy.Strategy {
	return slices.Concat(builtIn, podStrategies(spec.Faults), shutdownStrategies(spec), longPartitionStrategies(spec),
		clockStrategies(spec), maintenanceStrategies(spec), combinationStrategies(spec), pastStrategies(spec),
		scriptStrategies(spec))
}

// withBuiltIn returns the built-in strategies together with a system's own, which replace those of the same name. A
// built-in strategy does not start with a custom fault that has taken the name of a built-in one.
func withBuiltIn(own []strategy.Strategy, spec Spec) []strategy.Strategy {
	replaced := func(s strategy.Strategy) bool {
		return slices.ContainsFunc(own, func(o strategy.Strategy) bool { return o.Name == s.Name })
	}
	all := slices.DeleteFunc(builtInFor(spec), replaced)
	faults := spec.ByName()
	for i, s := range all {
		all[i].First = slices.DeleteFunc(slices.Clone(s.First), func(m move) bool { return faults[m.Fault].Custom })
	}
	return append(all, own...)
}
