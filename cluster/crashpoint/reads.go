package crashpoint

// Opened must be called when the node opens an existing file for reading. A disk that does so sets w.SeesReads.
func (w *Watcher) Opened(path string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.on || w.names.isNew(path) {
		return
	}
	for dir := range parents(pathPattern(path)) {
		noteDirectory(&w.directories, dir, true)
	}
}

// noteRemoval notes a call that removes a directory which an earlier process has left. It must precede naming the call.
func (w *Watcher) noteRemoval(c Call) {
	if c.Op == Rmdir && w.SeesReads && w.sawStart && !w.names.isNew(c.Path) {
		noteDirectory(&w.directories, pathPattern(c.Path), false)
	}
}
