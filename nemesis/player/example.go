package player

import (
	"maps"
	"slices"
	"time"

	"coup/internal/random"
	"coup/nemesis"
	"coup/nemesis/generator"
)

// exampleLines is the most that an example may have.
const exampleLines = 20

// ExampleOf returns the lines of a typical script of a fault, or nil if it plays none.
func ExampleOf(f nemesis.Fault) []string {
	if !IsRandom(f) {
		return f.Steps
	}
	palette := generator.Palette{Nodes: 3, Failover: time.Second, KillsAny: true,
		Forms: slices.Sorted(maps.Keys(enablers))}
	if f.Name == ChangeRoles {
		palette.Spares = 1
	}
	for rng := random.Stream(1, "example"); ; {
		if lines := generator.Episode(palette, rng).Lines(); len(lines) <= exampleLines {
			return lines
		}
	}
}
