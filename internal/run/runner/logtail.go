package runner

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"coup/cluster/nodelog"
)

// maxTail bounds the bytes that one call of newLines reads. Older lines are skipped.
const maxTail = 1 << 20

// logTails follows the logs of the nodes, for faults that look for their effect in it. It is safe for concurrent use.
type logTails struct {
	dir     string // holds the directory nodes
	watch   *logWatch
	mu      sync.Mutex
	offsets map[string]int64
}

// newLines returns the lines that a node has printed since the previous call. An unreadable log has none.
func (t *logTails) newLines(ctx context.Context, node string) []string {
	if t.watch.remote != nil {
		t.watch.mu.Lock()
		defer t.watch.mu.Unlock()
		_ = t.watch.remote.Collect(ctx, false) // the final search reports a lasting error
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	file, err := os.Open(filepath.Join(t.dir, "nodes", node, nodelog.StreamFile))
	streamed := err == nil
	if !streamed { // a service on an SSH host
		file, err = os.Open(filepath.Join(t.dir, "nodes", node, "node.log"))
	}
	if err != nil {
		return nil
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil
	}
	from := max(min(t.offsets[node], info.Size()), info.Size()-maxTail)
	text := make([]byte, info.Size()-from)
	n, _ := file.ReadAt(text, from)
	n = bytes.LastIndexByte(text[:n], '\n') + 1
	t.offsets[node] = from + int64(n)
	if !streamed {
		return strings.Split(string(text[:n]), "\n")
	}
	var lines []string
	for e := range nodelog.NewReader(bytes.NewReader(text[:n]), nodelog.StreamFile, from).Lines() {
		if !nodelog.IsStatus(e.Text) && (!e.Further() || nodelog.IsMessage(e.Text)) {
			lines = append(lines, e.Text)
		}
	}
	return lines
}
