package crashpoint

import "path"

// Opened must be called when the node opens an existing file for reading. A disk that does so sets w.SeesReads.
func (w *Watcher) Opened(file string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.noteUse(file)
}

// Missed must be called when the node looks for a file that does not exist, since the absence of a marker can decide a
// recovery.
func (w *Watcher) Missed(file string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.names.isNew(path.Dir(file)) {
		w.noteUse(file)
	}
}

// noteUse notes that the node depends on the directories above a file, unless it has made that file itself.
func (w *Watcher) noteUse(file string) {
	if !w.on || w.names.isNew(file) {
		return
	}
	for dir := range parents(pathPattern(file)) {
		noteDirectory(&w.directories, dir, true)
	}
}

// noteDirectoryCall notes a call that removes a directory which an earlier process has left, or takes a file out of
// one. It must precede naming the call.
func (w *Watcher) noteDirectoryCall(c Call) {
	switch {
	case !w.SeesReads || !w.sawStart:
	case c.Op == Rmdir && !w.names.isNew(c.Path):
		noteDirectory(&w.directories, pathPattern(c.Path), false)
	case (c.Op == Rename || c.Op == Link) && path.Dir(c.Path) != path.Dir(c.To):
		w.noteUse(c.Path)
	}
}
