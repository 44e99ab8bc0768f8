package sqlclient

import "math/rand/v2"

const (
	mixLength  = 100 // the number of consecutive transactions of a cluster that share a mix
	broadMixes = 20  // the number of mixes before the first narrow one, so that even a short run uses the common forms
)

// A mix decides how often transactions use each form. The zero value is the broad mix, in which each has its usual
// weight. Any other value selects a random quarter of the forms, and uses them in place of the rest. Combinations of
// rare forms are then common for a while, within transactions and between concurrent ones. This is swarm testing.
type mix uint64

// mixOf returns the mix of the nth transaction. Broad and narrow ones alternate.
func mixOf(seed, n uint64) mix {
	if n /= mixLength; n < broadMixes || n%2 == 1 {
		return 0
	}
	return mix(rand.NewPCG(seed, n).Uint64())
}

func (m mix) selects(form string) bool {
	return m != 0 && rand.NewPCG(uint64(m), uint64(idOf(form))).Uint64()%4 == 0
}

// weight returns the relative frequency of a form among its alternatives.
func (m mix) weight(form string, usual int) int {
	if m.selects(form) {
		return 1000
	}
	return usual
}

// choose returns one of several alternatives. describe returns the name and the usual weight of each.
func choose[T any](t *transaction, all []T, describe func(T) (string, int)) (chosen T) {
	total := 0
	for _, one := range all {
		weight := t.mix.weight(describe(one))
		if total += weight; weight > 0 && t.random.IntN(total) < weight {
			chosen = one
		}
	}
	return chosen
}

// equally describes alternatives that are their own names.
func equally(name string) (string, int) { return name, 1 }

// chance reports whether to use an optional form: once in usual times, or once in selected times if the mix selects it.
func (t *transaction) chance(form string, usual, selected int) bool {
	if t.mix.selects(form) {
		usual = selected
	}
	return t.random.IntN(usual) == 0 || form == t.wanted
}
