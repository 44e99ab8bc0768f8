package history

import (
	"math/big"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a format with its own idea of a number, such as one that refuses unsigned IDs.
func TestValuesMeanTheSameInEveryFormat(t *testing.T) {
	for text, want := range map[string]Value{
		"7": Int(7), "7.0": Int(7), "-7": Int(-7), `"x"`: Text("x"), "9223372036854775807": Int(1<<63 - 1),
		"9223372036854775808": Text("9223372036854775808"), "-99999999999999999999": Text("-99999999999999999999"),
		"[18446744073709551615,[1]]": ListOf(Text("18446744073709551615"), ListOf(Int(1))),
	} {
		got, err := DecodeValue([]byte(text))
		require.NoError(t, err)
		require.Equal(t, want, got)
		for _, f := range []string{"read", "dequeue", "generate"} {
			events, _, err := Decode(strings.NewReader(`{"process":0,"type":"ok","f":"` + f + `","value":` + text + "}\n"))
			require.NoError(t, err)
			require.Equal(t, want, events[0].Value, "JSON %s", f)
			edn, err := decodeEDN(strings.NewReader("{:process 0 :type :invoke :f :" + f + "} {:process 0 :type :ok :f :" + f +
				" :value " + text + "}"))
			require.NoError(t, err, text)
			require.Equal(t, want, edn.Events[1].Value, "EDN %s", f)
		}
	}
	for _, text := range []string{"7.5", "true", "{}", "[1e400]"} {
		_, err := DecodeValue([]byte(text))
		require.ErrorContains(t, err, "neither null, an integer")
	}
}

func TestUnquoter(t *testing.T) {
	result := func(u *Unquoter, f F, v Value) Value {
		e := Event{Type: OK, F: f, Value: v}
		u.Result(&e)
		return e.Value
	}
	var u Unquoter
	u.Argument(ListOf(ListOf(Text("append"), Text("k1"), Int(7))))
	for _, f := range []F{Read, Dequeue, Generate, Watch, Txn} {
		require.Equal(t, Int(7), result(&u, f, Text("7")), f)
		require.Equal(t, ListOf(Text("k1"), ListOf(Int(-7), nil)), result(&u, f, ListOf(Text("k1"), ListOf(Text("-7"), nil))))
	}
	for _, text := range []Text{"07", "+7", "7 ", "7.0", "-0", "", "9223372036854775808"} {
		require.Equal(t, text, result(&u, Read, text))
	}
	escaped := ListOf(Text(`a"7`), Text(`\`), Text("7"))
	require.Equal(t, ListOf(Text(`a"7`), Text(`\`), Int(7)), result(&u, Read, escaped))
	require.Equal(t, Text("7"), result(&u, Acquire, Text("7")))
	u.Argument(Change{Old: Absent{}, New: Text("8")})
	require.Equal(t, Text("8"), result(&u, Read, Text("8")), "the clients write strings")

	size, pop := Qualified("fifo", "size"), Qualified("fifo", "pop")
	require.Equal(t, Int(1), result(&u, size, Text("1")), "no client has sent that")
	require.Equal(t, Text("8"), result(&u, pop, Text("8")))
	require.Equal(t, Int(8), result(&u, size, Text("8")), "an operation keeps its type")
	require.Equal(t, Text("1"), result(&u, pop, Text("1")))
}

func TestCompareIntegers(t *testing.T) {
	texts := strings.Fields("-99999999999999999999 -10 -9 -1 0 1 9 10 9223372036854775807 9223372036854775808")
	for _, a := range texts {
		for _, b := range texts {
			x, _ := new(big.Int).SetString(a, 10)
			y, _ := new(big.Int).SetString(b, 10)
			order, ok := CompareIntegers(Text(a), unquote(Text(b)))
			require.True(t, ok)
			require.Equal(t, x.Cmp(y), order, "%s and %s", a, b)
		}
	}
	_, ok := CompareIntegers(Text("a"), Int(1))
	require.False(t, ok)
}

func TestCompletionsMayQuoteIntegers(t *testing.T) {
	join := func(f, in, out string) error {
		events, _, err := Decode(strings.NewReader(`{"process":0,"type":"invoke","f":"` + f + `","value":` + in + "}\n" +
			`{"process":0,"type":"ok","f":"` + f + `","value":` + out + "}\n"))
		require.NoError(t, err)
		return Validate(events)
	}
	require.NoError(t, join("write", `1`, `"1"`))
	require.NoError(t, join("write", `"1"`, `1`))
	require.NoError(t, join("cas", `[1,2]`, `["1","2"]`))
	require.ErrorContains(t, join("write", `1`, `"2"`), "completes one of 2")
}

func TestRevisionsMayBeQuoted(t *testing.T) {
	var e Event
	const start = `{"process":0,"type":"ok","f":"read",`
	require.NoError(t, e.UnmarshalJSON([]byte(start+`"revision":"18446744073709551615","store_revision":"9","term":3}`)))
	require.Equal(t, []uint64{1<<64 - 1, 9, 3}, []uint64{e.Revision, e.StoreRevision, e.Term})
	for _, bad := range []string{`"x"`, `-1`, `""`, `true`, `[1]`} {
		require.ErrorContains(t, e.UnmarshalJSON([]byte(start+`"revision":`+bad+`}`)), "must be a whole number", bad)
	}
	h, err := decodeEDN(strings.NewReader(`{:process 0 :type :invoke :f :read}
		{:process 0 :type :ok :f :read :coup/revision "5"}`))
	require.NoError(t, err)
	require.EqualValues(t, 5, h.Events[1].Revision)
}
