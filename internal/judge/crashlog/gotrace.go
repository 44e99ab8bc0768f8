package crashlog

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// goLocation matches the line below a frame, and captures the file with its directory and line number.
var goLocation = regexp.MustCompile(`((?:[^\s/]+/)?[^\s/]+\.(?:go|s):\d+)(?: \+0x.*| fp=.*)?$`)

// GoTrace splits the report of a Go panic into its message and the calls of the first goroutine, for readers with
// little room. A call is one line, without arguments. The first is the innermost one that is not in the standard
// library or a logger. calls is empty if the log has no such report.
func GoTrace(log []string) (message, calls []string) {
	start := slices.IndexFunc(log, goroutine.MatchString)
	if start < 0 {
		return nil, nil
	}
	for _, text := range log[:start] {
		if strings.TrimSpace(text) != "" && !goFrame.MatchString(text) && !strings.HasPrefix(text, "\t/") {
			message = append(message, text)
		}
	}
	own := -1
	for i := start + 1; i+1 < len(log) && !goroutine.MatchString(log[i]); i++ {
		function := goFrame.FindStringSubmatch(log[i])
		location := goLocation.FindStringSubmatch(log[i+1])
		if function == nil || location == nil {
			continue
		}
		if function[1] == "panic" { // the frames so far were deferred calls
			calls = nil
			own = -1
			continue
		}
		if own < 0 && !goLibrary.MatchString(function[1]) {
			own = len(calls)
		}
		calls = append(calls, path.Base(function[1])+" at "+location[1])
	}
	return message, calls[max(own, 0):]
}
