package doubt

// The doubts about single requests.
var (
	InternalError = define("internal-error", "A request gets an [internal error](requests.md#internal-errors).",
		"No excuse covers it, but some correct systems use such errors for ordinary refusals.")
	RefusedKind = define("refused-kind", "A [kind of request](requests.md#kinds) only fails.",
		"It has never worked, belongs to your own workload, or was not tried for as long as an outage may last. Or it "+
			"then succeeded, and chance may explain the failures.")
)
