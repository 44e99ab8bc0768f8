// Package seeds chooses the seed of a run that was given none.
package seeds

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
)

// variable is the environment variable that replaces the random choice. With it, the same tests can use a fixed seed
// before a merge, and another one every night.
const variable = "COUP_SEED"

// Default returns the value of variable, or else a random seed that is short enough to type. It is never 0.
func Default() (uint64, error) {
	text := os.Getenv(variable)
	if text == "" {
		return rand.Uint64N(1e9-1) + 1, nil
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil || seed == 0 {
		return 0, fmt.Errorf("%s: %q is not a number from 1 to 2^64-1: correct it, or unset it", variable, text)
	}
	return seed, nil
}

// OrDefault returns seed, or the result of [Default] if seed is 0.
func OrDefault(seed uint64) (uint64, error) {
	if seed != 0 {
		return seed, nil
	}
	return Default()
}
