package failure

import (
	"slices"

	"coup/checker"
)

// Explains reports whether a suspect explains a failure that a minimization has reduced to the faults with the given
// IDs, in order. That it is among them does not suffice: a restart may only reveal what another fault did.
func Explains(s checker.Suspect, kept []int) bool {
	kept = slices.Compact(slices.Clone(kept))
	return len(kept) > 0 && kept[0] == s.ID && (len(kept) == 1 || len(kept) == 2 && s.Latent)
}

// Confirm marks the suspect that [Explains] a failure, if there is one, and makes it the first.
func Confirm(f *checker.Failure, kept []int) {
	i := slices.IndexFunc(f.Suspects, func(s checker.Suspect) bool { return Explains(s, kept) })
	if i < 0 {
		return
	}
	s := f.Suspects[i]
	if s.Confirmed, f.Uncertain = true, false; i > 0 {
		if f.LogPattern = ""; !s.Latent {
			f.Cause = s.Cause
			f.CauseAlias = ""
		}
	}
	f.Suspects = slices.Insert(slices.Delete(f.Suspects, i, i+1), 0, s)
}
