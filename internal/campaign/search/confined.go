package search

import (
	"bufio"
	"bytes"
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"coup/checker"
)

// mentionsReadOnly reports whether the logs or the clients' errors of the run in dir speak of a read-only file. Most of
// the machine's files are read-only for an additional cluster, so that shows a refused write, unless the first cluster
// speaks of one too. dir may be empty.
func mentionsReadOnly(dir string) bool {
	if dir == "" {
		return false
	}
	for _, pattern := range []string{"*.log", "*/*.log", "nodes/*/*.log", "history.jsonl"} {
		logs, _ := fs.Glob(os.DirFS(dir), pattern) // the pattern is valid
		for _, name := range logs {
			if hasReadOnlyError(filepath.Join(dir, name)) {
				return true
			}
		}
	}
	return false
}

// readOnlyError matches the error EROFS in lowercase text, by its description, name or number. Random data may contain
// the letters of its name.
var readOnlyError = regexp.MustCompile(`read[- ]?only ?file ?system|readonly database|\berofs\b|\b(errno|os error)[ :=]{1,3}30\b`)

// hasReadOnlyError reports whether a file matches readOnlyError.
func hasReadOnlyError(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	for lines := bufio.NewReader(file); ; {
		line, _, err := lines.ReadLine()
		if err != nil {
			return false
		}
		line = bytes.ToLower(line)
		has := func(word string) bool { return bytes.Contains(line, []byte(word)) }
		likely := has("only") || has("erofs") || has("errno") || has("os error") // this is much faster
		if likely && readOnlyError.Match(line) {
			return true
		}
	}
}

func textOf(f checker.Failure) string {
	return strings.Join(append([]string{f.Title}, f.Proof...), "\n")
}

// showsRefusedWrite reports whether a crash's own message matches readOnlyError. The rest of its proof does not count,
// because that may begin with a warning of every start. reasons are those of its report.
func showsRefusedWrite(f checker.Failure, reasons []checker.Reason) bool {
	if len(f.Reasons) == 0 {
		return false
	}
	a := reasons[f.Reasons[0]].Anomaly
	return a != nil && a.Crash != nil && readOnlyError.MatchString(strings.ToLower(cmp.Or(a.Crash.Line, a.Crash.LastLine)))
}

// failedWrite matches a message about a file that could not be written, without its cause. The group is the path.
var failedWrite = regexp.MustCompile(`(?i)(?:(?:cannot|can't|could not|couldn't|unable to|failed(?: to)?|error:?) ` +
	`(?:re)?(?:open|creat|writ|sav|mkdir|mak|renam|remov|delet|lock|touch|append)[\w :]{0,40}?|` +
	`\b(?:fopen|mkdir|creat)\b)[ '"(=\\]+(/[\w.@+~/-]+)`)

// unopenedDatabase is all that SQLite says if it cannot create a database.
const unopenedDatabase = "unable to open database file"

// mayShowRefusedWrite reports whether the proof of a failure of the run in dir speaks of a file that an additional
// cluster cannot write. The rest of the logs does not count: most systems warn of files that they can do without.
func mayShowRefusedWrite(f checker.Failure, dir string) bool {
	text := textOf(f)
	return strings.Contains(text, unopenedDatabase) ||
		slices.ContainsFunc(failedWrite.FindAllStringSubmatch(text, -1), func(match []string) bool {
			return isReadOnly(filepath.Clean(match[1]), dir)
		})
}

// isReadOnly reports whether an absolute path is on the machine, and outside the places to which the additional cluster
// with a run directory can write. Its data directories are in /tmp.
func isReadOnly(path, dir string) bool {
	dir, _ = filepath.Abs(dir)
	top, _, _ := strings.Cut(path[1:], "/")
	_, err := os.Stat("/" + top) // otherwise it may be a key, or a part of a URL
	return err == nil && !slices.Contains([]string{"", "tmp", "proc", "sys", "dev"}, top) &&
		!strings.HasPrefix(path, dir+"/")
}
