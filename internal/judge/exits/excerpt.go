package exits

import (
	"regexp"
	"slices"
	"strings"
)

var (
	fatalLine = regexp.MustCompile(`(?i)\b(fatal|panic(ked)?|assert(ion)?|segfault)\b|Sanitizer:|terminate called`)
	errorLine = regexp.MustCompile(`(?i)\b(error|exception|failed|cannot)\b`)
)

// firstError returns the index of the log line at which the explanation of a node's exit most likely begins, or -1.
// That is the first fatal message near the end of the log, or else the first error among the very last lines.
func firstError(log []string) int {
	for _, search := range []struct {
		lines   int
		pattern *regexp.Regexp
	}{{maxExcerptLines, fatalLine}, {tailLines, errorLine}} {
		from := max(0, len(log)-search.lines)
		if i := slices.IndexFunc(log[from:], search.pattern.MatchString); i >= 0 {
			return from + i
		}
	}
	return -1
}

// excerpt returns the log lines to show for an unexpected exit. They start at the stack trace or the first error, since
// the end of a long trace rarely names the cause. Without either, they are the last lines.
func excerpt(log []string, patterns Patterns, killed bool) []string {
	from := firstError(log)
	if broken := find(log, patterns.Broken); broken != "" {
		from = slices.Index(log, broken)
	} else if found := crashes(log, patterns, killed); len(found) > 0 {
		last := found[len(found)-1].at
		from = found[slices.IndexFunc(found, func(c crash) bool { return c.at > last-maxExcerptLines/2 })].at
	}
	if from < 0 {
		from = max(0, len(log)-maxExcerptLines)
	}
	return log[from:min(len(log), from+maxExcerptLines)]
}

// lastMessages returns the last message of a node that exited without a recognizable stack trace, and an earlier error
// if there is one.
func lastMessages(log []string) (earlier, last string) {
	last = complaint(log)
	if i := firstError(log); i >= 0 && !strings.HasPrefix(log[i], "Usage") && last != "" && i < slices.Index(log, last) {
		earlier = log[i]
	}
	return brief(earlier), brief(last)
}
