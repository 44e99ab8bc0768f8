package script

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"coup/cluster/crashpoint"
	"coup/internal/plaintext"
)

// The limits of a script.
const (
	maxSteps  = 200
	maxLength = 10 * time.Minute // see Script.Length
	maxCount  = 100_000
	maxSpares = 4
)

// Load returns the script that the value of the fault script denotes: its steps, or else the path of its file.
func Load(value string) (Script, error) {
	first, _, _ := strings.Cut(strings.ToLower(value), " ")
	if first == "after" || slices.Contains(verbs(), strings.TrimSuffix(first, ";")) {
		return Parse(value)
	}
	text, err := plaintext.ReadConfig(value)
	if err != nil {
		return Script{}, err
	}
	text, err = plaintext.Decode(text)
	if err != nil {
		return Script{}, fmt.Errorf("%s: %w", value, err)
	}
	s, err := Parse(string(text))
	if err != nil {
		return Script{}, fmt.Errorf("%s: %w", value, err)
	}
	return s, nil
}

// Parse parses the text form. Steps are separated by line breaks or semicolons, and # starts a comment. An error names
// its line.
func Parse(text string) (Script, error) {
	p := parser{single: map[string]bool{}}
	number := 0
	for line := range strings.Lines(text) {
		number++
		steps := statements(line)
		for i, words := range steps {
			if err := p.add(words); err != nil && len(steps) > 1 {
				return Script{}, fmt.Errorf("line %d, step %d: %w", number, i+1, err)
			} else if err != nil {
				return Script{}, fmt.Errorf("line %d: %w", number, err)
			}
		}
	}
	if len(p.script.Steps) == 0 {
		return Script{}, errors.New("the script has no steps")
	}
	return p.script, nil
}

// MustParse is like Parse for a built-in script. It panics if that is invalid.
func MustParse(text string) Script {
	s, err := Parse(text)
	if err != nil {
		panic(fmt.Sprintf("a built-in script is invalid: %v", err))
	}
	return s
}

// MustContinue is like [MustParse] for the steps of a text that follows an earlier one, and may use its names.
func MustContinue(earlier, text string) []Step {
	return MustParse(earlier + "\n" + text).Steps[len(MustParse(earlier).Steps):]
}

// token matches a quoted string, a comment, a semicolon or a word.
var token = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|#.*|;|[^\s\p{Z};#]+`)

// statements splits a line into the words of its steps. Only quoted words keep their case.
func statements(line string) [][]string {
	all := [][]string{nil}
	for _, word := range token.FindAllString(line, -1) {
		switch last := &all[len(all)-1]; word[0] {
		case '#':
		case ';':
			all = append(all, nil)
		case '"':
			*last = append(*last, word)
		default:
			*last = append(*last, strings.ToLower(word))
		}
	}
	return all
}

type parser struct {
	script Script
	single map[string]bool // by name so far, whether it stands for one node
	spares int
}

// add parses the words of one step, if there are any.
func (p *parser) add(words []string) error {
	if len(words) == 0 {
		return nil
	}
	step, err := p.step(words)
	if err != nil {
		return err
	}
	if n := len(p.script.Steps); step.Form == CrashAgain && (n == 0 || !p.script.Steps[n-1].Form.crashesAtPoint()) {
		return fmt.Errorf("%q must directly follow %q", CrashAgain, CrashAt)
	}
	if step.Name != "" {
		p.single[step.Name] = p.isSingle(step.choice().Nodes)
	}
	if step.Form.makesNode() {
		p.spares++
	}
	fault := slices.IndexFunc(p.script.Steps, func(earlier Step) bool { return !earlier.Form.precedesFaults() })
	p.script.Steps = append(p.script.Steps, step)
	switch {
	case fault >= 0 && slices.Contains(Preparations, step.Form):
		return fmt.Errorf("%q needs a cluster without faults: put it before %q", step, p.script.Steps[fault])
	case p.spares > maxSpares:
		return fmt.Errorf("a script has at most %d spare nodes", maxSpares)
	case len(p.script.Steps) > maxSteps:
		return fmt.Errorf("a script has at most %d steps", maxSteps)
	case p.script.Length() > maxLength:
		return fmt.Errorf("a script waits for at most %v in all", maxLength)
	case p.script.Has(Hold, LoseResponses) && p.script.Has(Changes...):
		return errors.New("a script cannot both hold messages and change a member, since the request could outlast it")
	case p.script.Has(Expel) && p.script.Has(slices.Concat(Changes, Preparations, []Form{Transfer, LoseResponses})...):
		return errors.New(`a script with "expel" can neither send other membership requests nor lose responses`)
	}
	return nil
}

