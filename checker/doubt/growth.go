package doubt

// The doubts about the measurements of a soak.
var (
	Leak = define("leak", "a lasting rise of memory, open files, threads or processes in a soak",
		"`max_growth` has no limit for it, so it may be a large cache that is still filling.")
	UncheckedLimit = define("unchecked-limit", "a limit in `max_growth` that was not checked",
		"The soak could not measure it, or had too few values for a trend.")
)
