package history

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"coup/internal/plaintext"
)

// Keywords for the fields of an Event that have no equivalent in Jepsen.
const (
	ednLease    = ":coup/lease"
	ednAttempts = ":coup/attempts"
	ednRepeated = ":coup/repeated"
	ednRevision = ":coup/revision"
	ednStore    = ":coup/store-revision"
	ednClass    = ":coup/work-class"
	ednForms    = ":coup/statement-forms"
	ednFindings = ":coup/sql-findings"
	ednSQL      = ":coup/sql"
	ednTerm     = ":coup/term"
	ednHeld     = ":coup/held" // its value is :absent for a register that was never written
)

// ScanEDN reads a Jepsen history and passes its events to yield in batches. A batch is valid only until yield returns.
// The input may be a sequence of maps, a vector of maps, or a Jepsen log. Malformed input results in a *FormatError.
//
// As in Jepsen's own checkers, the order in the file is the order in which the events happened. If an event's timestamp
// is not later than that of the previous event, it is moved to one nanosecond after it.
//
// ScanEDN reads its input more than once. If r cannot seek, it is held in memory, up to 16 GiB.
func ScanEDN(r io.Reader, yield func([]Event) error) error {
	file, again := r.(io.ReadSeeker)
	if again {
		_, err := file.Seek(0, io.SeekStart)
		again = err == nil
	}
	if !again {
		text, err := io.ReadAll(plaintext.Limit(r, maxTextInMemory))
		if err != nil {
			return readError("", err)
		}
		file = bytes.NewReader(text)
	}
	each := func(yield func(element) error) error {
		if _, err := file.Seek(0, io.SeekStart); err != nil {
			return readError("", err)
		}
		return operations(bufio.NewReaderSize(plaintext.NewReader(file), 1<<16), yield)
	}
	seen := firstPass{of: objects{keyed: true, draining: make(map[string]bool)}, timed: true}
	if err := each(seen.observe); err != nil {
		return err
	}
	if err := seen.foreign(); err != nil {
		return err
	}
	s := ednScan{firstPass: seen, yield: yield, keys: keys{kinds: make(map[string]byte), invoked: make(map[int]Event),
		objects: seen.of.others || !seen.named, keyed: seen.of.keyed && seen.of.asked && seen.named,
		pairs: seen.of.pairsAreValues()}, drains: make(loggedDrains), index: -1, last: -1}
	if seen.of.setDrain {
		s.keys.enqueued = make(enqueueOrder)
	}
	if seen.of.inits && seen.of.adds && !seen.of.collections {
		s.inits = make(initializations)
	}
	if seen.onlyCompletions() {
		s.ahead = true
		if err := each(s.event); err != nil {
			return err
		}
		s.ahead, s.count, s.index = false, 0, -1
	}
	if err := each(s.event); err != nil || len(s.events) == 0 {
		return err
	}
	return yield(s.events)
}

// firstPass holds the properties of a history that can be determined only by a first pass over all operations.
type firstPass struct {
	of         objects
	first, odd element // the first element, and the first one that is not a map
	operation  bool    // some element is an operation
	timed      bool    // all operations have a timestamp
	named      bool    // some operation has an :f
	processes  bool    // some operation has a :process
	invoked    bool    // some operation is an invocation
}

func (l *firstPass) observe(e element) error {
	kept := e
	kept.items = nil // the slice is reused for the next operation
	if l.first.line == 0 {
		l.first = kept
	}
	if e.kind != '{' && l.odd.line == 0 {
		l.odd = kept
	}
	process := e.field(":process")
	l.operation = l.operation || !e.field(":type").isNil() && (!process.isNil() || e.field(":value").kind == '[')
	l.named, l.processes = l.named || !e.field(":f").isNil(), l.processes || !process.isNil()
	l.invoked = l.invoked || e.field(":type").text == ":invoke"
	if !isNemesis(process) {
		at := e.field(":time")
		l.timed = l.timed && !at.isNil() && at.text != "-1" // Jepsen writes -1 for an unknown time
		l.of.observe(e)
	}
	return nil
}

func isNemesis(process element) bool { return process.kind == 0 && process.text == ":nemesis" }

// foreign returns an error if the input is not a history, or contains an element that is not a map.
func (l *firstPass) foreign() error {
	e := l.odd
	if !l.operation {
		e = l.first
	}
	if e.line == 0 {
		return nil
	}
	what := fmt.Sprintf("%s is not an operation: expected a map such as {:process 0, :type :invoke, :f :read}", e)
	return &FormatError{Line: e.line, What: what, Foreign: !l.operation}
}

// onlyCompletions reports whether the history has only the completions of transactions, as some of Elle's examples do.
// Each transaction then gets its own process, and all are treated as concurrent.
func (l *firstPass) onlyCompletions() bool { return !l.invoked && !l.named }

