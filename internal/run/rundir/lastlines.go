package rundir

import (
	"os"
	"slices"
	"strings"
	"unicode"

	"coup/internal/format"
	"coup/internal/nodelog"
)

// LastLogLines returns the last few distinct lines that a node of the run in dir has logged, if they can be read.
// Of lines that differ only in their numbers, it keeps the last.
func LastLogLines(dir, node string) (lines []string) {
	const mostLines, mostBytes, longestLine = 4, 16 << 10, 300
	root, err := os.OpenRoot(LogsDir(dir))
	if err != nil {
		return nil
	}
	defer root.Close()
	words := func(line string) string { return strings.Join(strings.FieldsFunc(line, unicode.IsDigit), "") }
	paths := nodelog.Written(root.FS())
	slices.Sort(paths) // the output follows the log files
	for _, name := range paths {
		owner, isFile := nodelog.Owner(name)
		if owner != node {
			continue
		}
		stat, err := root.Stat(name)
		if err != nil || !stat.Mode().IsRegular() {
			continue
		}
		file, err := root.Open(name)
		if err != nil {
			continue
		}
		tail := make([]byte, mostBytes)
		n, _ := file.ReadAt(tail, max(0, stat.Size()-mostBytes))
		_ = file.Close()
		for line := range strings.Lines(string(tail[:n])) {
			if isFile && !nodelog.IsMessage(line) {
				continue
			}
			if line = format.Shorten(strings.TrimSpace(line), longestLine); strings.Trim(line, "-=") != "" {
				lines = append(slices.DeleteFunc(lines, func(l string) bool { return words(l) == words(line) }), line)
			}
		}
	}
	return lines[max(0, len(lines)-mostLines):]
}
