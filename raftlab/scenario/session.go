package scenario

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"coup/internal/plaintext"
	"coup/raftlab/sim"
)

// A Session runs a scenario interactively, line by line. The cluster is deterministic, so undoing a line is implemented
// by replaying all the others. A line that fails has no effect.
//
// A Session is not safe for concurrent use.
type Session struct {
	files Files
	stage *stage
	scope *scope
	lines []remembered
	given int // number of lines entered, including those that failed
}

// remembered is an executed line and the scope after it.
type remembered struct {
	Line
	scope *scope
}

// Files gives a session access to files for saving and loading scenarios.
type Files interface {
	Create(name string) (io.WriteCloser, error)
	Open(name string) (io.ReadCloser, error)
}

// ErrQuit is returned by Session.Do for the quit command.
var ErrQuit = errors.New("quit")

// maxSessionTicks limits the length of a session, so that replaying it stays fast.
const maxSessionTicks = 20_000

// NewSession returns an empty session. If files is nil, the save and load commands are unavailable.
func NewSession(files Files) *Session {
	s := &Session{files: files}
	s.restart()
	return s
}

// Close releases the session's cluster.
func (s *Session) Close() { s.stage.close() }

func (s *Session) restart() {
	if s.stage != nil {
		s.stage.close()
	}
	s.stage, s.scope = newStage(Options{}), newScope()
	s.stage.most = maxSessionTicks
}

// Do executes a statement or a directive and returns its output. The error is ErrQuit or an *Error with a line and
// column. After an *Error the session is unchanged, unless the line violated an invariant; see Broken.
func (s *Session) Do(line string) (output string, err error) {
	s.given++
	line = strings.TrimSpace(line)
	if strings.HasPrefix(line, ">") {
		return "", s.place(&Error{Column: 1, Text: "expected-output lines are allowed only in files"})
	}
	words, err := tokens(line)
	if err != nil {
		return "", s.place(err)
	}
	if len(words) == 0 {
		return "", nil
	}
	if c := findDirective(words[0]); c != nil {
		p := &parser{scope: s.scope.clone(), end: len(line) + 1, tokens: words, at: 1 + c.most}
		if err = p.done(); err == nil {
			p.at = 1
			output, err = c.do(s, p)
		}
		return output, s.place(err)
	}
	l, scope, err := s.parse(line, words)
	if err != nil {
		return "", err
	}
	return s.statement(l, scope)
}

// place adds the current line number to an error.
func (s *Session) place(err error) error {
	if errors.Is(err, ErrQuit) {
		return err
	}
	return placed(err, "", s.given, 1)
}

// parse parses a statement. It also accepts "set NAME VALUE" without "to".
func (s *Session) parse(line string, words []token) (*Line, *scope, error) {
	scope := s.scope.clone()
	l, err := scope.parse("", s.given, line)
	if err == nil {
		return l, scope, nil
	}
	var e *Error
	if v := find(words[0].text); v == nil && errors.As(err, &e) && e.Column == words[0].column {
		e.Text = strings.Replace(e.Text, "a verb", "a verb or a command", 1)
		e.Suggestion = plaintext.Nearest(words[0].text, append(verbNames(), directiveNames()...))
	}
	if words[0].text != "set" || slices.ContainsFunc(words, func(t token) bool { return t.text == "to" }) {
		return nil, nil, err
	}
	scope = s.scope.clone()
	at := words[len(words)-1].column - 1
	if l, withTo := scope.parse("", s.given, line[:at]+"to "+line[at:]); withTo == nil {
		return l, scope, nil
	}
	return nil, nil, err
}

// statement executes a line and returns its output, followed by any client responses and state changes.
func (s *Session) statement(l *Line, scope *scope) (string, error) {
	if l.verb == "expect" {
		return "", s.place(errors.New("expect is not allowed interactively; save records the violated invariant for you"))
	}
	before := s.stage.glance()
	var answers strings.Builder
	s.stage.heard = func(who int, r *response) { answers.WriteString(s.stage.answer(who, r)) }
	printed, err := s.perform(l, scope)
	s.stage.heard = nil
	if err != nil || l.looks() {
		return printed, s.place(err)
	}
	return printed + answers.String() + s.stage.changes(before, l), nil
}

// looks reports whether a line only prints, with no expected output to check.
func (l *Line) looks() bool { return l.verb == "print" && l.Pinned == nil }

// perform executes a line and adds it to the history, unless it fails or only prints. A line that violates an invariant
// is kept.
func (s *Session) perform(l *Line, scope *scope) (printed string, err error) {
	switch broken := s.Broken(); {
	case broken != nil && !l.looks():
		return "", fmt.Errorf(
			"%s is violated, so the simulation has stopped: use undo, print, ls, get, help, history, save, load or quit",
			broken.Check)
	case s.size()+len(l.Text) > maxBytes/2:
		return "", errors.New("the session has too many lines; save it and start a new one")
	}
	s.stage.out.Reset()
	if l.looks() {
		s.stage.named = nil
		err = l.do(s.stage)
		return s.stage.out.String(), err
	}
	err = s.stage.do(l)
	printed = s.stage.out.String()
	if broken := s.Broken(); broken != nil {
		s.remember(l, scope)
		return printed, &Error{Line: l.Number, Column: 1, Text: fmt.Sprintf("%s is violated: %s", broken.Check, broken.Text),
			State: s.stage.state()}
	}
	if err == nil {
		err = l.compare(printed)
	}
	if err == nil {
		s.remember(l, scope)
		return printed, nil
	}
	if l.verb != "check" {
		if lost := s.replay(); lost != nil {
			err = lost
		}
	}
	return printed, err
}