// ednScan converts EDN operations to events.
type ednScan struct {
	firstPass
	keys    keys
	drains  loggedDrains
	inits   initializations // nil unless the history initializes counters
	yield   func([]Event) error
	events  []Event // not yet passed to yield
	joiner  Joiner
	index   int64         // highest :index so far
	last    time.Duration // of the last event
	process int           // of the last invocation, if the history has no :process
	count   int           // number of operations so far
	ahead   bool          // in this pass, invocations are synthesized from completions
}

func (s *ednScan) event(m element) error {
	if isNemesis(m.field(":process")) {
		return nil
	}
	if !s.named { // Elle's examples omit :f, because all operations are transactions
		m.items = append(m.items, element{text: ":f"}, element{text: ":txn"})
	}
	if !s.processes || s.onlyCompletions() {
		if m.field(":type").text == ":invoke" && s.count > 0 {
			s.process++
		}
		process := s.process
		if s.onlyCompletions() {
			process = s.count
		}
		m.items = append([]element{{text: ":process"}, {text: strconv.Itoa(process)}}, m.items...)
	}
	s.count++
	isInit := m.field(":f").name() == initName
	if isInit && s.inits == nil {
		return &FormatError{Line: m.line, What: "its :f is :init, which is supported only for counters"}
	}
	e, err := m.event(&s.keys)
	if err == nil && s.inits != nil {
		err = s.inits.check(e, isInit)
	}
	if err == nil && e.Index >= 0 && e.Index <= s.index {
		err = fmt.Errorf("index %d comes after %d: the operations are out of order", e.Index, s.index)
	}
	s.index = max(s.index, e.Index)
	events := []Event{e}
	if err == nil && s.of.loggedDrain {
		events, err = s.drains.convert(e)
	}
	for i := 0; err == nil && i < len(events); i++ {
		err = s.add(events[i])
	}
	if err != nil {
		return &FormatError{Line: m.line, What: err.Error()}
	}
	if len(s.events) < 1000 {
		return nil
	}
	err = s.yield(s.events)
	s.events = s.events[:0]
	return err
}

// add gives an event its position and time, and adds it to the current batch.
func (s *ednScan) add(e Event) error {
	if e.Index >= 0 && e.Index != s.joiner.next {
		e.Filed = e.Index
	}
	e.Index = s.joiner.next
	if s.ahead {
		e.Type, e.Error = Invoke, ""
	}
	if !s.timed || s.onlyCompletions() {
		e.Time, e.Untimed = time.Duration(e.Index)*time.Second, true
	}
	e.Time = max(e.Time, s.last+1)
	s.last = e.Time
	_, err := s.joiner.Take(&e)
	s.events = append(s.events, e)
	return err
}

// operations calls yield for each operation in the input, which is a sequence of maps, one vector or list of maps, or a
// Jepsen log.
func operations(r *bufio.Reader, yield func(element) error) error {
	c := splitter{in: r, line: 1}
	first, err := c.first()
	if err != nil {
		return readError("", err)
	}
	if !strings.ContainsRune("{[(#;", rune(first)) {
		const sniffed = 1 << 20 // number of bytes examined to recognize a log
		head, err := io.ReadAll(io.LimitReader(r, sniffed))
		if err != nil {
			return readError("", err)
		}
		all := io.MultiReader(bytes.NewReader(head), r)
		if isLog(strings.ToValidUTF8(string(head), "\uFFFD")) {
			return logged(all, c.line, yield)
		}
		c.in = bufio.NewReader(all)
	}
	var read elements
	for {
		text, line, err := c.next()
		if err != nil {
			return err
		}
		if text == "" {
			return nil
		}
		read = elements{text: strings.ToValidUTF8(text, "\uFFFD"), line: line, used: read.used}
		for e, any := read.next(0); any; e, any = read.next(0) {
			if err := yield(e); err != nil {
				return err
			}
		}
		if read.err != nil {
			return read.err
		}
	}
}

