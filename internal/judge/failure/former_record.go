package failure

import (
	"strings"

	"coup/checker"
	"coup/checker/record"
)

// hasOnlyFormerSignature reports whether a failure was recorded by a release up to 14945703, which stored no kind. Its
// signature is what is now the former one, and cannot be converted without its run.
func hasOnlyFormerSignature(f checker.Failure) bool { return f.Kind == "" }

// KindOf returns the kind of a failure. For one that has only its former signature, it tells only the crashes apart.
func KindOf(f checker.Failure) record.AnomalyKind {
	switch {
	case !hasOnlyFormerSignature(f):
		return f.Kind
	case !strings.HasPrefix(f.Signature, "crash"):
		return record.AnomalyOther
	case strings.Contains(f.Title, "cannot restart"):
		return record.AnomalyCannotRestart
	}
	return record.AnomalyExit
}
