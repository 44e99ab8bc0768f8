package sweep

import (
	_ "embed" // the guide
	"fmt"
	"os"
	"strconv"
	"strings"
)

// guideText holds the guide: a list of seeds whose settings lead to rarely reached states, the most valuable first.
//
//go:embed guide.txt
var guideText string

var guide = func() (seeds []uint64) {
	for line := range strings.Lines(guideText) {
		if seed, err := strconv.ParseUint(strings.TrimSpace(line), 10, 64); err == nil {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}()

// One seed in guidedOneIn takes its settings from the guide.
const guidedOneIn = 4

// guided returns the seed whose settings a run should use, or 0 for its own.
func guided(seed uint64) (like uint64) {
	if seed%guidedOneIn != guidedOneIn-1 {
		return 0
	}
	return guide[seed/guidedOneIn%uint64(len(guide))]
}

// WriteGuide replaces the guide with the given seeds. It must be called from the module's root directory.
func WriteGuide(seeds []uint64) error {
	var text strings.Builder
	for _, seed := range seeds {
		fmt.Fprintln(&text, seed)
	}
	guide = seeds
	return os.WriteFile("raftlab/sweep/guide.txt", []byte(text.String()), 0o644)
}