// event converts an operation to an Event. Index is -1 if the operation has no :index.
func (e element) event(keys *keys) (event Event, err error) {
	event = Event{
		Type: Type(e.field(":type").name()), F: ednFunction(e.field(":f").name()), Node: e.field(":node").name(),
		Lease: e.field(ednLease).text == "true", Repeated: e.field(ednRepeated).text == "true",
		Class: e.field(ednClass).name(), SQL: e.field(ednSQL).name(), Forms: e.field(ednForms).name(),
		Findings: e.field(ednFindings).name(),
	}
	switch event.Type {
	case Invoke, OK, Fail, Info:
	default:
		return event, fmt.Errorf("its :type is %s, not :invoke, :ok, :fail or :info", e.field(":type"))
	}
	if !event.F.known() {
		return event, fmt.Errorf("its :f is %s, which no model supports: see `coup check --help`", e.field(":f"))
	}
	if reported := e.field(":error"); !reported.isNil() {
		event.Error = reported.text
	}
	number := func(name string, missing int64) int64 {
		value := e.field(name)
		if value.kind == '"' && isDecimal(value.text) && (name == ednRevision || name == ednStore || name == ednTerm) {
			value.kind = 0
		}
		n, ok := value.integer()
		switch {
		case value.isNil():
			return missing
		case !ok || n < min(0, missing):
			err = fmt.Errorf("its %s is %s, not a non-negative number", name, value)
		}
		return n
	}
	event.Index = number(":index", -1)
	event.Time = time.Duration(max(0, min(number(":time", -1), maxTime)))
	event.Attempts = int(number(ednAttempts, 0))
	event.Revision, event.StoreRevision, event.Term = uint64(number(ednRevision, 0)), uint64(number(ednStore, 0)),
		uint64(number(ednTerm, 0))
	if event.Process = int(number(":process", -1)); event.Process < 0 && err == nil {
		err = fmt.Errorf("its :process is %s, neither a non-negative number nor :nemesis", e.field(":process"))
	}
	if err != nil {
		return event, err
	}
	if held := e.field(ednHeld); held.text == ":absent" {
		event.Held = Absent{}
	} else if event.Held, err = held.register(false); err != nil {
		return event, err
	}
	if asked, open := keys.invoked[event.Process]; open && (event.Type == Fail || event.Type == Info) {
		return withoutResult(event, asked, e.field(":value")), nil
	}
	if event, err = keys.event(event, e); err == nil && event.Type == Invoke {
		keys.invoked[event.Process] = event
	}
	return event, err
}

// withoutResult fills in a Fail or Info event with the key and value of its invocation. It does not trust the event's
// own value, because early Jepsen suites wrote :timed-out there.
func withoutResult(event, asked Event, value element) Event {
	event.Key, event.Value = asked.Key, asked.Value
	if why, scalar := value.scalar(); event.Error == "" && scalar && why != asked.Value {
		text, _ := why.(Text)
		event.Error = string(text)
	}
	return event
}

// event fills in the key and value of an event.
func (k *keys) event(event Event, e element) (_ Event, err error) {
	if k.objects {
		return k.object(event, e)
	}
	var value element
	if event.Key, value, err = k.split(event.F, e.field(":value")); err != nil {
		return event, err
	}
	if event.F != Read || event.Type == OK { // the value of a read is meaningful only on OK
		event.Value, err = value.register(event.F == CAS)
	}
	// Porcupine's test data has a :key field, and represents an absent key as an empty string.
	if key := e.field(":key"); !key.isNil() {
		if event.Key = key.text; event.F == Read && event.Value == Text("") {
			event.Value = nil
		}
	}
	return event, err
}

// maxTime is the maximum timestamp of an event. It is far beyond any real history, and leaves room to add to it without
// overflow.
const maxTime = math.MaxInt64 / 2

// keys tracks the keys seen so far in a history, and how they are written.
type keys struct {
	tuples, alone  bool            // whether values with and without a key have been seen
	kinds          map[string]byte // element kind of each key, by name
	objects, keyed bool            // see the type objects
	pairs          bool            // a pair is a register's value, and not a tuple
	invoked        map[int]Event   // the latest invocation, by process
	enqueued       enqueueOrder    // nil unless a drain returns a set
}

// split separates the key from a value that is a jepsen.independent tuple, [key value].
func (k *keys) split(f F, value element) (key string, of element, err error) {
	if k.pairs {
		return "", value, nil
	}
	first, second, tuple := value.pair()
	if f == CAS && tuple {
		_, _, tuple = second.pair()
	}
	k.tuples, k.alone = k.tuples || tuple, k.alone || !tuple
	if k.tuples && k.alone {
		return "", of, fmt.Errorf("its :value is %s: either every value must be a [key value] pair, or none", value)
	}
	if !tuple {
		return "", value, nil
	}
	key = first.text
	if first.kind != 0 && first.kind != '"' {
		return "", of, fmt.Errorf("its key is %s, not a number, a keyword or a string", first)
	}
	if kind, known := k.kinds[key]; known && kind != first.kind {
		return "", of, fmt.Errorf("its key is %s, but a key of another type also has the name %s", first, key)
	}
	k.kinds[key] = first.kind
	return key, second, nil
}

// register converts the element to a register's value or, if cas is true, to the argument of a cas.
func (e element) register(cas bool) (Value, error) {
	if a, b, pair := e.pair(); pair && cas {
		old, first := a.register(false)
		wanted, second := b.register(false)
		if first == nil && second == nil && wanted != nil {
			return ChangeOf(old, wanted), nil
		}
	} else if !cas && (e.kind == '[' || e.kind == '(') {
		return e.item(), nil
	}
	if held, ok := e.scalar(); ok {
		return held, nil
	}
	return nil, fmt.Errorf("its :value is %s: registers hold integers, strings, vectors or nil, and a cas takes [old new]",
		e)
}

