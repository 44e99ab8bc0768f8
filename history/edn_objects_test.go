package history

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/stretchr/testify/require"
)

// Catches a reader that misses a format in which other suites write operations on objects other than registers.
func TestScanEDNOfObjects(t *testing.T) {
	type event struct {
		f     F
		kind  Type
		key   string
		value Value
	}
	one, two := Int(1), Int(2)
	for name, c := range map[string]struct {
		text string
		want []event
	}{
		"a set": {
			`{:process 0 :type :invoke :f :add :value 1} {:process 0 :type :ok :f :add :value 1}
			 {:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value #{1 2}}`,
			[]event{{Add, Invoke, "", one}, {Add, OK, "", nil}, {Read, Invoke, "", nil}, {Read, OK, "", ListOf(one, two)}},
		},
		"a set of pairs, which are no keys and values": {
			`{:process 0 :type :invoke :f :add :value [2 7]} {:process 0 :type :ok :f :add :value [2 7]}
			 {:process 0 :type :invoke :f :read :value nil} {:process 0 :type :ok :f :read :value #{[2 7]}}`,
			[]event{{Add, Invoke, "", ListOf(two, Int(7))}, {Add, OK, "", nil}, {Read, Invoke, "", nil},
				{Read, OK, "", ListOf(ListOf(two, Int(7)))}},
		},
		"a counter with a point": {
			`{:process 0 :type :invoke :f :add :value 2.0} {:process 0 :type :ok :f :add :value 2.0}
			 {:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value 2.0}`,
			[]event{{Add, Invoke, "", two}, {Add, OK, "", nil}, {Read, Invoke, "", nil}, {Read, OK, "", two}},
		},
		"queues of independent": {
			`{:process 0 :type :invoke :f :enqueue :value [3 1]} {:process 0 :type :ok :f :enqueue :value [3 1]}
			 {:process 0 :type :invoke :f :dequeue :value [3 nil]} {:process 0 :type :ok :f :dequeue :value [3 1]}`,
			[]event{{Enqueue, Invoke, "3", one}, {Enqueue, OK, "3", nil}, {Dequeue, Invoke, "3", nil}, {Dequeue, OK, "3", one}},
		},
		"a lock with tokens": {
			`{:process 0 :type :invoke :f :acquire :value nil} {:process 0 :type :ok :f :acquire :value {:fence 2 :uuid "x"}}`,
			[]event{{Acquire, Invoke, "", nil}, {Acquire, OK, "", two}},
		},
		"a counter that is incremented": {
			`{:process 0 :type :invoke :f :increment :value nil} {:process 0 :type :info :f :increment :value nil :error :timeout}`,
			[]event{{Add, Invoke, "", one}, {Add, Info, "", one}},
		},
		"transactions": {
			`{:process 0 :type :invoke :f :txn :value [[:w :x 1] [:r :y nil]]} {:process 0 :type :ok :f :txn :value [[:w :x 1] [:r :y 2]]}`,
			[]event{
				{Txn, Invoke, "", ListOf(ListOf(Text(":w"), Text(":x"), one), ListOf(Text(":r"), Text(":y"), nil))},
				{Txn, OK, "", ListOf(ListOf(Text(":w"), Text(":x"), one), ListOf(Text(":r"), Text(":y"), two))},
			},
		},
		"Porcupine's texts": {
			`{:process 0, :type :invoke, :f :put, :key "8", :value "x"} {:process 0, :type :ok, :f :put, :key "8", :value "x"}
			 {:process 0, :type :invoke, :f :get, :key "8", :value nil} {:process 0, :type :ok, :f :get, :key "8", :value ""}`,
			[]event{{Write, Invoke, "8", Text("x")}, {Write, OK, "8", Text("x")}, {Read, Invoke, "8", nil},
				{Read, OK, "8", nil}},
		},
		"Jepsen's log": {
			"INFO  jepsen.core - Running test\nINFO  jepsen.util - 0\t:invoke\t:cas\t[4 0]\nINFO  jepsen.util - :nemesis\t:info\t:start\tnil\n" +
				"INFO [2026-01-02 03:04:05] jepsen worker 0 - jepsen.util - 0 :fail :cas [4 0] :timed-out\n",
			[]event{{CAS, Invoke, "", Pair{4, 0}}, {CAS, Fail, "", Pair{4, 0}}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			h, err := decodeEDN(strings.NewReader(c.text))
			require.NoError(t, err)
			var got []event
			for _, e := range h.Events {
				got = append(got, event{e.F, e.Type, e.Key, e.Value})
			}
			require.Equal(t, c.want, got)
		})
	}
}

// Catches a log that is rejected because it has the line format of another Jepsen release.
func TestLogsOfAllReleases(t *testing.T) {
	for name, before := range map[string]string{
		"2014":                "INFO  jepsen.util - ",
		"2016":                "INFO [2016-01-02 03:04:05,678] jepsen worker 3 - jepsen.util ",
		"a bracket":           "2023-01-02 03:04:05,678{GMT}\tINFO\t[jepsen worker 3] jepsen.util: ",
		"2024":                "2024-01-02 03:04:05,678{GMT}\tINFO\t[jepsen worker 3] jepsen.print: ",
		"history.txt, no log": "",
	} {
		t.Run(name, func(t *testing.T) {
			h, err := decodeEDN(strings.NewReader(before + "3\t:invoke\t:write\t4\n" + before + ":nemesis\t:info\t:kill\tnil\n" +
				before + "3\t:info\t:write\t4\tindeterminate: no answer\n"))
			require.NoError(t, err)
			require.Equal(t, []Event{
				{Untimed: true, Process: 3, Type: Invoke, F: Write, Value: Int(4)},
				{Index: 1, Time: time.Second, Untimed: true, Process: 3, Type: Info, F: Write, Value: Int(4),
					Error: "indeterminate: no answer"},
			}, h.Events)
		})
	}
	_, err := decodeEDN(strings.NewReader("2024-01-02 INFO jepsen.core - Everything looks good!\n"))
	require.ErrorContains(t, err, "no line of this log contains an operation")
}

