package runner

import (
	"slices"
	"strings"

	"coup/internal/random"
	"coup/systems"
)

// Choices returns all choices of the cluster among the system's cluster.Variations.
func (o Options) Choices() []string { return slices.Concat(o.Varied, o.Vary) }

// ChooseSettings sets Varied, as Seed determines it.
func (o *Options) ChooseSettings(of systems.System) {
	o.Varied = of.Traits().Variations.Choose(random.Stream(o.Seed, "settings"), o.Vary)
}

// PreferSettings replaces those of the random choices that concern the same settings as the given ones.
func (o *Options) PreferSettings(choices ...string) {
	for _, choice := range choices {
		name, _, _ := strings.Cut(choice, "=")
		if i := slices.IndexFunc(o.Varied, func(c string) bool { return strings.HasPrefix(c, name+"=") }); i >= 0 {
			o.Varied[i] = choice
		}
	}
}

// Reseed gives a further cluster of a run its own seed and, if the run chooses them, its own settings.
func (s *Setup) Reseed(seed uint64) {
	s.Options.Seed = seed
	if len(s.Options.Varied) > 0 {
		s.Options.ChooseSettings(s.System)
	}
}
