package durability

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"syscall"
)

// A FileSystem is a file system under test. It starts empty and is used for one sequence.
type FileSystem interface {
	// Apply performs an operation. Every operation is valid, so it must succeed unless Model.ReturnsEIO.
	Apply(Op) error
	// PowerLoss cuts the power without closing the open files first, releases all resources, and returns what is left.
	// If chance is nil, as little as possible should survive. Otherwise chance decides what does.
	PowerLoss(chance *rand.Rand) (State, error)
}

// A Config describes a test of a file system.
type Config struct {
	Rules Rules
	// New returns an empty file system.
	New func() (FileSystem, error)
	// Sequences is the number of sequences. Their seeds count up from Seed. The environment variables
	// COUP_DISK_SEQUENCES and COUP_DISK_SEED override the two.
	Sequences int
	Seed      uint64
	// Skip lists the kinds of operations that the file system does not have.
	Skip []Kind
	// Exact requires a power loss without chance to lose everything that may be lost.
	Exact bool
	// LateSizes lets a power loss discard appended data whose size ext4 would have committed.
	LateSizes bool
	// Want lists the outcomes that must each occur at least once; Rules.Outcomes returns all.
	Want Outcomes
}

// Stats describes the sequences of a test that passed.
type Stats struct {
	Sequences int
	Minimal   int              // sequences that left exactly the guaranteed state
	Outcomes  map[Outcomes]int // sequences in which each outcome occurred
}

// Settings applies the environment variables that Config describes to a number of sequences and a first seed.
func Settings(sequences int, seed uint64) (int, uint64, error) {
	var err error
	if text := os.Getenv("COUP_DISK_SEQUENCES"); text != "" {
		if sequences, err = strconv.Atoi(text); err != nil || sequences < 1 {
			return 0, 0, fmt.Errorf("COUP_DISK_SEQUENCES is %q, want a positive number", text)
		}
	}
	if text := os.Getenv("COUP_DISK_SEED"); text != "" {
		if seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			return 0, 0, fmt.Errorf("COUP_DISK_SEED is %q, want a number", text)
		}
	}
	return sequences, seed, nil
}

// Run applies random sequences of operations to a file system, cuts the power after each, and checks what is left
// against the model. Sequences with an odd seed pass a source of randomness to PowerLoss. The error for a failure has
// the seed and the shrunk sequence.
func Run(c Config) (Stats, error) {
	stats := Stats{Outcomes: map[Outcomes]int{}}
	sequences, first, err := Settings(c.Sequences, c.Seed)
	if err != nil {
		return stats, err
	}
	missing := c.Want
	for seed := first; stats.Sequences < sequences; seed++ {
		ops := generate(rand.New(rand.NewPCG(seed, 0)), c.Rules, c.Skip)
		outcomes, minimal, err := c.try(ops, seed)
		if err != nil {
			Shrink(ops, func(ops []Op) bool {
				_, _, failure := c.try(ops, seed)
				if failure != nil {
					err = failure
				}
				return failure != nil
			})
			return stats, fmt.Errorf("%v rules, seed %d: %w", c.Rules, seed, err)
		}
		stats.Sequences++
		if minimal {
			stats.Minimal++
		}
		for i := range numOutcomes {
			if outcomes&(1<<i) != 0 {
				stats.Outcomes[1<<i]++
			}
		}
		missing &^= outcomes
	}
	if missing != 0 {
		return stats, fmt.Errorf("%v rules: none of %d power losses caused: %v", c.Rules, sequences, missing)
	}
	return stats, nil
}

// try runs one sequence, skipping operations that shrinking has made invalid.
func (c Config) try(ops []Op, seed uint64) (outcomes Outcomes, minimal bool, err error) {
	system, err := c.New()
	if err != nil {
		return 0, false, err
	}
	m := newModel(c.Rules)
	m.earlySizes = m.earlySizes && !c.LateSizes
	var log strings.Builder
	for _, op := range ops {
		wantEIO := m.ReturnsEIO(op)
		if err != nil || !m.Apply(op) {
			continue
		}
		fmt.Fprintf(&log, "\t%v\n", op)
		switch err = system.Apply(op); {
		case wantEIO && errors.Is(err, syscall.EIO):
			err = nil
		case wantEIO && err == nil:
			err = errors.New("the last operation succeeded, want EIO")
		}
	}
	var chance *rand.Rand
	if seed%2 == 1 {
		chance = rand.New(rand.NewPCG(seed, 1))
	}
	state, lossErr := system.PowerLoss(chance)
	if err := errors.Join(err, lossErr); err != nil {
		return 0, false, fmt.Errorf("%w\noperations:\n%s", err, &log)
	}
	guaranteed := m.Guaranteed()
	minimal = state.Equal(guaranteed)
	if outcomes, err = m.Check(state); err == nil && c.Exact && chance == nil && !minimal {
		err = errors.New("more has survived than is guaranteed")
	}
	if err != nil {
		err = fmt.Errorf("%w\noperations:\n%safter the power loss:\n%vguaranteed:\n%v", err, &log, state, guaranteed)
	}
	return outcomes, minimal, err
}