// size returns the size of the history in bytes.
func (s *Session) size() (bytes int) {
	for _, l := range s.lines {
		bytes += len(l.Text) + 1
		for _, p := range l.Pinned {
			bytes += len(p) + 3
		}
	}
	return bytes
}

func (s *Session) remember(l *Line, scope *scope) {
	s.lines = append(s.lines, remembered{*l, scope})
	s.scope = scope
}

// replay executes the history again in a new cluster. Only the last line may violate an invariant.
func (s *Session) replay() error {
	s.restart()
	for i := range s.lines {
		l := &s.lines[i]
		s.scope = l.scope
		if err := s.stage.do(&l.Line); err != nil && s.Broken() == nil {
			s.lines = s.lines[:i]
			return fmt.Errorf("%q succeeded before, but fails on replay: %w", l.Text, errors.Join(err, s.replay()))
		}
	}
	return nil
}

// Broken returns the invariant violation caused by the latest line, or nil. The cluster cannot advance until that line
// is undone.
func (s *Session) Broken() *sim.Failure { return s.stage.failure(nil) }

// Undo removes the latest n lines and returns them, oldest first.
func (s *Session) Undo(n int) (undone []string, err error) {
	if len(s.lines) == 0 {
		return nil, errors.New("there is nothing to undo")
	}
	if n < 1 || n > len(s.lines) {
		return nil, fmt.Errorf("only %d lines can be undone, not %d", len(s.lines), n)
	}
	for _, l := range s.lines[len(s.lines)-n:] {
		undone = append(undone, l.Text)
	}
	s.lines = s.lines[:len(s.lines)-n]
	return undone, s.replay()
}

// Lines returns the history. It omits lines that were undone, that failed, or that only print.
func (s *Session) Lines() (lines []string) {
	for _, l := range s.lines {
		lines = append(lines, l.Text)
	}
	return lines
}

// Save writes the session as a scenario that passes. If the last line violated an invariant, or the cluster would not
// converge after healing, the scenario expects that violation and remark describes it. An empty title selects a
// default.
func (s *Session) Save(w io.Writer, title string) (remark string, err error) {
	if len(s.lines) == 0 {
		return "", errors.New("there is nothing to save")
	}
	if title == "" {
		title = "A session."
	}
	text := s.text(title, "")
	broken := s.Broken()
	if broken != nil {
		remark = oneLine(fmt.Sprintf("its last line violates %s: %s", broken.Check, broken.Text))
		text = s.text(title, fmt.Sprintf("expect violation %s # %s", broken.Check, remark))
	} else if r, err := played(text); err != nil {
		return "", err
	} else if !r.Passed && r.Check != "" {
		_, what, _ := strings.Cut(r.Error, "healing: ")
		remark = oneLine("it does not converge after healing: " + what)
		text = s.text(title, fmt.Sprintf("expect violation %s # %s", r.Check, remark))
	}
	if r, err := played(text); err != nil {
		return "", err
	} else if !r.Passed {
		return "", fmt.Errorf("the scenario was not saved, because it does not pass: %s", r.Error)
	}
	_, err = io.WriteString(w, text)
	return remark, err
}

// text formats the session as a scenario, inserting beforeLast ahead of the last line.
func (s *Session) text(title, beforeLast string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# %s\n", oneLine(title))
	for i, l := range s.lines {
		if i == len(s.lines)-1 && beforeLast != "" {
			if i == 0 {
				b.WriteString(l.Text + "\n" + beforeLast + "\n")
				break
			}
			b.WriteString(beforeLast + "\n")
		}
		b.WriteString(l.Text + "\n")
		for _, pinned := range l.Pinned {
			b.WriteString("> " + pinned + "\n")
		}
	}
	return b.String()
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// played parses and runs a scenario.
func played(text string) (*Result, error) {
	sc, err := Parse("saved", text)
	if err != nil {
		return nil, fmt.Errorf("the scenario was not saved, because it is invalid: %w", err)
	}
	return sc.Run(Options{}), nil
}

// Load resets the session and executes a scenario line by line. If a line fails, Load returns its error and the session
// keeps the lines before it. If the file does not parse, the session is unchanged.
func (s *Session) Load(name string, r io.Reader) (output string, err error) {
	data, err := io.ReadAll(io.LimitReader(r, maxBytes+1))
	if err != nil {
		return "", err
	}
	sc, err := Parse(name, string(data))
	if err != nil {
		return "", err
	}
	s.restart()
	s.lines = nil
	var all strings.Builder
	for i := range sc.Lines {
		l := &sc.Lines[i]
		if l.verb == "expect" {
			continue
		}
		scope := s.scope.clone()
		if _, err := scope.parse(name, l.Number, l.Text); err != nil {
			return all.String(), err
		}
		printed, err := s.perform(l, scope)
		all.WriteString(printed)
		if err != nil {
			err = placed(err, name, l.Number, 1)
			err.(*Error).File = name
			return all.String(), err
		}
	}
	return all.String(), nil
}

// Settle replays the session in a separate cluster, heals it, and checks that it converges, as at the end of a scenario
// file. A violation is returned as an *Error.
func (s *Session) Settle() error {
	if s.stage.hand == nil {
		return errors.New(`there is no cluster yet; create one with "cluster of 3"`)
	}
	sc := &Scenario{}
	for _, l := range s.lines {
		if l.verb != "end" {
			sc.Lines = append(sc.Lines, l.Line)
		}
	}
	st := newStage(Options{})
	defer st.close()
	return sc.play(st)
}
