package failure

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"

	"coup/internal/format"
	"coup/nemesis"
)

// A node that cannot start may not say which file it failed to read, and may pass further crash points before it reads
// that file. The data that the run kept then shows which hit did the damage.

// An incompleteFile is one that a node was writing at a hit, and had not repaired by the start that failed.
type incompleteFile struct {
	hit         *nemesis.CrashPoint
	path, state string
}

// findIncomplete sets the incomplete files of each crash. Blank files are stronger evidence than short ones.
func findIncomplete(symptoms []*symptom, run Run) {
	if run.Data == nil || run.Logs.Dir == nil {
		return
	}
	for _, s := range symptoms {
		if s.role != crash || s.suspect() == nil || s.damage.file != "" {
			continue
		}
		for _, dir := range run.Data(s.Reason) {
			blank, short := s.origin().incompleteIn(run.Logs.Dir, dir)
			if len(blank) == 0 {
				blank = short
			}
			s.incomplete = append(s.incomplete, blank...)
		}
	}
}

// incompleteIn compares the files of the fault's hits in dir, which is nodes/NODE/NAME, with the nodes' final data. A
// file that has no content there either, such as a lock file, does not count.
func (f *fault) incompleteIn(files fs.FS, dir string) (blank, short []incompleteFile) {
	finals, _ := fs.Glob(files, "nodes/*/data")
	for _, c := range f.hits {
		name := hitPath(c)
		size, hasContent, exists := inspect(files, dir+"/"+name)
		if !exists || c.Node != path.Base(path.Dir(dir)) {
			continue
		}
		var sizes []int64
		for _, final := range finals {
			if size, hasContent, _ := inspect(files, final+"/"+name); hasContent {
				sizes = append(sizes, size)
			}
		}
		switch {
		case len(sizes) == 0:
		case size == 0:
			blank = append(blank, incompleteFile{c, name, "was empty"})
		case !hasContent:
			blank = append(blank, incompleteFile{c, name, "began with zeros"})
		case len(sizes) > 1 && slices.Min(sizes) == slices.Max(sizes) && size < sizes[0]:
			state := fmt.Sprintf("had %s instead of %d", format.Of(int(size), "byte"), sizes[0])
			short = append(short, incompleteFile{c, name, state})
		}
	}
	return blank, short
}

// inspect returns the size of a regular file, and whether its first page has anything but zeros.
func inspect(files fs.FS, name string) (size int64, hasContent, exists bool) {
	info, err := fs.Stat(files, name)
	if err != nil || !info.Mode().IsRegular() {
		return 0, false, false
	}
	file, err := files.Open(name)
	if err != nil {
		return 0, false, false
	}
	defer file.Close()
	page, err := io.ReadAll(io.LimitReader(file, 4096))
	return info.Size(), len(bytes.Trim(page, "\x00")) > 0, err == nil
}

// incompleteText returns sentences about the files that the fault left incomplete, each with a leading space.
func (f *fault) incompleteText(s *symptom) (text string) {
	hits, named := f.relevantHits(s), map[string]bool{}
	for _, file := range s.incomplete {
		if slices.Contains(hits, file.hit) && !named[file.path] {
			named[file.path] = true
			text += fmt.Sprintf(" `%s` %s when %s failed.", file.path, file.state, file.hit.Node)
		}
	}
	return text
}
