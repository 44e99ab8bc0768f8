package history

import (
	"bytes"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// jepsens is a history of several registers as Jepsen writes it: one record per line, including the nemesis's.
const jepsens = `#jepsen.history.Op{:index 0, :time 3404914, :type :invoke, :process 0, :f :write, :value [7 3]}
#jepsen.history.Op{:index 1, :time 3504914, :type :info, :process :nemesis, :f :kill, :value {"n1" :killed, :why #{"x" \] 1.5}}}
#jepsen.history.Op{:index 2, :time 3604914, :type :invoke, :process 1, :f :cas, :value [7 [3 4]]}
#jepsen.history.Op{:index 3, :time 3704914, :type :ok, :process 0, :f :write, :value [7 3], :node "n2"}
#jepsen.history.Op{:index 4, :time 3804914, :type :info, :process 1, :f :cas, :value [7 [3 4]], :error [:timeout "no answer"]}
#jepsen.history.Op{:index 5, :time 3904914, :type :invoke, :process 0, :f :read, :value [:x nil]}
#jepsen.history.Op{:index 6, :time 4004914, :type :ok, :process 0, :f :read, :value [:x nil]}
`

// Catches a reader that rejects Elle's examples, which omit processes, functions or invocations.
func TestScanEDNOfElle(t *testing.T) {
	for _, test := range []struct {
		name, text string
		events     []string
	}{
		{"no process", `
			{:index 0 :type :invoke, :value [[:append 255 8] [:r 253 nil]]}
			{:index 1 :type :ok,     :value [[:append 255 8] [:r 253 [1 3]]]}
			{:index 2 :type :invoke, :value [[:r 255 nil]]}
			{:index 3 :type :ok,     :value [[:r 255 [8]]]}`, []string{
			`0 invoke txn [[":append",255,8],[":r",253,null]]`, `0 ok txn [[":append",255,8],[":r",253,[1,3]]]`,
			`1 invoke txn [[":r",255,null]]`, `1 ok txn [[":r",255,[8]]]`}},
		{"no function", `[{:type :invoke, :process 3, :value [[:w 5 8]]} {:type :fail, :process 3, :value [[:w 5 8]]}]`,
			[]string{`3 invoke txn [[":w",5,8]]`, `3 fail txn [[":w",5,8]]`}},
		{"answers alone", `{:type :ok, :value [[:w 5 8]]} {:type :ok, :value [[:r 5 8]]}`, []string{
			`0 invoke txn [[":w",5,8]]`, `1 invoke txn [[":r",5,8]]`, `0 ok txn [[":w",5,8]]`, `1 ok txn [[":r",5,8]]`}},
	} {
		t.Run(test.name, func(t *testing.T) {
			h, err := decodeEDN(strings.NewReader(test.text))
			require.NoError(t, err)
			var reported []string
			for _, e := range h.Events {
				reported = append(reported, fmt.Sprintf("%d %s %s %v", e.Process, e.Type, e.F, e.Value))
			}
			require.Equal(t, test.events, reported)
		})
	}
}

// Catches functions that are not written as keywords, which Elle requires. Other strings must stay unchanged.
func TestEncodeEDNWritesTransactionsForElle(t *testing.T) {
	asked := ListOf(ListOf(Text("append"), Text("k, [2]"), Int(1)), ListOf(Text("r"), Text("null"), Absent{}))
	var out bytes.Buffer
	require.NoError(t, EncodeEDN(&out, []Event{{Type: Invoke, F: Txn, Value: asked, Untimed: true}}))
	require.Contains(t, out.String(), `:value [[:append "k, [2]" 1] [:r "null" nil]]}`)
}

// Catches a reader that misses one of the formats that Jepsen and Knossos write.
func TestScanEDN(t *testing.T) {
	h, err := decodeEDN(strings.NewReader(jepsens))
	require.NoError(t, err)
	require.Equal(t, ednHistory{Timed: true, Events: []Event{
		{Index: 0, Time: 3404914, Process: 0, Type: Invoke, F: Write, Key: "7", Value: Int(3)},
		{Index: 1, Filed: 2, Time: 3604914, Process: 1, Type: Invoke, F: CAS, Key: "7", Value: Pair{3, 4}},
		{Index: 2, Filed: 3, Time: 3704914, Process: 0, Type: OK, F: Write, Key: "7", Value: Int(3), Node: "n2"},
		{Index: 3, Filed: 4, Time: 3804914, Process: 1, Type: Info, F: CAS, Key: "7", Value: Pair{3, 4},
			Error: `[:timeout "no answer"]`},
		{Index: 4, Filed: 5, Time: 3904914, Process: 0, Type: Invoke, F: Read, Key: ":x"},
		{Index: 5, Filed: 6, Time: 4004914, Process: 0, Type: OK, F: Read, Key: ":x"},
	}}, h)

	lone := []Event{
		{Index: 0, Time: 0, Untimed: true, Process: 4, Type: Invoke, F: Read},
		{Index: 1, Time: time.Second, Untimed: true, Process: 5, Type: Invoke, F: CAS, Value: Pair{3, 4}},
		{Index: 2, Time: 2 * time.Second, Untimed: true, Process: 4, Type: OK, F: Read, Value: Int(3)},
		{Index: 3, Time: 3 * time.Second, Untimed: true, Process: 5, Type: Fail, F: CAS, Value: Pair{3, 4}, Error: ":taken"},
	}
	for name, text := range map[string]string{
		"a vector": `; of Knossos
			[{:process 4 :type :invoke :f :read :value nil} {:process 5, :type :invoke, :f :cas, :value [3 4]}
			 {:process 4, :type :ok, :f :read, :value 3} #_ {:process 9} {:process 5 :type :fail :f :cas :value [3N 4] :error :taken}]`,
		"a list, and an invocation that knows what will be read": `({:process 4, :type :invoke, :f :read, :value 3}
			{:process 5, :type :invoke, :f :cas, :value (3 4)}
			{:process 4, :type :ok, :f :read, :value 3} {:process 5, :type :fail, :f :cas, :value [3 4], :error :taken, :time nil})`,
		"times of some": `{:process 4, :type :invoke, :f :read, :time 17} {:process 5, :type :invoke, :f :cas, :value [3 4]}
			{:process 4, :type :ok, :f :read, :value 3} {:process 5, :type :fail, :f :cas, :value [3 4], :error :taken}`,
	} {
		t.Run(name, func(t *testing.T) {
			h, err := decodeEDN(strings.NewReader(text))
			require.NoError(t, err)
			require.Equal(t, ednHistory{Events: lone}, h)
		})
	}
}

// Catches a reader that makes two operations concurrent although one completed before the other began. Jepsen reads an
// event's time before it appends the event to the history.
func TestScanEDNPreservesOrder(t *testing.T) {
	h, err := decodeEDN(strings.NewReader(`{:process 0, :type :invoke, :f :read, :time 10}
		{:process 0, :type :ok, :f :read, :time 20} {:process 1, :type :invoke, :f :read, :time 20}
		{:process 2, :type :invoke, :f :read, :time 15} {:process 1, :type :ok, :f :read, :time 30}`))
	require.NoError(t, err)
	var times []time.Duration
	for _, e := range h.Events {
		times = append(times, e.Time)
	}
	require.Equal(t, []time.Duration{10, 20, 21, 22, 30}, times)
}

// Catches a reader that accepts corrupt input, or reports the wrong position.
func TestScanEDNRejectsCorruptInput(t *testing.T) {
	good := `{:process 0, :type :invoke, :f :write, :value 1, :time 5, :index 3}`
	replace := func(old, new string) string { return strings.Replace(good, old, new, 1) }
	for name, c := range map[string]struct{ bad, want string }{
		"not closed":               {replace("}", ""), "the collection that begins here has no closing }"},
		"closed by another":        {replace("}", "]"), "] has no matching opening bracket"},
		"a string without an end":  {replace("1", `"1`), "the string that begins here has no closing quote"},
		"cut off in a string":      {`{:error "x\`, "the string that begins here has no closing quote"},
		"nothing behind a tag":     {"#jepsen.history.Op", "#jepsen.history.Op is not followed by a value"},
		"nothing discarded":        {"#_", "#_ is not followed by a value"},
		"too deep":                 {strings.Repeat("[", 2000), "nested more than 1000 levels deep"},
		"too deep in what is left": {strings.Repeat("#_", 2000), "nested more than 1000 levels deep"},
		"too deep in tags":         {strings.Repeat("#a ", 2000), "nested more than 1000 levels deep"},
		"no map":                   {"[1 2]", "[1 2] is not an operation: expected a map such as {"},
		"no type":                  {replace(":type", ":kind"), "its :type is nil"},
		"an unknown type":          {replace(":invoke", ":call"), "its :type is :call, not :invoke"},
		"another workload":         {replace(":write", ":frobnicate"), "its :f is :frobnicate, which no model supports"},
		"a transaction of nothing": {replace(":write", ":txn"), "its :value is 1, which a txn cannot take"},
		"no process": {replace(":process 0,", ""),
			"its :process is nil, neither a non-negative number nor :nemesis"},
		"another process":       {replace(":process 0", ":process :admin"), "its :process is :admin"},
		"a negative process":    {replace(":process 0", ":process -1"), "its :process is -1"},
		"a fraction of a time":  {replace(":time 5", ":time 5.5"), "its :time is 5.5, not a non-negative number"},
		"an index that is none": {replace(":index 3", ":index x"), "its :index is x, not a non-negative number"},
		"out of order": {replace(":index 3", ":index 2"),
			"index 2 comes after 2: the operations are out of order"},
		"a fraction for a value": {replace("1", `1.5`), `its :value is 1.5: registers hold integers, strings, vectors`},
		"a key, where others have none": {replace(":write, :value 1", ":read, :value [7 nil]"),
			"its :value is [7 nil]: either every value must be a [key value] pair, or none"},
		"a process that is busy": {strings.Replace(good, ":process 0", ":process 1", 1),
			"process 1 invokes an operation before its previous one has completed"},
		"a write of nothing": {replace("1", "nil"), "a write cannot have the value <nil>"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := decodeEDN(
				strings.NewReader(
					"{:process :nemesis, :value \"two\nlines\"} ; and one more\n{:process 1, :type :invoke, :f :read, :index 2}\n" +
						c.bad))
			var damage *FormatError
			require.ErrorAs(t, err, &damage)
			require.Contains(t, damage.What, c.want)
			require.Equal(t, 4, damage.Line)
		})
	}
	for text, want := range map[string]string{
		`{:process 0 :type :invoke :f :read :value [7 nil]} {:process 1 :type :invoke :f :read :value ["7" nil]}`: `its key is "7", but a key of another type also has the name 7`,
		`{:process 0 :type :invoke :f :read :value [[7] nil]}`:                                                    `its key is [7], not a number`,
	} {
		_, err := decodeEDN(strings.NewReader(text))
		require.ErrorContains(t, err, want)
	}
	_, err := decodeEDN(strings.NewReader("\n\n7"))
	require.ErrorContains(t, err, "line 3: 7 is not an operation")
}

// Catches events that change when they are written and read back.
func TestRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) { requireTheSame(t, drawEvents(t)) })
}

// requireTheSame writes events in both formats, and reads them back.
func requireTheSame(t require.TestingT, events []Event) {
	var text, lines bytes.Buffer
	require.NoError(t, EncodeEDN(&text, events))
	back, err := decodeEDN(&text)
	require.NoError(t, err)
	require.Equal(t, events, back.Events)
	require.True(t, back.Timed)
	w := NewWriter(&lines)
	for _, e := range events {
		require.NoError(t, w.Append(&e))
	}
	require.NoError(t, w.Flush())
	again, torn, err := Decode(&lines)
	require.NoError(t, err)
	require.False(t, torn)
	require.Equal(t, events, again)
}

// Catches an event field that a format omits, which would lose the evidence that it carries.
func TestFormatsPreserveEveryField(t *testing.T) {
	events := []Event{
		{Process: 1, Type: Invoke, F: Write, Key: "k", Value: Int(3), Class: "old-key write"},
		{Index: 1, Time: 1, Process: 1, Type: OK, F: Write, Key: "k", Value: Int(3), Node: "n1", Attempts: 2, Repeated: true,
			Revision: 4, StoreRevision: 5, Term: 6, Forms: "a; b", Findings: `[{"code":"x"}]`,
			SQL: "BEGIN;\nSELECT \"k\", '\\';"},
		{Index: 2, Time: 2, Process: 2, Type: Invoke, F: CAS, Key: "k", Value: Pair{1, 2}},
		{Index: 3, Time: 3, Process: 2, Type: Fail, F: CAS, Key: "k", Value: Pair{1, 2}, Held: Int(3), Error: ErrorMismatch},
		{Index: 4, Time: 4, Process: 1, Type: Invoke, F: Read, Key: "k", Lease: true},
		{Index: 5, Time: 5, Process: 2, Type: Invoke, F: Delete, Key: "k"},
		{Index: 6, Time: 6, Process: 2, Type: OK, F: Delete, Key: "k"},
	}
	for i := range reflect.TypeFor[Event]().NumField() {
		field := reflect.TypeFor[Event]().Field(i).Name
		set := slices.ContainsFunc(events, func(e Event) bool { return !reflect.ValueOf(e).Field(i).IsZero() })
		require.True(t, set || field == "Untimed" || field == "Filed", field)
	}
	requireTheSame(t, events)
}

// drawEvents generates a random history of one unnamed register, or of several named ones.
func drawEvents(t *rapid.T) []Event {
	names := rapid.SliceOfNDistinct(rapid.StringN(1, 5, -1), 0, 3, rapid.ID).Draw(t, "keys")
	if len(names) == 0 {
		names = []string{""}
	}
	var events []Event
	open := make(map[int]Event)
	dead := make(map[int]bool)
	var at time.Duration
	for range rapid.IntRange(0, 30).Draw(t, "events") {
		at += time.Duration(rapid.Int64Range(1, 1e12).Draw(t, "passed"))
		process := rapid.IntRange(0, 4).Draw(t, "process")
		if dead[process] {
			continue
		}
		e, busy := open[process]
		e.Index, e.Time, e.Node = int64(len(events)), at, rapid.SampledFrom([]string{"", "n1", ":n2"}).Draw(t, "node")
		if busy {
			delete(open, process)
			e.Type, e.Lease = rapid.SampledFrom([]Type{OK, Fail, Info}).Draw(t, "type"), false
			e.Error = rapid.String().Draw(t, "error")
			e.Revision, e.Term = rapid.Uint64Range(0, 1<<63-1).Draw(t, "revision"), rapid.Uint64Range(0, 9).Draw(t, "term")
			e.StoreRevision = rapid.Uint64Range(0, 9).Draw(t, "store revision")
			if e.F == Read && e.Type == OK {
				e.Value = rapid.SampledFrom([]Value{nil, Int(-3), Int(1 << 62)}).Draw(t, "read")
				e.Lease = rapid.Bool().Draw(t, "by lease")
			}
			if e.F == CAS && e.Type == Fail {
				e.Held = rapid.SampledFrom([]Value{nil, Absent{}, Int(-3), Int(1 << 62)}).Draw(t, "held")
			}
			if e.F != Read && rapid.Bool().Draw(t, "sent again") {
				e.Attempts, e.Repeated = 2, rapid.Bool().Draw(t, "repeated")
			}
			dead[process] = e.Type == Info
		} else {
			e.Process, e.Type, e.Key = process, Invoke, rapid.SampledFrom(names).Draw(t, "key")
			e.F = rapid.SampledFrom([]F{Read, Write, CAS}).Draw(t, "f")
			switch e.F {
			case Read:
				e.Lease = rapid.Bool().Draw(t, "lease")
			case Write:
				e.Value = Int(rapid.Int64().Draw(t, "written"))
			case CAS:
				e.Value = Pair{rapid.Int64().Draw(t, "old"), rapid.Int64().Draw(t, "new")}
			}
			open[process] = e
		}
		events = append(events, e)
	}
	return events
}

// Catches a reader that panics, does not report the position of corrupt input, or returns events that do not survive a
// round trip.
func FuzzDecodeEDN(f *testing.F) {
	for _, seed := range []string{
		jepsens,
		`[{:process 4 :type :invoke :f :read :value nil} {:process 4 :type :ok :f :read :value 3 :time 7 :coup/revision 2 :coup/lease true}]`,
		"({:process 0, :type :invoke, :f :cas, :value (1 2)} #_#_a b ; c\n#{} #\"\\d\" \\newline \\) ##Inf #:a{:b 1})",
		`{:process 0, :type :invoke, :f :write, :value ["\\k\"\n\u00e9" 1], :error "\q"}`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		h, err := decodeEDN(strings.NewReader(text))
		if err != nil {
			var damage *FormatError
			require.ErrorAs(t, err, &damage)
			require.Positive(t, damage.Line)
			require.LessOrEqual(t, damage.Line, 1+strings.Count(text, "\n"))
			require.NotContains(t, damage.What, "\n")
			return
		}
		var again bytes.Buffer
		for i := range h.Events {
			h.Events[i].Filed = 0
		}
		require.NoError(t, EncodeEDN(&again, h.Events))
		back, err := decodeEDN(&again)
		require.NoError(t, err)
		require.Equal(t, h.Events, back.Events)
	})
}

// Catches a reader that parses the records of newer Jepsen releases again for each field.
func TestRecordsCostNoMoreThanMaps(t *testing.T) {
	var maps strings.Builder
	for i := range 200 {
		fmt.Fprintf(&maps, "{:index %d, :type %s, :process %d, :f :txn, :value [[:append 1 %d]]}\n", i,
			[]string{":invoke", ":ok"}[i%2], i/2%5, i/2)
	}
	cost := func(text string) float64 {
		return testing.AllocsPerRun(5, func() {
			h, err := decodeEDN(strings.NewReader(text))
			require.NoError(t, err)
			require.Len(t, h.Events, 200)
		})
	}
	records := strings.ReplaceAll(maps.String(), "{", "#jepsen.history.Op{")
	require.Less(t, cost(records), 1.1*cost(maps.String()))
}

// ednHistory is a whole EDN history in memory.
type ednHistory struct {
	Events []Event
	Timed  bool // the file has timestamps
}

func decodeEDN(r io.Reader) (h ednHistory, err error) {
	h.Timed = true
	err = ScanEDN(r, func(events []Event) error {
		h.Events = append(h.Events, events...)
		h.Timed = !events[0].Untimed
		return nil
	})
	return h, err
}
