// Package terminal prints progress, tables and verdicts for people. It escapes control characters in everything that
// it prints, so text from a system under test cannot drive the user's terminal.
package terminal

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/term"

	"coup/checker"
	"coup/internal/format"
	"coup/internal/format/columns"
	"coup/internal/secret"
)

// plainInterval is how often a progress line is printed if the output cannot be redrawn.
const plainInterval = 5 * time.Second

// redrawInterval is the minimum time between redraws of the status line by Status.
const redrawInterval = 100 * time.Millisecond

// A Terminal prints the progress and result of a command. On a TTY, the last line is a status line that is redrawn in
// place while permanent output scrolls above it. Elsewhere all output is plain lines. It is safe for concurrent use.
type Terminal struct {
	Out     io.Writer
	Program Program    // starts the commands that are suggested to the user
	Live    bool       // the last line can be redrawn
	Color   bool       // color escape sequences may be written
	Width   func() int // returns the current width in columns
	// Brief omits a run's steps, faults, statistics and checkers, and fits its verdict on one screen.
	Brief bool

	mu     sync.Mutex
	shown  bool           // a status line is on the screen
	step   string         // the step in progress, or empty
	plain  time.Duration  // run time at which the latest plain progress line was printed
	now    time.Duration  // of the latest progress report
	onTime time.Duration  // the latest run time before the overtime
	failed bool           // a failure of the current cluster has been printed
	notes  int            // how many notes have been printed
	noted  time.Duration  // run time of the latest of them
	lost   func()         // called when the reader has closed the pipe; may be nil
	titles map[int]string // titles of the faults injected so far, by ID

	controlPending bool            // the advice on known failures waits for the result of a control
	proven         *checker.Report // the verdict that Proven has printed; nil if there is none
}

// New returns a Terminal that writes to f, with colors and a status line if f and the environment support them.
func New(f *os.File, program Program) *Terminal {
	fd := int(f.Fd())
	tty := term.IsTerminal(fd) && os.Getenv("TERM") != "dumb"
	return &Terminal{
		Out:     f,
		Program: program,
		Live:    tty,
		Color:   tty && os.Getenv("NO_COLOR") == "",
		Width: func() int {
			if columns, _, err := term.GetSize(fd); err == nil && columns > 0 {
				return columns
			}
			return 80
		},
	}
}

// Style is the number of an SGR escape sequence.
type Style string

const (
	Bold   Style = "1"
	Dim    Style = "2"
	Red    Style = "31"
	Green  Style = "32"
	Yellow Style = "33"
	Blue   Style = "36"
)

// Paint colors text if t supports colors. The result must be printed through t.
func (t *Terminal) Paint(s Style, text string) string {
	if !t.Color || text == "" {
		return text
	}
	return paintBegins + string(s) + paintStyled + text + paintEnds
}

// Paint surrounds text with these private-use characters. They become escape sequences only after all other control
// characters have been escaped.
const (
	paintBegins = "\uf8f0"
	paintStyled = "\uf8f1"
	paintEnds   = "\uf8f2"
)

var painted = strings.NewReplacer(paintBegins, "\x1b[", paintStyled, "m", paintEnds, "\x1b[0m")

// onScreen masks secrets and escapes control characters in text, and turns Paint's marks into escape sequences.
func (t *Terminal) onScreen(text string) string {
	var redacted []string
	for part := range strings.SplitSeq(text, paintEnds) { // a mask must not swallow the mark
		redacted = append(redacted, secret.Named(part))
	}
	return painted.Replace(format.Visible(strings.Join(redacted, paintEnds)))
}

// Printf prints permanent text above the status line. It does not add a newline.
func (t *Terminal) Printf(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.print(fmt.Sprintf(format, args...))
}

// unread registers f to be called when the reader of the output closes the pipe.
func (t *Terminal) unread(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lost = f
}

// print replaces the status line with permanent text. The caller holds t.mu.
func (t *Terminal) print(text string) {
	t.Erase()
	if _, err := io.WriteString(t.Out, t.onScreen(text)); errors.Is(err, syscall.EPIPE) && t.lost != nil {
		t.lost()
	}
}

// Erase removes the status line. Unlike the other methods, it must not be called concurrently.
func (t *Terminal) Erase() {
	if t.shown {
		_, _ = io.WriteString(t.Out, "\r\x1b[2K")
		t.shown = false
	}
}

// draw replaces the status line with text, truncated to the terminal's width so that it never wraps.
func (t *Terminal) draw(text string) {
	t.Erase()
	_, _ = io.WriteString(t.Out, t.onScreen(t.Paint(Dim, columns.Shorten(secret.Redact(text), t.Width()-1))))
	t.shown = true
}

// logInterval returns the time from one progress line to the next, if the output cannot be redrawn. In brief output it
// doubles, up to a time for which CI systems tolerate a silent job.
func (t *Terminal) logInterval() time.Duration {
	if t.Brief {
		return min(max(t.plain, 20*time.Second), 5*time.Minute)
	}
	return plainInterval
}

// Status updates the status line. Where that cannot be redrawn, it prints the first status and then one from time
// to time. since is the time since the work began.
func (t *Terminal) Status(since time.Duration, text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	every := t.logInterval()
	if t.Live {
		every = redrawInterval
	}
	if t.plain > 0 && since-t.plain < every {
		return
	}
	t.plain = max(since, 1)
	if t.Live {
		t.draw("  " + text)
		return
	}
	t.print("  " + text + "\n")
}
