package record

import (
	"testing"

	"github.com/stretchr/testify/require"
)

type leaf struct {
	Kind uint8
	Name string
}

type tree struct {
	Size   uint64
	Sum    uint32
	Done   bool
	Data   []byte
	Names  []string
	Places map[string]string
	First  leaf
	Last   *leaf
	All    []leaf
}

var leaves = Of(func(c *Coder, l *leaf) {
	Int(c, 1, &l.Kind)
	Text(c, 2, &l.Name)
}, func(leaf) error { return nil })

var trees = Of(func(c *Coder, t *tree) {
	Int(c, 1, &t.Size)
	Fixed(c, 2, &t.Sum)
	Flag(c, 3, &t.Done)
	Bytes(c, 4, &t.Data)
	Texts(c, 5, &t.Names)
	Map(c, 6, &t.Places)
	leaves.In(c, 7, &t.First, true)
	leaves.Maybe(c, 8, &t.Last)
	leaves.List(c, 9, &t.All)
}, func(tree) error { return nil })

// Catches an encoding that differs from protobuf. The expected bytes are what protoc's generated code writes.
func TestEncoding(t *testing.T) {
	for _, c := range []struct {
		value tree
		bytes string
	}{
		{tree{}, "\x3a\x00"},
		{tree{Size: 300, Sum: 1, Done: true, Data: []byte{0}, Names: []string{"a", ""}}, "\x08\xac\x02\x15\x01\x00\x00\x00" +
			"\x18\x01\x22\x01\x00\x2a\x01a\x2a\x00\x3a\x00"},
		{tree{Places: map[string]string{"b": "", "a": "x"}, First: leaf{3, "c"}, Last: &leaf{}, All: []leaf{{}, {1, ""}}},
			"\x32\x06\x0a\x01a\x12\x01x\x32\x03\x0a\x01b\x3a\x05\x08\x03\x12\x01c\x42\x00\x4a\x00\x4a\x02\x08\x01"},
	} {
		b, err := trees.Write(nil, c.value)
		require.NoError(t, err)
		require.Equal(t, c.bytes, string(b))
		read, err := trees.Read(b)
		require.NoError(t, err)
		require.Equal(t, c.value, read)
	}
}

// Catches corrupted bytes, or bytes from a later version, that are misinterpreted instead of rejected.
func TestReadRefuses(t *testing.T) {
	for name, b := range map[string]string{
		"a record that is always there is missing": "",
		"an unknown field":                         "\x3a\x00\x50\x01",
		"an unknown field within":                  "\x3a\x02\x18\x01",
		"an unknown field of a list's":             "\x3a\x00\x4a\x02\x18\x01",
		"the wrong type":                           "\x3a\x00\x0a\x01a",
		"a kind beyond a byte":                     "\x3a\x03\x08\x80\x02",
		"a text that is not UTF-8":                 "\x3a\x00\x2a\x01\xff",
		"a name twice":                             "\x3a\x00\x32\x03\x0a\x01b\x32\x03\x0a\x01b",
		"half a field":                             "\x3a\x00\x22\x05a",
		"field 0":                                  "\x3a\x00\x00\x01",
	} {
		_, err := trees.Read([]byte(b))
		require.ErrorIs(t, err, ErrMalformed, name)
	}
}
