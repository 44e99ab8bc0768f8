package file

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"time"

	"coup/history"
	"coup/internal/process"
)

// errLate means that a program did not respond in time.
var errLate = errors.New("did not respond in time")

// A program is a running client program as one client sees it: it takes one request at a time. Several programs may
// share a process. Only one goroutine may use a program at a time.
type program struct {
	*clientProcess
	number    int // 0 if it has the process to itself
	responses chan response
	pending   bool // it awaits a response; guarded by the mutex of the process

	generation int64 // of its connections to the nodes; see connection.Reconnect
}

// A clientProcess is the process of one or more programs.
type clientProcess struct {
	command *exec.Cmd
	in      io.WriteCloser
	errors  tail

	declared   []history.F // the operations and optional requests that it declared
	concurrent bool        // it declared that it can be shared

	requests chan []byte   // nil unless it is shared
	killed   chan struct{} // closed by kill
	silent   chan struct{} // closed when no further response can come
	cause    error         // why not; set before that
	once     sync.Once

	mu       sync.Mutex
	programs map[int]*program // those that have not ended, by number
	opened   int              // the highest number so far
	retired  bool             // it takes no further programs
}

// hello is the first request. A program responds to it once it is ready.
const hello history.F = "hello"

// helloTimeout is how long a program may take to start.
const helloTimeout = time.Minute

// launchProgram starts a program in a process of its own, and waits for its response to hello.
func launchProgram(command []string, dir string) (*program, error) {
	p, err := startProgram(command, dir)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), helloTimeout)
	defer cancel()
	a, err := p.roundTrip(ctx, request{Op: hello})
	if err != nil {
		p.end()
		return nil, fmt.Errorf("the client program %s, given the request %q, %w%s", command[0], hello, err, p.stderrSuffix())
	}
	p.declared, p.concurrent = a.Knows, a.Concurrent == true
	return p, nil
}

func startProgram(command []string, dir string) (*program, error) {
	c := &clientProcess{command: exec.Command(command[0], command[1:]...), killed: make(chan struct{}),
		silent: make(chan struct{})}
	c.command.Dir, c.command.Stderr = dir, &c.errors
	c.command.Env = withLibrary(process.WithoutProxies(os.Environ()))
	ownGroup(c.command) // Ctrl-C must reach only coup, which still has to heal faults
	var err error
	if c.in, err = c.command.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := c.command.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := c.command.Start(); err != nil {
		return nil, fmt.Errorf("start the client program: %w", err)
	}
	p := &program{clientProcess: c, responses: make(chan response, 1)}
	c.programs = map[int]*program{0: p}
	go func() {
		defer close(c.silent)
		c.cause = c.readResponses(out)
	}()
	return p, nil
}

// readResponses passes each response to its program, and returns why it had to stop.
func (c *clientProcess) readResponses(out io.Reader) error {
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, maxResponse)
	for lines.Scan() {
		var a response
		if err := json.Unmarshal(lines.Bytes(), &a); errors.Is(err, errCounter) {
			return fmt.Errorf("returned an invalid response: %w", err)
		} else if err != nil {
			return fmt.Errorf("returned a line that is not valid JSON: %.200q", lines.Bytes())
		}
		switch p, err := c.recipient(a); {
		case err != nil:
			return err
		case p != nil:
			select {
			case p.responses <- a:
			case <-c.killed:
			}
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("sent a response that exceeds the limit of %d MiB", maxResponse>>20)
	}
	return errors.New("exited without a response")
}

// recipient returns the program that a response is for, or nil if that has ended. A response that went to the wrong
// client could cause a false verdict, so any doubt is an error.
func (c *clientProcess) recipient(a response) (*program, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.requests == nil {
		return c.programs[0], nil
	}
	number, _ := strconv.Atoi(string(a.Client))
	switch p := c.programs[number]; {
	case number < 1 || number > c.opened:
		return nil, errors.New("declared concurrent, but returned a response without the field client of its request")
	case p == nil:
		return nil, nil
	case !p.pending:
		return nil, fmt.Errorf("returned a response for client %d, which had no open request", number)
	default:
		p.pending = false
		return p, nil
	}
}

