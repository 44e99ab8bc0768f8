package sweep

import (
	_ "embed" // the guide
	"fmt"
	"os"
	"strconv"
	"strings"
)

// The guide has seeds whose settings lead to states that runs seldom reach, the most telling first.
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

// guidedOneIn is how many seeds there are for each that goes by the guide.
const guidedOneIn = 4

// guided is the seed whose settings a run has; 0 for its own.
func guided(seed uint64) (like uint64) {
	if seed%guidedOneIn != guidedOneIn-1 {
		return 0
	}
	return guide[seed/guidedOneIn%uint64(len(guide))]
}

// WriteGuide writes the guide anew, from the module's folder.
func WriteGuide(seeds []uint64) error {
	var text strings.Builder
	for _, seed := range seeds {
		fmt.Fprintln(&text, seed)
	}
	guide = seeds
	return os.WriteFile("raftlab/sweep/guide.txt", []byte(text.String()), 0o644)
}
