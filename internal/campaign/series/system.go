package series

// OfSystem returns the Series.Choose for a system whose settings coup does not vary. The seeds take turns with the
// given runs, of which there must be at least one.
func OfSystem(runs []Choice) func(seed uint64) Choice {
	return func(seed uint64) Choice {
		run := runs[seed%uint64(len(runs))]
		run.Command = run.Command.With("seed", seed)
		run.Options.Repeat = run.Command.Line("coup run")
		return run
	}
}
