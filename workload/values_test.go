package workload

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// stringRegister is a client of one register that stores strings, after passing them through damage.
type stringRegister struct {
	held   history.Text
	damage func(string) string
}

func (r *stringRegister) Do(_ context.Context, op Op) history.Event {
	done := op.Invocation(0)
	done.Type = history.OK
	switch value := op.Value.(type) {
	case nil:
		done.Value = r.held
	case history.Text:
		r.held = history.Text(r.damage(string(value)))
	case history.Change:
		if value.Old != history.Value(r.held) {
			done.Type, done.Error, done.Held = history.Fail, history.ErrorMismatch, r.held
			break
		}
		r.held = value.New.(history.Text)
	}
	return done
}

func TestTextValuesKeepNumbersInTheHistory(t *testing.T) {
	store := &stringRegister{damage: func(s string) string { return s }}
	c := TextValues(store, func(int64) int { return 1000 })
	for _, op := range []Op{{F: history.Write, Value: history.Int(7)}, {F: history.CAS, Value: history.Pair{7, 12345}}} {
		done := c.Do(t.Context(), op)
		require.Equal(t, history.OK, done.Type)
		require.Equal(t, op.Value, done.Value)
		require.Len(t, store.held, 1000)
	}
	require.Equal(t, history.Int(12345), c.Do(t.Context(), Op{F: history.Read}).Value)
	require.Equal(t, history.Int(12345), c.Do(t.Context(), Op{F: history.CAS, Value: history.Pair{7, 8}}).Held)
}

func TestTextValuesDetectDamage(t *testing.T) {
	for name, damage := range map[string]func(string) string{
		"truncated":    func(s string) string { return s[:len(s)%65536] },
		"extended":     func(s string) string { return s + "0" },
		"flipped":      func(s string) string { return s[:40000] + "z" + s[40001:] },
		"zeroed block": func(s string) string { return s[:4096] + strings.Repeat("\x00", 4096) + s[8192:] },
	} {
		c := TextValues(&stringRegister{damage: damage}, func(int64) int { return MaxValueSize })
		c.Do(t.Context(), Op{F: history.Write, Value: history.Int(7)})
		done := c.Do(t.Context(), Op{F: history.Read})
		require.Equal(t, Corrupt, done.Value, name)
		require.Contains(t, done.Error, "no client wrote", name)
	}
}

func TestEveryValueSizeRoundTrips(t *testing.T) {
	largest := 0
	for n := range int64(3000) {
		for _, size := range []int{ValueSize(n), int(n % 20)} {
			text := EncodeValue(n, size)
			got, ok := DecodeValue(text)
			require.True(t, ok && got == n && len(text) >= size, "%d in %d bytes", n, size)
			largest = max(largest, size)
		}
	}
	require.Greater(t, largest, 1<<16)
	require.LessOrEqual(t, largest, MaxValueSize)
}

func TestParseCapabilities(t *testing.T) {
	for words, want := range map[string]Capabilities{
		"": {}, "role ready": {}, "read write cas": {}, "read write": {NoCAS: true},
		"delete large-values": {Delete: true, LargeValues: true}, "write read delete": {NoCAS: true, Delete: true},
	} {
		got, err := ParseCapabilities(strings.Fields(words))
		require.NoError(t, err)
		require.Equal(t, want, got, words)
	}
	_, err := ParseCapabilities([]string{"read", "cas"})
	require.ErrorContains(t, err, "write is not among them")
}
