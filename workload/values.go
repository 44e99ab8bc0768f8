package workload

import (
	"context"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"

	"coup/history"
)

// MaxValueSize is the size in bytes of the largest value that ValueSize chooses. It overflows a 16-bit length field and
// stays below the limits of common stores.
const MaxValueSize = 70_000

// largeValue is the size in bytes from which a value counts as large.
const largeValue = 16 << 10

// boundaries are sizes at which length fields overflow and buffers fill.
var boundaries = []int{127, 128, 255, 256, 257, 511, 512, 1023, 1024,
	4095, 4096, 4097, 32767, 32768, 65535, 65536, 65537}

// ValueSize returns the size in bytes of the string that represents n when sizes vary, or 0 for the bare number. Three
// in four values are bare numbers, and the mean size is about 1 KB.
func ValueSize(n int64) int {
	random := rand.New(rand.NewPCG(uint64(n), stream("size")))
	between := func(low, high float64) int { return int(low * math.Pow(high/low, random.Float64())) }
	switch roll := random.IntN(100); {
	case roll < 75:
		return 0
	case roll < 92:
		return between(16, 1024)
	case roll < 97:
		return between(1024, largeValue)
	case roll < 99:
		return boundaries[random.IntN(len(boundaries))]
	}
	return between(largeValue, MaxValueSize)
}

// EncodeValue returns the string of size bytes that represents n: the number, a dash, and pseudorandom filler. The
// filler depends on both n and size, so DecodeValue detects a truncated or altered string. If size leaves no room for
// the dash, the string is the bare number.
func EncodeValue(n int64, size int) string {
	const alphabet = "0123456789abcdefghijklmnopqrstuv"
	text := strconv.AppendInt(make([]byte, 0, max(size, 20)), n, 10)
	if size > len(text) {
		text = append(text, '-')
	}
	random := rand.NewPCG(uint64(n), uint64(size))
	for len(text) < size {
		for bits, left := random.Uint64(), min(12, size-len(text)); left > 0; bits, left = bits>>5, left-1 {
			text = append(text, alphabet[bits&31])
		}
	}
	return string(text)
}

// DecodeValue returns the number that text represents. It reports false if text is neither a number nor a string that
// EncodeValue returns.
func DecodeValue(text string) (int64, bool) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, true
	}
	number, _, _ := strings.Cut(text, "-")
	n, err := strconv.ParseInt(number, 10, 64)
	return n, err == nil && text == EncodeValue(n, len(text))
}

// Corrupt is recorded in place of a value that no client wrote. Generators write only positive numbers, so the checker
// reports it.
const Corrupt = history.Int(-1)

// TextValues returns a client that passes register values to c as strings of size(n) bytes: a history.Text for a write
// and a history.Change for a cas. It verifies the strings that c reads and turns them back into numbers, so the history
// stays small however large the values are.
func TextValues(c Client, size func(n int64) int) Client { return textValues{c, size} }

type textValues struct {
	client Client
	size   func(int64) int
}

// Do implements Client.
func (c textValues) Do(ctx context.Context, op Op) history.Event {
	encode := func(n int64) history.Value { return history.Text(EncodeValue(n, c.size(n))) }
	sent := op
	switch value := op.Value.(type) {
	case history.Int:
		sent.Value = encode(int64(value))
	case history.Pair:
		sent.Value = history.Change{Old: encode(value[0]), New: encode(value[1])}
	}
	done := c.client.Do(ctx, sent)
	if op.F != history.Read {
		done.Value = op.Value
	} else if text, ok := done.Value.(history.Text); ok {
		if done.Value = decode(text); done.Value == history.Value(Corrupt) {
			done.Error = fmt.Sprintf("read %d bytes that no client wrote: %.80q", len(text), text)
		}
	}
	if text, ok := done.Held.(history.Text); ok {
		done.Held = decode(text)
	}
	return done
}

func decode(text history.Text) history.Int {
	if n, ok := DecodeValue(string(text)); ok {
		return history.Int(n)
	}
	return Corrupt
}

// Failure implements Fallible.
func (c textValues) Failure() error {
	if f, ok := c.client.(Fallible); ok {
		return f.Failure()
	}
	return nil
}

// Close implements io.Closer.
func (c textValues) Close() error {
	if closer, ok := c.client.(io.Closer); ok {
		return closer.Close()
	}
	return nil
}
