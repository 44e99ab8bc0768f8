package cluster

import (
	"fmt"
	"slices"

	"coup/internal/format"
)

// A FileOutcome says what a power loss did to a file or directory.
type FileOutcome string

// The outcomes. A file whose name and content both changed has one LostFile for each.
const (
	FileRemoved      FileOutcome = "removed"       // its creation was not durable
	FileRestored     FileOutcome = "restored"      // its removal or replacement was not durable
	FileRenameUndone FileOutcome = "rename-undone" // it has an earlier name again
	FileEmptied      FileOutcome = "emptied"       // all of its data is gone
	FileTruncated    FileOutcome = "truncated"     // its end is gone
	FileReverted     FileOutcome = "reverted"      // it has its earlier content or length again
	FileTorn         FileOutcome = "torn"          // it holds some of its unsynced writes, and lacks others
	FileZeroed       FileOutcome = "zeroed"        // it has the length of an unsynced append, but zeros in its place
)

// A LostFile describes one effect of a power loss on a file or directory.
type LostFile struct {
	// Path is the name just before the power loss, relative to the data directory. For FileRestored it is the name that
	// has come back.
	Path    string      `json:"path"`
	Outcome FileOutcome `json:"outcome"`
	// Now is the name after the power loss, for FileRenameUndone.
	Now string `json:"now,omitempty"`
	// SizeBefore and Size are the file's length in bytes before and after the power loss, for changes of content.
	SizeBefore int64 `json:"size_before,omitempty"`
	Size       int64 `json:"size,omitempty"`
}

// Gone reports whether none of the file's content is left.
func (f LostFile) Gone() bool { return f.Outcome == FileEmptied || f.Outcome == FileRemoved }

// String returns a clause in the present tense, such as "`meta/id` is now empty".
func (f LostFile) String() string {
	what := string(f.Outcome)
	switch f.Outcome {
	case FileRemoved:
		what = "no longer exists"
	case FileRestored:
		what = "is back, although it had been removed or replaced"
	case FileRenameUndone:
		what = fmt.Sprintf("is named `%s` again", f.Now)
	case FileEmptied:
		what = "is now empty"
	case FileTruncated:
		what = "has lost its last " + format.Of(int(f.SizeBefore-f.Size), "byte")
	case FileReverted:
		what = "has its earlier content again"
	case FileZeroed:
		what = "has zeros in place of its unsynced data"
	case FileTorn:
		what = "holds a mix of old and new data"
	}
	return fmt.Sprintf("`%s` %s", f.Path, what)
}

// MaxLostFiles is the number of effects that a LostData lists.
const MaxLostFiles = 12

// AddFile adds an effect to l.Files, or counts it in l.MoreFiles if the list is full. An emptied or removed file
// then displaces another, because it is more likely to explain a failure.
func (l *LostData) AddFile(f LostFile) {
	l.Files = slices.Clone(l.Files) // a copy of l may share the list
	if len(l.Files) < MaxLostFiles {
		l.Files = append(l.Files, f)
		return
	}
	l.MoreFiles++
	for i, listed := range slices.Backward(l.Files) {
		if f.Gone() && !listed.Gone() {
			l.Files[i] = f
			return
		}
	}
}
