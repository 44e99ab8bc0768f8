package history

import (
	"bufio"
	"fmt"
	"io"
	"regexp"
	"strings"
)

// objects detects whether a history has operations on objects other than registers, and whether its values are
// jepsen.independent tuples, [key value].
type objects struct {
	others, keyed, asked bool
	// A read takes no argument, so its invocation shows whether pairs are tuples: it has either [key nil] or nil.
	keyedRead, bareRead bool
	keyedCAS            bool // a cas has the value [key [old new]]
	// loggedDrain is true if a drain succeeded without returning a list, or contains dequeues; see loggedDrains.
	loggedDrain bool
	draining    map[string]bool // by process
	setDrain    bool            // a drain returned a set
	adds, inits bool            // the history has additions, or initializations
	collections bool            // a read returned a collection, so the objects are not counters
}

// pairsAreValues reports whether a pair in a history of registers is a value, and not a [key value] tuple.
func (o *objects) pairsAreValues() bool { return o.bareRead && !o.keyedRead && !o.keyedCAS }

func (o *objects) observe(m element) {
	name := m.field(":f").name()
	if name == initName {
		o.inits = true
		return
	}
	f := ednFunction(name)
	if !f.known() {
		return
	}
	o.adds = o.adds || f == Add
	o.others = o.others || !f.OfRegister()
	if f == Drain {
		o.draining[strings.Clone(m.field(":process").text)] = m.field(":type").text == ":invoke"
	} else if f == Dequeue && o.draining[m.field(":process").text] {
		o.loggedDrain = true
	}
	switch value := m.field(":value"); m.field(":type").text {
	case ":invoke":
		if !o.keyed && f != Read && f != CAS {
			return
		}
		key, second, pair := value.pair()
		_, scalar := key.scalar()
		tuple := pair && scalar && !key.isNil()
		_, _, change := second.pair()
		o.asked, o.keyed = true, o.keyed && tuple
		o.keyedRead, o.bareRead = o.keyedRead || f == Read && tuple, o.bareRead || f == Read && value.isNil()
		o.keyedCAS = o.keyedCAS || f == CAS && tuple && change
	case ":ok":
		if _, second, pair := value.pair(); (f == Drain || f == Read) && pair && o.keyed {
			value = second
		}
		o.loggedDrain = o.loggedDrain || f == Drain && value.kind == 0 && !value.isNil()
		o.collections = o.collections || f == Read && value.kind != 0 && value.kind != '"'
		o.setDrain = o.setDrain || f == Drain && value.kind == 's'
	}
}

// object fills in the key and value of an event on an object other than a register.
func (k *keys) object(event Event, e element) (Event, error) {
	value := e.field(":value")
	if k.keyed {
		key, second, pair := value.pair()
		if !pair {
			return event, fmt.Errorf("its :value is %s: either every value must be a [key value] pair, or none", value)
		}
		event.Key, value = key.text, second
	}
	if key := e.field(":key"); !key.isNil() {
		event.Key = key.text
	}
	if event.Type != OK && event.F.HasResult() && event.F.row().takes == nothing {
		return event, nil // there is no result, so ignore the value
	}
	switch event.F {
	case CAS:
		old, wanted, pair := value.pair()
		if !pair {
			return event, fmt.Errorf("its :value is %s, but a cas takes [old new]", value)
		}
		event.Value = ChangeOf(old.item(), wanted.item())
	case Acquire, Release:
		event.Value = value.token()
	case Read, Transfer:
		if event.Value = value.item(); value.kind == '{' {
			event.Value = value.entries()
		}
	default:
		event.Value = value.item()
	}
	if event.Type == Invoke && event.F == Add {
		var err error
		if event.Value, err = addend(e.field(":f").name(), event.Value); err != nil {
			return event, err
		}
	}
	if k.enqueued != nil {
		event.Value = k.enqueued.order(event, value.kind == 's')
	}
	if event.Type == Invoke && !fits(event.F, event.Value) {
		return event, fmt.Errorf("its :value is %s, which a %s cannot take", value, event.F)
	}
	if event.Type != Invoke && !event.F.HasResult() {
		event.Value = nil // it only repeats the argument, possibly with additions
	}
	return event, nil
}

// item converts any element to a Value.
func (e element) item() Value {
	if v, ok := e.scalar(); ok {
		return v
	}
	if e.kind != '(' && e.kind != '[' && e.kind != 's' {
		return Text(e.text)
	}
	if list, plain := e.list(); plain && e.kind != 's' {
		return list
	}
	parts := e.parts()
	items := make([]Value, len(parts))
	for i, item := range parts {
		items[i] = item.item()
	}
	return ListOf(items...)
}

// entries converts a map, such as a bank's accounts and their balances, to a list of [key, value] lists.
func (e element) entries() List {
	parts, entries := e.parts(), []Value(nil)
	for i := 0; i+1 < len(parts); i += 2 {
		name := parts[i].item()
		if parts[i].kind == 0 && strings.HasPrefix(parts[i].text, ":") {
			name = Text(parts[i].name())
		}
		entries = append(entries, ListOf(name, parts[i+1].item()))
	}
	return ListOf(entries...)
}

// token returns a lock's fencing token, which is either a bare number or a field of a map.
func (e element) token() Value {
	for _, token := range []element{e.field(":fence"), e.field(":token"), e.field(":fencing-token"), e} {
		if n, ok := token.number(); ok {
			return n
		}
		if token.kind == '"' && isDecimal(token.text) {
			return Text(token.text)
		}
	}
	return nil
}

// logLine matches an operation in a Jepsen log: process, type, function, value and an optional error. They follow a
// logger prefix, except in history.txt.
var logLine = regexp.MustCompile(
	`(?m)(?:^|jepsen\.(?:util|print)(?:\s+-|:)?\s+)(\S+)\s+:(invoke|ok|fail|info)\s+(:\S+)[ \t]*(.*)$`)

// isLog reports whether text is a Jepsen log or history.txt.
func isLog(text string) bool {
	text = strings.TrimSpace(text)
	return text != "" && !strings.ContainsRune("{[(#;", rune(text[0])) &&
		(strings.Contains(text, "jepsen.") || logLine.MatchString(text))
}

// logged calls yield for each operation in a Jepsen log, converted to an EDN map. It ignores all other lines.
func logged(r io.Reader, line int, yield func(element) error) error {
	i, none := line-2, true
	lines := bufio.NewScanner(&lineLimiter{r: r, lines: line - 1})
	lines.Buffer(nil, 2*MaxEventSize)
	for lines.Scan() && lines.Err() == nil {
		i++
		line := strings.ToValidUTF8(lines.Text(), "\uFFFD")
		found := logLine.FindStringSubmatch(line)
		if found == nil {
			continue
		}
		process := found[1]
		if process == "nemesis" || process == ":nemesis" {
			continue
		}
		values := elements{text: found[4], line: 1}
		value, any := values.next(0)
		if !any {
			value = element{}
		}
		why := strings.TrimSpace(values.text[values.at:])
		none = false
		if err := yield(element{line: i + 1, kind: '{', text: line, items: []element{
			{text: ":process"}, {text: process}, {text: ":type"}, {text: ":" + found[2]}, {text: ":f"}, {text: found[3]},
			{text: ":value"}, value,
			{text: ":error"}, {text: why, kind: '"'},
		}}); err != nil {
			return err
		}
	}
	if err := lines.Err(); err != nil {
		return readError("", err)
	}
	if none {
		return &FormatError{Line: 1, What: "no line of this log contains an operation"}
	}
	return nil
}
