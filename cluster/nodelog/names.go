package nodelog

import (
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	logName = regexp.MustCompile(`\.(log|err|out|INFO)$|(^|/)(LOG|logfile|stderr|stdout|[^/]*log\.txt|errors?_log)$|` +
		`(^|/)logs?/[^/]+$`)
	// notLogName matches rotated copies, and the numbered segments of a write-ahead log.
	notLogName = regexp.MustCompile(`\.(\d+|old|gz)$|(^|/)\d+\.log$`)
	// datedName matches the exceptions to notLogName: a date, and glog's severity, time and PID.
	datedName = regexp.MustCompile(`(^|/)` + date + `\.log$|\.log\.(INFO|WARNING|ERROR|FATAL)\.` + date + `-[\d.]+$`)
	// datedSuffix matches a name that is a log while a process writes to it, and otherwise a rotated copy.
	datedSuffix = regexp.MustCompile(`\.log[._-]` + date + `[\d._T:-]*$`)
)

// logWords holds a part of every name that logName or datedName matches. Looking for those is much faster.
var logWords = []string{"log", "LOG", "err", "out", "INFO"}

const date = `20\d\d-?(0[1-9]|1[0-2])-?[0-3]\d`

func isLogName(path string) bool {
	if !slices.ContainsFunc(logWords, func(word string) bool { return strings.Contains(path, word) }) {
		return false
	}
	if _, err := strconv.Atoi(filepath.Base(path)); err == nil { // a database may have thousands of these
		return false
	}
	return logName.MatchString(path) && !notLogName.MatchString(path) ||
		strings.Contains(path, ".log") && datedName.MatchString(path)
}

// isOptional reports whether a pattern of cluster.Traits.OptionalLogs matches the last element of a file's name.
func isOptional(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, path.Base(name)) // a system file with an invalid one is refused
		return matches
	})
}

// optionalAdvice ends the description of a loss that isOptional would prevent.
const optionalAdvice = "If no `broken` message can be in that file, list it in optional_logs in the system file"
