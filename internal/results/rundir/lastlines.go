package rundir

import (
	"os"
	"slices"
	"strings"
	"unicode"

	"coup/cluster/nodelog"
	"coup/internal/format"
)

// LastLogLines returns the last few distinct lines that a node of the run in dir has logged, if they can be read.
// Of lines that differ only in their numbers, it keeps the last.
func LastLogLines(dir, node string) (lines []string) {
	const mostLines, mostBytes, longestLine = 4, 256 << 10, 300
	root, err := os.OpenRoot(LogsDir(dir))
	if err != nil {
		return nil
	}
	defer root.Close()
	words := func(line string) string { return strings.Join(strings.FieldsFunc(line, unicode.IsDigit), "") }
	paths := nodelog.Logs(root.FS())
	slices.Sort(paths) // the output follows the log files
	for _, name := range paths {
		if owner, _ := nodelog.Owner(name); owner != node {
			continue
		}
		_ = nodelog.Read(root.FS(), name, -mostBytes, func(e nodelog.Entry) bool { // a part is better than nothing
			line := format.Shorten(strings.TrimSpace(e.Text), longestLine)
			if e.Written() && (!e.Further() || nodelog.IsMessage(line)) && strings.Trim(line, "-=") != "" {
				lines = slices.DeleteFunc(lines, func(l string) bool { return words(l) == words(line) })
				lines = append(lines[max(0, len(lines)-mostLines):], line)
			}
			return true
		})
	}
	return lines[max(0, len(lines)-mostLines):]
}
