package failure

import (
	"slices"

	"coup/checker"
)

// Absorb adds the symptoms of another failure of the same run to f. Its cause becomes a variant.
func Absorb(f *checker.Failure, other checker.Failure) {
	f.Symptoms, f.Reasons = f.Symptoms+other.Symptoms, slices.Concat(f.Reasons, other.Reasons)
	own := identityOf(*f)
	for _, v := range append([]checker.Variant{identityOf(other)}, other.Variants...) {
		if v != own && !slices.Contains(f.Variants, v) {
			f.Variants = append(slices.Clip(f.Variants), v)
		}
	}
}

// mergeUnknown merges the failures that were kept apart only because of an entry whose log then matched none of them.
func mergeUnknown(failures []checker.Failure) (merged []checker.Failure) {
	for _, f := range failures {
		if i := slices.IndexFunc(merged, func(first checker.Failure) bool {
			return first.Known == "" && f.Known == "" && first.Signature == f.Signature && first.Cause == f.Cause &&
				!DifferInMechanism(first, f) &&
				first.LogPattern == f.LogPattern && (len(first.Reasons) > 0 || len(f.Reasons) == 0)
		}); i >= 0 {
			Absorb(&merged[i], f)
		} else {
			merged = append(merged, f)
		}
	}
	return merged
}
