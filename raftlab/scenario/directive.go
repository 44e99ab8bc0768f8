package scenario

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A directive is an interactive command, such as undo or save, that is not part of the scenario language.
type directive struct {
	name  string
	usage []string
	text  string
	most  int // maximum number of arguments; anyMany if do checks them itself
	do    func(*Session, *parser) (string, error)
}

// anyMany exceeds the number of words on any line.
const anyMany = maxLine

// directives returns all directives. It is a function to avoid an initialization cycle with help.
func directives() []directive {
	return []directive{
		{"help", []string{"help", "help names | nodes | messages | settings", "help VERB"},
			"Shows the usage of a verb, with an example.", 1, doHelp},
		{"ls", []string{"ls", "ls NAME"},
			"Lists the names under a name, with their values: `ls`, `ls 0`, `ls 0.log`, `ls cluster`. A name that ends with a dot contains further names.",
			1, doList},
		{"get", []string{"get NAME"}, "Prints the value of a name, like `print NAME`.", anyMany, doGet},
		{"undo", []string{"undo", "undo N"}, "Undoes the last line, or the last N lines.", anyMany, doUndo},
		{"history", []string{"history"}, "Lists the lines run so far, except those that failed or only inspected the state.", 0,
			doHistory},
		{"save", []string{"save FILE", "save FILE TITLE"},
			"Saves the session as a scenario that `coup scenario FILE` can run.", anyMany, doSave},
		{"load", []string{"load FILE"}, "Starts over and runs a scenario up to the first line that fails.",
			1, doLoad},
		{"settle", []string{"settle"},
			"Reports whether the cluster converges once it is healed. The check runs on a copy, so the session is unaffected.",
			0, doSettle},
		{"quit", []string{"quit"}, "Ends the session.", 0, doQuit},
	}
}

func directiveNames() []string { return each(directives(), func(d directive) string { return d.name }) }

// findDirective returns the directive that word names, or nil.
func findDirective(word token) *directive {
	all := directives()
	if i := slices.IndexFunc(all, func(d directive) bool { return d.name == word.text }); i >= 0 && !word.quoted {
		return &all[i]
	}
	return nil
}

func doHelp(_ *Session, p *parser) (string, error) {
	topic := ""
	if p.more() {
		topic = p.word("a topic")
	}
	text, ok := help(topic)
	if !ok {
		p.at--
		p.wanted("a verb, a command or a topic", helpTopics()...)
		return "", p.err
	}
	return text, nil
}

// doGet prints a value by running the print statement.
func doGet(s *Session, p *parser) (string, error) {
	if !p.begun {
		return "", errNoWorld
	}
	if !p.more() {
		p.offerName()
		p.wanted("a name such as leader.term")
	}
	do := parsePrint(p)
	if err := p.done(); err != nil {
		return "", err
	}
	s.stage.out.Reset()
	s.stage.named = nil
	do(s.stage)
	return s.stage.out.String(), s.stage.wrong()
}

var errNoWorld = errors.New(`there is no cluster yet; create one with "cluster of 3"`)

func doUndo(s *Session, p *parser) (string, error) {
	n := 1
	if p.more() {
		n = p.number("a number of lines", 1, max(1, len(s.lines)))
	}
	if err := p.done(); err != nil {
		return "", err
	}
	undone, err := s.Undo(n)
	var b strings.Builder
	for _, line := range slices.Backward(undone) {
		fmt.Fprintf(&b, "undone: %s\n", line)
	}
	return b.String(), err
}

func doHistory(s *Session, _ *parser) (string, error) {
	var b strings.Builder
	for i, line := range s.Lines() {
		fmt.Fprintf(&b, "%3d  %s\n", i+1, line)
	}
	return b.String(), nil
}

// file parses a file name.
func (s *Session) file(p *parser) (string, error) {
	if s.files == nil {
		return "", errors.New("files are not available here")
	}
	name := p.word("the name of a file")
	return name, p.err
}

func doSave(s *Session, p *parser) (string, error) {
	name, err := s.file(p)
	if err != nil {
		return "", err
	}
	var title []string
	for p.more() {
		title = append(title, p.word("a title"))
	}
	var text strings.Builder
	remark, err := s.Save(&text, strings.Join(title, " "))
	if err != nil {
		return "", err
	}
	w, err := s.files.Create(name)
	if err != nil {
		return "", err
	}
	_, err = w.Write([]byte(text.String()))
	if err = errors.Join(err, w.Close()); err != nil {
		return "", fmt.Errorf("writing %s: %w", name, err)
	}
	told := fmt.Sprintf("saved %d lines to %s\n", len(s.lines), name)
	if remark != "" {
		told += remark + "\n"
	}
	return told, nil
}

func doLoad(s *Session, p *parser) (string, error) {
	name, err := s.file(p)
	if err != nil {
		return "", err
	}
	r, err := s.files.Open(name)
	if err != nil {
		return "", err
	}
	defer r.Close()
	printed, err := s.Load(name, r)
	if err != nil {
		return printed, err
	}
	return printed + fmt.Sprintf("played %d lines of %s\n", len(s.lines), name), nil
}

func doSettle(s *Session, _ *parser) (string, error) {
	if broken := s.Broken(); broken != nil {
		return "", fmt.Errorf("%s is violated, so the cluster cannot settle", broken.Check)
	}
	if err := s.Settle(); err != nil {
		return "", err
	}
	return "the cluster converges after healing: it has a leader, a successful write, equal states, and a stable term\n", nil
}

func doQuit(*Session, *parser) (string, error) { return "", ErrQuit }
