//go:build linux

package pid1

import (
	"os"
	"strings"
	"syscall"
	"time"
)

// Many loggers open their file for reading and appending, as a store does with its write-ahead log. This file tells
// them apart by whether the file is then read.

// readPollInterval is how often reads are reported while the node runs.
const readPollInterval = 20 * time.Millisecond

// awaitsRead reports whether a file is opened for appending, and will be reported once it is read. inotify cannot show
// the read of an empty or a missing file.
func (w *writeWatch) awaitsRead(path string, flags uint64) bool {
	if flags&syscall.O_APPEND == 0 || strings.HasPrefix(path, w.data+"/") {
		return false
	}
	if info, err := os.Stat(path); err != nil || info.Size() == 0 {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, known := w.unread[path]; known {
		return true
	}
	fd, err := syscall.InotifyInit1(syscall.IN_CLOEXEC | syscall.IN_NONBLOCK)
	if err != nil {
		return false
	}
	if _, err := syscall.InotifyAddWatch(fd, path, syscall.IN_ACCESS); err != nil {
		_ = syscall.Close(fd)
		return false
	}
	if w.unread == nil {
		w.unread = map[string]int{}
		go func() {
			for range time.Tick(readPollInterval) {
				w.reportReads()
			}
		}()
	}
	w.unread[path] = fd
	return true
}

// reportReads reports the awaited reads that have happened. w may be nil.
func (w *writeWatch) reportReads() {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for path, fd := range w.unread {
		var event [syscall.SizeofInotifyEvent]byte
		if n, _ := syscall.Read(fd, event[:]); n > 0 {
			sendMessage("%c%c%s", using, Reads, path)
			_ = syscall.Close(fd)
			delete(w.unread, path)
		}
	}
}
