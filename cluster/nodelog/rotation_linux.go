package nodelog

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var rotatedSuffix = regexp.MustCompile(`^[._-](\d[\d._T:-]*|old[\d.]*)(\.gz)?$`)

// rotatedCopies returns the paths of the files that seem to be earlier parts of a log, such as server.log.1.
func rotatedCopies(log string) (copies []string) {
	entries, _ := os.ReadDir(filepath.Dir(log)) // it may have been removed
	for _, entry := range entries {
		suffix, ok := strings.CutPrefix(entry.Name(), filepath.Base(log))
		if ok && entry.Type().IsRegular() && rotatedSuffix.MatchString(suffix) {
			copies = append(copies, log+suffix)
		}
	}
	return copies
}

// addRotated copies the parts of a log that were written and rotated away before coup saw them.
func (f *follower) addRotated(log *source) {
	for _, name := range slices.Backward(rotatedCopies(log.path)) {
		if s := f.add(name, log.name, false); s != nil {
			s.path = ""
			f.copyRest(s)
		}
	}
}

// followRotation goes on to the file that has taken the name of a log. If the log has already been removed although
// older parts are kept, the parts after it may be gone too.
func (f *follower) followRotation(s *source, removed bool) {
	if s.path == "" || s.copied == nil || strings.HasPrefix(s.path, "/proc/") {
		return
	}
	own, _ := s.file.Stat()
	if now, err := os.Stat(s.path); err != nil || os.SameFile(own, now) {
		return
	}
	uncompressed := func(name string) bool { return filepath.Ext(name) != ".gz" }
	if removed && slices.ContainsFunc(rotatedCopies(s.path), uncompressed) && !isOptional(f.optional, s.name) {
		f.lose("%s was rotated faster than coup could read it", s.name)
	}
	f.addRotated(s)
	if next := f.add(s.path, s.name, true); next != nil {
		f.copyRest(next)
	}
	s.path = ""
}

// recoverTruncated copies the unread end of a truncated log from the copy that was made before, or records its loss.
func (f *follower) recoverTruncated(s *source) {
	if s.copied == nil {
		return // its content was that of an earlier start, or binary
	}
	for _, name := range rotatedCopies(s.path) {
		file, err := os.Open(name)
		if err != nil {
			continue
		}
		defer file.Close()
		rest := *s
		rest.file = file
		if bytes.Equal(rest.before(), s.anchor) {
			f.copyRest(&rest)
			return
		}
	}
	if s.messages && !isOptional(f.optional, s.name) {
		f.lose("%s was truncated, perhaps before coup had read all of it. %s", s.name, optionalAdvice)
	}
}
