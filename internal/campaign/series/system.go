package series

import (
	"coup/internal/spec"
)

// OfSystem returns the Series.Choose for a system whose settings coup does not vary. The seeds take turns with the
// given runs, of which there must be at least one.
func OfSystem(runs []Choice) func(seed uint64) Choice {
	return func(seed uint64) Choice {
		run := runs[seed%uint64(len(runs))]
		seeded := spec.Parse(run.Arguments).With("seed", seed)
		run.Arguments = seeded.Args()
		run.Options.Repeat = seeded.Line("coup run")
		return run
	}
}
