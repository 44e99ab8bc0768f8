package bugreport

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"

	"coup/cluster/nodelog"
	"coup/internal/results/rundir"
	"coup/internal/run/crashimage"
	"coup/internal/secret"
)

// copyLogs copies the logs of all nodes to logs/NODE in dir. It reports whether there were any.
func (r *Report) copyLogs(run fs.FS, dir string) (found bool, err error) {
	for node, image := range r.images() {
		if copyLog(run, image+crashimage.LogSuffix, filepath.Join(dir, "logs", node, "after-crash.log")) == nil {
			found = true
		}
	}
	logs := nodelog.Written(run)
	for _, log := range logs {
		node, _ := nodelog.Owner(log)
		err = errors.Join(err, copyLog(run, log, filepath.Join(dir, "logs", node, path.Base(log))))
	}
	return found || len(logs) > 0, err
}

// copyLog copies a log without its secrets, in case they were not masked when it was written.
func copyLog(run fs.FS, name, to string) error {
	if err := copyFile(run, name, to); err != nil {
		return err
	}
	_, err := secret.RedactFile(to)
	return err
}

func copyFile(files fs.FS, name, to string) error {
	from, err := files.Open(name)
	if err != nil {
		return err
	}
	defer from.Close()
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	return rundir.WriteWhole(to, func(w io.Writer) error {
		_, err := io.Copy(w, from)
		return err
	})
}

// The limits of a log excerpt, which keep the text within what an issue tracker accepts.
const (
	excerptLines = 20
	excerptWidth = 300 // bytes
	excerptNodes = 3
)

// excerpt returns the lines that a node logged up to the failure. After a crash, or if the log has no timestamps,
// they are its last.
func (r *Report) excerpt(run fs.FS, node string) (lines []string) {
	add := func(line string) {
		if len(line) > excerptWidth {
			line = line[:excerptWidth] + "..."
		}
		lines = append(lines[max(0, len(lines)-excerptLines+1):], line)
	}
	name := path.Join("nodes", node, "node.log")
	if image, ok := r.images()[node]; ok {
		name = image + crashimage.LogSuffix
	} else if at := r.failure.At; at > 0 && !isCrash(r.failure) {
		// Many logs have a resolution of one second.
		timed, _, _ := rundir.Logs(r.run.Dir, r.run.Info, at-time.Minute, at+time.Second)
		for _, line := range timed {
			if line.Node == node {
				add(line.Text)
			}
		}
	} else {
		stream := path.Join("nodes", node, nodelog.StreamFile)
		_ = nodelog.Read(run, stream, 0, func(e nodelog.Entry) bool { // without it, the output remains
			if !nodelog.IsStatus(e.Text) {
				add(e.Text)
			}
			return true
		})
	}
	if len(lines) > 0 {
		return lines
	}
	log, err := run.Open(name)
	if err != nil {
		return nil
	}
	defer log.Close()
	_ = nodelog.ReadLines(log, 2*excerptWidth, add) // a part is better than nothing
	return lines
}