// programsPerProcess is how many programs share a process. One Python process can use only one CPU.
const programsPerProcess = 25

// share makes the process of a program available for several, which open returns. The program itself is no longer
// usable. Requests are then written in the background, so that a process which stops reading cannot block a client.
func (p *program) share() *clientProcess {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.programs, 0)
	p.requests = make(chan []byte, programsPerProcess)
	go func() {
		for {
			select {
			case line := <-p.requests:
				_, _ = p.in.Write(line) // a process that has exited also closes its output
			case <-p.killed:
				return
			}
		}
	}()
	return p.clientProcess
}

// open returns another program in a shared process, or nil if the process takes no more.
func (c *clientProcess) open() *program {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.retired || c.opened == programsPerProcess {
		return nil
	}
	c.opened++
	c.programs[c.opened] = &program{clientProcess: c, number: c.opened, responses: make(chan response, 1)}
	return c.programs[c.opened]
}

// roundTrip sends a request and waits for the response.
func (p *program) roundTrip(ctx context.Context, r request) (a response, err error) {
	r.Client = p.number
	line, err := json.Marshal(r)
	if err != nil {
		return a, err
	}
	if line = append(line, '\n'); p.number != 0 {
		p.mu.Lock()
		p.pending = true
		p.mu.Unlock()
		p.requests <- line // it has room for one request of each program
	} else if _, err := p.in.Write(line); err != nil {
		return a, errors.New("has exited")
	}
	return p.response(ctx)
}

// response waits for the response to the latest request.
func (p *program) response(ctx context.Context) (a response, err error) {
	select {
	case a = <-p.responses:
		return a, nil
	case <-p.silent:
		if len(p.responses) > 0 {
			return <-p.responses, nil
		}
		return a, p.cause
	case <-ctx.Done():
		return a, errLate
	}
}

// end ends the program. It kills the process and its children, unless other programs can still use it. Their requests
// must not be disturbed, but a request of this one may hang there forever, so the process takes no further programs.
func (p *program) end() {
	p.mu.Lock()
	delete(p.programs, p.number)
	p.retired = true
	unused := len(p.programs) == 0
	p.mu.Unlock()
	select {
	case <-p.silent:
		p.kill()
	default:
		if unused {
			p.kill()
		}
	}
}

func (c *clientProcess) kill() {
	c.once.Do(func() {
		close(c.killed)
		_ = c.in.Close()
		killGroup(c.command)
		<-c.silent
		_ = c.command.Wait()
	})
}

// stderrSuffix returns the end of the program's standard error, formatted as a suffix for an error message. It is
// complete only if the process has exited.
func (p *program) stderrSuffix() string {
	if text := strings.TrimSpace(p.errors.String()); text != "" {
		return "; it printed: " + text
	}
	return ""
}

// A launcher provides the programs of one or more pools. It is safe for concurrent use.
type launcher struct {
	command []string
	dir     string
	shares  bool // the program has declared that it is concurrent

	mu     sync.Mutex
	shared *clientProcess // the latest; nil until there is one
}

// launch returns a program that is ready for a request.
func (l *launcher) launch() (*program, error) {
	if !l.shares {
		return launchProgram(l.command, l.dir)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.shared != nil {
		if p := l.shared.open(); p != nil {
			return p, nil
		}
	}
	p, err := launchProgram(l.command, l.dir)
	if err != nil || !p.concurrent {
		return p, err
	}
	l.shared = p.share()
	return l.shared.open(), nil
}

// A tail keeps at most the last maxTail bytes written to it.
type tail struct {
	mu   sync.Mutex
	text []byte
}

const maxTail = 2000

func (t *tail) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, b...)
	if len(t.text) > maxTail { // the rest of a line that was cut may hold a part of a password, which cannot be masked
		t.text = t.text[len(t.text)-maxTail:]
		whole := strings.TrimRight(string(t.text), "\n")
		t.text = t.text[cmp.Or(strings.IndexByte(whole, '\n')+1, strings.IndexByte(whole, ' ')+1,
			strings.Index(whole, `","`)+1):]
	}
	return len(b), nil
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.ToValidUTF8(string(t.text), "")
}
