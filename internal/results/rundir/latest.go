package rundir

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/internal/plaintext"
	"coup/internal/process"
)

// latestName is the name of the symbolic link to the latest run, in the directory that holds all runs.
const latestName = "latest"

// PointTo makes <root>/latest a symbolic link to dir, atomically if possible. It ignores failures, such as on a file
// system without links, because Latest finds the run without the link. It never leaves an earlier run under that name.
func PointTo(root, dir string) {
	target, err := filepath.Rel(root, dir)
	if err != nil {
		return
	}
	link := filepath.Join(root, latestName)
	if info, err := os.Lstat(link); err == nil && info.IsDir() {
		if strings.HasPrefix(target, latestName+string(filepath.Separator)) {
			return // the run itself is named latest
		}
		discardCopy(root, link)
	}
	fresh := fmt.Sprintf("%s.%d", link, os.Getpid())
	_ = os.Remove(fresh) // left by a killed process with the same PID
	linked := os.Symlink(target, fresh) == nil
	if linked && os.Rename(fresh, link) == nil {
		return
	}
	_ = os.Remove(link) // the old link is stale, and Windows cannot replace a link to a directory
	if linked && os.Rename(fresh, link) != nil {
		_ = os.Remove(fresh)
	}
}

// recoveredName is the name under which discardCopy keeps a run whose original is gone.
const recoveredName = "recovered"

// discardCopy removes a directory into which a CI cache or another copy has turned the link to the latest run. Unless
// the original is still in root, the directory is moved instead, because it may be the only record of a failure.
func discardCopy(root, link string) {
	if os.Remove(link) == nil || hasOriginal(root, link) && os.RemoveAll(link) == nil {
		return
	}
	if dir, err := MakeDirectory(filepath.Join(root, recoveredName), time.Now()); err == nil && os.RemoveAll(dir) == nil {
		_ = os.Rename(link, dir)
	}
}

// hasOriginal reports whether root has another directory with the same run or series as dir.
func hasOriginal(root, dir string) bool {
	for _, name := range []string{FileInfo, FileVerdict} { // a series has only a verdict
		content, err := plaintext.ReadFile(filepath.Join(dir, name))
		if err != nil {
			continue
		}
		others, _ := fs.Glob(os.DirFS(root), "*/*/"+name)
		return slices.ContainsFunc(others, func(other string) bool {
			same, err := plaintext.ReadFile(filepath.Join(root, other))
			return err == nil && bytes.Equal(same, content) && !strings.HasPrefix(other, latestName+"/")
		})
	}
	return false
}

// Latest returns the directory of the latest run or series in root, or fs.ErrNotExist if there is none.
func Latest(root string) (string, error) {
	link := filepath.Join(root, latestName)
	if info, err := os.Lstat(link); err == nil && info.Mode()&fs.ModeSymlink != 0 {
		if dir, err := filepath.EvalSymlinks(link); err == nil {
			return dir, nil
		}
	}
	return newest(root)
}

// LatestVerdict returns the directory and report of the latest run in a results directory.
func LatestVerdict(directory string) (dir string, report checker.Report, err error) {
	if dir, err = Latest(filepath.Join(directory, "runs")); err == nil {
		report, err = LoadVerdict(dir)
	}
	return dir, report, err
}

// markUnderWay shows other processes that a run is in progress, by locking one of its files. The lock is released when
// the file is closed, however the process exits. On a file system without locks, the run merely does not appear to be
// in progress.
func markUnderWay(file *os.File) { _ = process.Lock(file) }

// FileWindows is a soak's record file, with one line per window.
const FileWindows = "windows.jsonl"

// MarkSoak marks the soak in dir as in progress until the result is closed.
func MarkSoak(dir string) io.Closer {
	file, err := os.Open(filepath.Join(dir, FileWindows))
	if err != nil {
		return io.NopCloser(nil) // writing the record reports the error
	}
	markUnderWay(file)
	return file
}

// UnderWay reports whether the run or soak in dir is still in progress.
func UnderWay(dir string) bool {
	for _, name := range []string{FileHistory, FileWindows} {
		file, err := os.Open(filepath.Join(dir, name))
		if err != nil {
			continue
		}
		defer file.Close()
		return process.Locked(file)
	}
	return false
}
