package process

import (
	"cmp"
	"fmt"
	"os/exec"
	"sync"
)

// MaxOutput is the most that coup accepts from a command whose output it uses, in bytes.
const MaxOutput = 16 << 20

// errTooMuchOutput reports that a command exceeded MaxOutput.
var errTooMuchOutput = fmt.Errorf("its output exceeds the limit of %d MiB", MaxOutput>>20)

// An Output collects what a command writes. Writes fail once the total would exceed MaxOutput.
type Output struct {
	data []byte
	err  error
}

func (o *Output) Write(p []byte) (int, error) {
	if len(o.data)+len(p) > MaxOutput {
		o.err = errTooMuchOutput
		return 0, o.err
	}
	o.data = append(o.data, p...)
	return len(p), nil
}

// Err returns errTooMuchOutput if a write has failed. The command usually dies of SIGPIPE then, so check Err before
// its exit status.
func (o *Output) Err() error { return o.err }

func (o *Output) String() string { return string(o.data) }

// tailSize is how much a Tail keeps by default, in bytes.
const tailSize = 64 << 10

// A Tail keeps the end of what a command writes, for use in error messages. It is safe for concurrent use.
type Tail struct {
	Size int // how many bytes to keep; 0 means 64 KiB

	mu   sync.Mutex
	data []byte
}

func (t *Tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	size := cmp.Or(t.Size, tailSize)
	t.data = append(t.data, p[max(0, len(p)-size):]...)
	t.data = t.data[max(0, len(t.data)-size):]
	return len(p), nil
}

func (t *Tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.data)
}

// CombinedTail is like cmd.CombinedOutput, but returns only the last 64 KiB.
func CombinedTail(cmd *exec.Cmd) ([]byte, error) {
	var tail Tail
	cmd.Stdout, cmd.Stderr = &tail, &tail
	err := cmd.Run()
	return tail.data, err
}