func (p *parser) step(words []string) (s Step, err error) {
	if len(words) > 2 && words[0] == "after" {
		if s.After, err = parseTime(strings.TrimSuffix(words[1], ":")); err != nil {
			return s, err
		}
		words = words[2:]
	}
	arguments := map[string]string{}
	for _, keyword := range slices.Backward(clauses) {
		words, arguments[keyword] = cutClause(words, keyword)
	}
	i := slices.IndexFunc(Forms, func(f Form) bool { return f.matches(words) })
	if i < 0 {
		return s, unknownStep(words)
	}
	s.Form = Forms[i]
	for at, field := range s.Form.words() {
		if err := p.fill(&s, field, words[at]); err != nil {
			return s, err
		}
	}
	for _, keyword := range clauses {
		if err := p.setClause(&s, keyword, arguments[keyword]); err != nil {
			return s, err
		}
	}
	if s.Form == CrashAgain && s.After > 0 {
		return s, errors.New(`"then crash" takes no delay, because it waits for the crash before it`)
	}
	return s, p.checkName(s)
}

// clauses lists the keywords that may end a step, in their order.
var clauses = []string{"except", "mode", "skip", "within", "as"}

// crashModes lists the values of [Step.Mode].
var crashModes = append(crashpoint.PowerModes(), crashpoint.Fail)

// setClause sets the field of a clause, unless its argument is empty.
func (p *parser) setClause(s *Step, keyword, argument string) (err error) {
	switch {
	case argument == "":
	case keyword == "as":
		s.Name = argument
	case keyword == "except" && s.Form.selects() && !s.Form.elects():
		s.Except, err = p.selector(argument)
	case keyword == "except":
		return fmt.Errorf(`%q takes no "except"`, s.Form)
	case keyword == "within" && s.Form.awaitsEvent():
		s.Within, err = parseTime(argument)
	case keyword == "within":
		return errors.New(`only "wait until" takes "within"`)
	case keyword == "skip" && s.Form.Arms():
		s.Skip, err = parseCount(argument)
	case keyword == "mode" && s.Form.crashesAtPoint():
		s.Mode = crashpoint.Mode(argument)
		if !slices.Contains(crashModes, s.Mode) {
			return fmt.Errorf("%q is not a mode: use one of %v", argument, crashModes)
		}
	default:
		return fmt.Errorf("only a crash point takes %q", keyword)
	}
	return err
}

// cutClause removes a keyword and its argument from the end of a step.
func cutClause(words []string, keyword string) (rest []string, argument string) {
	if n := len(words); n > 2 && words[n-2] == keyword {
		return words[:n-2], words[n-1]
	}
	return words, ""
}

func (f Form) matches(words []string) bool {
	return slices.EqualFunc(f.words(), words, func(pattern, word string) bool {
		return pattern == word || pattern == strings.ToUpper(pattern)
	})
}

// fill sets the field that a word of the form stands for, if it stands for one.
func (p *parser) fill(s *Step, field, word string) (err error) {
	switch field {
	case "NODE":
		s.Nodes, err = p.singleSelector(s.Form, word)
	case "NODES":
		s.Nodes, err = p.selector(word)
	case "OTHER":
		s.Others, err = p.singleSelector(s.Form, word)
	case "OTHERS":
		s.Others, err = p.selector(word)
	case "TIME":
		s.Time, err = parseTime(word)
	case "LATEST":
		s.Latest, err = parseTime(word)
		if err == nil && s.Latest < s.Time+time.Millisecond {
			return fmt.Errorf("%v must be longer than %v", s.Latest, s.Time)
		}
	case "DELAY":
		s.Offset, err = parseTime(word)
	case "OFFSET":
		s.Offset, err = ParseJump(word)
	case "RATE":
		s.Rate, err = ParseRate(word)
	case "COUNT":
		s.Count, err = parseCount(word)
	case "POINT":
		s.Point, err = parsePoint(word)
	case "OPERATION":
		s.Operation = word
		if !operationPattern.MatchString(word) {
			return fmt.Errorf("%q is not the name of a maintenance operation", word)
		}
	case "LOAD":
		s.Load = word
		if !slices.Contains(Loads, word) {
			return fmt.Errorf("%q is not a load: use %s", word, strings.Join(Loads, ", "))
		}
	}
	return err
}