// scalar converts nil, an integer, a string or a keyword to a Value. Strings and keywords both become Text.
func (e element) scalar() (Value, bool) {
	if e.isNil() {
		return nil, true
	}
	if n, ok := e.number(); ok {
		return n, true
	}
	return Text(e.text), e.kind == '"' || e.kind == 0 && strings.HasPrefix(e.text, ":")
}

// EncodeEDN writes events in Jepsen's EDN format, one map per line. If any event has a key, all values are written as
// jepsen.independent tuples, [key value].
func EncodeEDN(w io.Writer, events []Event) error {
	return EncodeEDNPart(w, events, HasKeys(events))
}

// HasKeys reports whether any event has a key.
func HasKeys(events []Event) bool {
	return slices.ContainsFunc(events, func(e Event) bool { return e.Key != "" })
}

// EncodeEDNPart is like [EncodeEDN] for a part of a history. keyed is whether any event of the whole has a key.
func EncodeEDNPart(w io.Writer, events []Event, keyed bool) error {
	out := bufio.NewWriter(w)
	for _, e := range events {
		value := valueEDN(e.Value)
		if list, is := e.Value.(List); is && e.F == Txn {
			value = list.edn(2)
		}
		if keyed {
			value = fmt.Sprintf("[%s %s]", quote(e.Key), value)
		}
		at := ""
		if !e.Untimed {
			at = fmt.Sprintf(":time %d, ", int64(e.Time))
		}
		fmt.Fprintf(out, "{:index %d, %s:type :%s, :process %d, :f :%s, :value %s", e.Index, at,
			e.Type, e.Process, string(e.F), value)
		held := valueEDN(e.Held)
		if e.Held == (Absent{}) {
			held = ":absent"
		}
		for _, more := range []struct {
			keyword, value string
			known          bool
		}{
			{":node", quote(e.Node), e.Node != ""},
			{":error", quote(e.Error), e.Error != ""},
			{ednClass, quote(e.Class), e.Class != ""},
			{ednForms, quote(e.Forms), e.Forms != ""},
			{ednFindings, quote(e.Findings), e.Findings != ""},
			{ednSQL, quote(e.SQL), e.SQL != ""},
			{ednLease, "true", e.Lease},
			{ednAttempts, fmt.Sprint(e.Attempts), e.Attempts != 0},
			{ednRepeated, "true", e.Repeated},
			{ednRevision, fmt.Sprint(e.Revision), e.Revision != 0},
			{ednStore, fmt.Sprint(e.StoreRevision), e.StoreRevision != 0},
			{ednTerm, fmt.Sprint(e.Term), e.Term != 0},
			{ednHeld, held, e.Held != nil},
		} {
			if more.known {
				fmt.Fprintf(out, ", %s %s", more.keyword, more.value)
			}
		}
		out.WriteString("}\n")
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("writing the history: %w", err)
	}
	return nil
}

func valueEDN(v Value) string {
	switch v := v.(type) {
	case Int:
		return fmt.Sprint(int64(v))
	case Text:
		return quote(string(v))
	case Pair:
		return fmt.Sprintf("[%d %d]", v[0], v[1])
	case Change:
		return "[" + valueEDN(v.Old) + " " + valueEDN(v.New) + "]"
	case List:
		return v.edn(-1)
	}
	return "nil"
}

// edn converts the list from JSON to EDN. In lists at nesting depth keywords, a leading string becomes a keyword,
// because Elle requires keywords for the functions in a transaction.
func (l List) edn(keywords int) string {
	var out strings.Builder
	text := l.String()
	depth := 0
	for at := 0; at < len(text); at++ {
		switch c := text[at]; c {
		case '[':
			depth++
			out.WriteByte(c)
			if depth == keywords && strings.HasPrefix(text[at+1:], `"`) {
				end := at + 2 + strings.IndexByte(text[at+2:], '"')
				out.WriteString(":" + text[at+2:end])
				at = end
			}
		case ']':
			depth--
			out.WriteByte(c)
		case ',':
			out.WriteByte(' ')
		case 'n': // start of null
			out.WriteString("nil")
			at += len("ull")
		case '"':
			begin := at
			for at++; text[at] != '"'; at++ {
				if text[at] == '\\' {
					at++
				}
			}
			out.WriteString(text[begin : at+1])
		default:
			out.WriteByte(c)
		}
	}
	return out.String()
}

var escapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`, "\t", `\t`)

func quote(text string) string { return `"` + escapes.Replace(text) + `"` }