// Catches a reader that validates the value of an operation that did not complete successfully.
func TestUnsuccessfulOperationsMayHaveAnyValue(t *testing.T) {
	for _, c := range []struct{ asked, key, end string }{
		{":write, :value 3", "", ":timed-out"}, {":write, :value [7 3]", "7", ":timed-out"},
		{":write, :value [7 3]", "7", "[7 :timed-out]"},
		{":cas, :value [3 4]", "", ":timed-out"}, {":cas, :value [7 [3 4]]", "7", "nil"},
		{":read, :value [7 nil]", "7", "1.5"},
		{":enqueue, :value 3", "", ":timed-out"}, {":txn, :value [[:w 1 2]]", "", ":timed-out"},
	} {
		for _, end := range []Type{Fail, Info} {
			h, err := decodeEDN(strings.NewReader("{:process 0, :type :invoke, :time -1, :f " + c.asked + "}\n" +
				"{:process 0, :type :" + string(end) + ", :time -1, :f " + c.asked[:strings.Index(c.asked, ",")] +
				", :value " + c.end + "}"))
			require.NoError(t, err)
			require.False(t, h.Timed)
			require.Equal(t, end, h.Events[1].Type)
			require.Equal(t, c.key, h.Events[1].Key)
			require.Equal(t, h.Events[0].Value, h.Events[1].Value)
		}
	}
	events, _, err := Decode(strings.NewReader(`{"process":0,"type":"invoke","f":"cas","value":[1,2]}
{"process":0,"type":"info","f":"cas","value":"timed-out"}
`))
	require.NoError(t, err)
	require.NoError(t, Validate(events))
}

// Catches a file that is read differently after an editor or a spreadsheet saved it.
func TestEditedFilesDecodeIdentically(t *testing.T) {
	jsonl := `{"index":0,"time":1,"process":0,"type":"invoke","f":"write","key":"clé","value":1,"node":"n1"}
{"index":1,"time":2,"process":0,"type":"ok","f":"write","key":"clé","value":1,"node":"n1"}
`
	edn := `{:process 0 :type :invoke :f :write :value ["clé" 1] :time 1 :node "n1"}
{:process 0 :type :ok :f :write :value ["clé" 1] :time 2 :node "n1"}
`
	want := []Event{
		{Index: 0, Time: time.Nanosecond, Type: Invoke, F: Write, Key: "clé", Value: Int(1), Node: "n1"},
		{Index: 1, Time: 2 * time.Nanosecond, Type: OK, F: Write, Key: "clé", Value: Int(1), Node: "n1"},
	}
	utf16le := func(text string) string {
		var out []byte
		for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
			out = binary.LittleEndian.AppendUint16(out, unit)
		}
		return string(out)
	}
	for name, save := range map[string]func(string) string{
		"as it was":              func(s string) string { return s },
		"a byte-order mark":      func(s string) string { return "\ufeff" + s },
		"UTF-16":                 utf16le,
		"Windows' line ends":     func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") },
		"old Macs' line ends":    func(s string) string { return strings.ReplaceAll(s, "\n", "\r") },
		"empty lines at the end": func(s string) string { return s + "\n \n" },
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "history.jsonl")
			require.NoError(t, os.WriteFile(path, []byte(save(jsonl)), 0o600))
			events, torn, err := ReadFile(path)
			require.NoError(t, err)
			require.False(t, torn)
			require.Equal(t, want, events)
			h, err := decodeEDN(strings.NewReader(save(edn)))
			require.NoError(t, err)
			require.Equal(t, want, h.Events)
		})
	}
	latin1 := strings.ReplaceAll(jsonl, "é", "\xe9")
	for _, text := range []string{latin1, strings.ReplaceAll(edn, "é", "\xe9")} {
		_, _, err := Decode(strings.NewReader(text))
		if !strings.HasPrefix(text, `{"`) {
			_, err = decodeEDN(strings.NewReader(text))
		}
		require.ErrorContains(t, err, "line 1: it has bytes that are not UTF-8: save the file as UTF-8")
	}

	without := strings.NewReplacer(`"index":0,`, "", `"index":1,`, "", `,"node":"n1"`, "",
		`"ok","f":"write","key":"clé","value":1`, `"ok","f":"write","key":"clé"`)
	events, _, err := Decode(strings.NewReader(without.Replace(jsonl)))
	require.NoError(t, err)
	ops, err := Ops(events)
	require.NoError(t, err, "what others leave out")
	require.Equal(t, []Op{{F: Write, Key: "clé", In: Int(1), Invoke: 1, Return: 2, Outcome: OK, Completion: 1}}, ops)
}