var operationPattern = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]*$`)

func parseCount(word string) (int, error) {
	n, err := strconv.Atoi(word)
	if err != nil || n < 1 || n > maxCount {
		return 0, fmt.Errorf("%q is not a number from 1 to %d", word, maxCount)
	}
	return n, nil
}

func parsePoint(word string) (string, error) {
	if word == AnyCall || word == RareCall {
		return word, nil
	}
	point, err := strconv.Unquote(word)
	if err != nil || crashpoint.OpOf(point) == "" {
		return "", fmt.Errorf(`%s is not a crash point: use %s, %s, or a quoted call such as "rename *"`, word, AnyCall,
			RareCall)
	}
	return point, nil
}

func parseTime(word string) (time.Duration, error) {
	d, err := time.ParseDuration(word)
	if err != nil || d < time.Millisecond || d > maxLength {
		return 0, fmt.Errorf("%q is not a time from 1ms to %v, such as 300ms or 2s", word, maxLength)
	}
	return d, nil
}

func (p *parser) selector(word string) (Selector, error) {
	terms := strings.Split(word, "+")
	for _, term := range terms {
		if _, named := p.single[term]; !named && !slices.Contains(roles, term) && !nodePattern.MatchString(term) {
			return nil, fmt.Errorf(`%q selects no nodes: use %s, a node such as n1, or a name that "as" has given`, term,
				strings.Join(roles, ", "))
		}
	}
	return terms, nil
}

func (p *parser) singleSelector(f Form, word string) (Selector, error) {
	s, err := p.selector(word)
	if err == nil && !p.isSingle(s) {
		return nil, fmt.Errorf("%s needs one node, but %q may be several", f.Verb(), word)
	}
	return s, err
}

func (p *parser) isSingle(s Selector) bool {
	if len(s) != 1 {
		return false
	}
	return p.single[s[0]] || slices.Contains([]string{Leader, Follower, Any}, s[0]) || nodePattern.MatchString(s[0])
}

func (p *parser) checkName(s Step) error {
	_, taken := p.single[s.Name]
	switch {
	case s.Name == "" && s.Form == Choose:
		return errors.New(`choose needs a name, as in "choose follower as victim"`)
	case s.Name == "":
		return nil
	case !s.Form.selects() && !s.Form.makesNode():
		return fmt.Errorf(`%s selects no nodes, so it takes no "as"`, s.Form.Verb())
	case taken:
		return fmt.Errorf("the name %s is already taken", s.Name)
	case !namePattern.MatchString(s.Name) || nodePattern.MatchString(s.Name) || isKeyword(s.Name):
		return fmt.Errorf("%q cannot be a name: use a word such as victim", s.Name)
	}
	return nil
}

func isKeyword(word string) bool {
	return slices.Contains(roles, word) || slices.Contains(clauses, word) || word == "after" ||
		slices.ContainsFunc(Forms, func(f Form) bool { return !f.makesNode() && slices.Contains(f.words(), word) })
}

func verbs() (all []string) {
	for _, f := range Forms {
		if !slices.Contains(all, f.Verb()) {
			all = append(all, f.Verb())
		}
	}
	return all
}

// unknownStep returns the error for words that match no form.
func unknownStep(words []string) error {
	var forms []string
	for _, f := range Forms {
		if f.Verb() == words[0] {
			forms = append(forms, strconv.Quote(string(f)))
		}
	}
	if forms == nil {
		return fmt.Errorf("there is no step %q: use %s", words[0], strings.Join(verbs(), ", "))
	}
	hint := ""
	if strings.Contains(strings.Join(words, " "), ",") && words[0] != "require" {
		hint = "; join nodes with +, as in n1+n2"
	}
	return fmt.Errorf("cannot read %q: write %s%s", strings.Join(words, " "), strings.Join(forms, " or "), hint)
}
