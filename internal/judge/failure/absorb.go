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
