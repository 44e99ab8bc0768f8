package bisect

import (
	"slices"
	"sync"
)

// A Test reports whether a candidate still fails. It may also drop lines that had no effect, as long as kept still
// fails. It is called from several goroutines at once.
type Test func(lines []string) (kept []string, fails bool)

// Reduce minimizes a failing list of lines. It tries to remove chunks from the end to the beginning, starting with
// large chunks and ending with single lines. This is ddmin (Zeller and Hildebrandt, 2002) without its tests of single
// chunks, which find nothing here.
//
// Lines for which keep is true are never removed. more is called before each test, and stops the search if it returns
// false. Unless that happens, the result is 1-minimal: it fails, and it no longer fails without any one removable line.
// After each pass that removed lines, tidy may rewrite the list into a shorter equivalent. It may be nil.
func Reduce(lines []string, workers int, keep func(line string) bool, more func() bool, tidy func([]string) []string,
	test Test) []string {
	for size := max(1, len(lines)/2); ; {
		before := len(lines)
		lines = LeaveOut(lines, size, workers, keep, more, test)
		if tidy != nil && len(lines) < before {
			lines = tidy(lines)
		}
		switch {
		case !more():
			return lines
		case size > 1:
			size = max(1, min(size/2, len(lines)/2))
		case len(lines) == before:
			return lines
		}
	}
}

// LeaveOut makes one pass from the end of lines, and tries to remove each chunk of the given size.
func LeaveOut(lines []string, size, workers int, keep func(string) bool, more func() bool, test Test) []string {
	for end := len(lines); end > 0 && more(); {
		var without [][]string
		var begins []int
		for at := end; at > 0 && len(without) < workers; at -= size {
			from := max(0, at-size)
			if less := leave(lines, from, min(at, len(lines)), keep); len(less) < len(lines) {
				without, begins = append(without, less), append(begins, from)
			}
			end = from
		}
		if i, kept := First(without, test); i >= 0 {
			// The test may also have dropped lines before the chunk.
			lines, end = kept, min(begins[i], len(kept))
		}
	}
	return lines
}

// leave returns lines without lines[from:to], except for those for which keep is true.
func leave(lines []string, from, to int, keep func(string) bool) []string {
	less := slices.Clone(lines[:from])
	for _, line := range lines[from:to] {
		if keep(line) {
			less = append(less, line)
		}
	}
	return append(less, lines[to:]...)
}

// First tests the candidates concurrently. It returns the index and the kept lines of the first that fails, or -1 if
// none does.
func First(candidates [][]string, test Test) (int, []string) {
	kept := make([][]string, len(candidates))
	fails := make([]bool, len(candidates))
	if len(candidates) == 1 {
		kept[0], fails[0] = test(candidates[0])
	} else {
		var running sync.WaitGroup
		for i := range candidates {
			running.Go(func() { kept[i], fails[i] = test(candidates[i]) })
		}
		running.Wait()
	}
	if i := slices.Index(fails, true); i >= 0 {
		return i, kept[i]
	}
	return -1, nil
}
