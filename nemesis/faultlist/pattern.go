package faultlist

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// atCrashPoint matches the start of an item such as "kill@log saved snapshot", and captures the operation.
var atCrashPoint = regexp.MustCompile(`^\s*-?[\w-]+@(\w+) `)

// withPatternHint extends the error for the last of the items if a crash point's pattern may have caused it. A pasted
// log line or path often has characters that end a pattern, and the error is then about what follows them.
func withPatternHint(err error, items []string) error {
	for at, item := range slices.Backward(items) {
		found := atCrashPoint.FindStringSubmatch(item)
		if found == nil {
			continue
		}
		if !strings.ContainsAny(strings.Join(items[at:], ","), ",:=") {
			return err
		}
		advice := "in a path, write _ in their place"
		if strings.EqualFold(found[1], "log") {
			advice = "in a log line, write spaces in their place"
		}
		return fmt.Errorf("%w (the pattern of a crash point ends at the first comma, colon or equals sign: %s)", err, advice)
	}
	return err
}
