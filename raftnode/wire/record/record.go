// Package record encodes and decodes ordinary Go values in the protobuf wire format, without generated code. A record
// declares its fields once, in a function that is used for both directions:
//
//	var point = record.Of(func(c *record.Coder, p *Point) {
//		record.Int(c, 1, &p.X)
//		record.Text(c, 2, &p.Name)
//	}, func(Point) error { return nil })
//
// Fields with zero values are omitted. Decoding is strict: an undeclared field is an error, because it may change the
// meaning of the rest. Decoded values do not alias the input.
package record

import (
	"errors"
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// ErrMalformed is wrapped by every decoding error. It means that a correct program would not write these bytes.
var ErrMalformed = errors.New("wire: malformed")

// A Record describes how values of type T are encoded and decoded.
type Record[T any] struct {
	fields func(*Coder, *T)
	check  func(T) error
}

// Of returns a Record. fields declares the fields, and check validates a value; neither may be nil. check runs as soon
// as each value is decoded, so that a large invalid input is rejected before it takes much memory.
func Of[T any](fields func(*Coder, *T), check func(T) error) Record[T] {
	return Record[T]{fields, check}
}

// Check returns an error if v is not a valid value to write or read.
func (r Record[T]) Check(v T) error { return r.check(v) }

// Write appends the encoding of v to b, if v passes Check.
func (r Record[T]) Write(b []byte, v T) ([]byte, error) {
	if err := r.check(v); err != nil {
		return nil, err
	}
	return r.Append(b, &v), nil
}

// Append appends the encoding of v to b, without validating it.
func (r Record[T]) Append(b []byte, v *T) []byte {
	c := Coder{out: b}
	r.fields(&c, v)
	return c.out
}

// Read decodes a value, which must pass Check.
func (r Record[T]) Read(b []byte) (v T, err error) {
	c := Coder{reading: true}
	if err = r.read(&c, b, &v); err != nil && !errors.Is(err, ErrMalformed) {
		err = fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return v, err
}

// A Coder holds the state for encoding or decoding one record. The field functions write to it or read from it.
type Coder struct {
	out      []byte // the output so far
	explicit bool   // also write zero values

	reading bool
	wanted  uint64 // bit set of the required fields that have not been read yet
	// The field that was just read. Its number is 0 before the first field.
	number protowire.Number
	kind   protowire.Type
	value  uint64 // the value of a numeric field
	data   []byte // the value of a length-delimited field
	taken  bool
	err    error

	tolerant, strange bool // see Rest
}

var errKind = errors.New("a field has the wrong type")

func (r Record[T]) read(c *Coder, b []byte, v *T) error {
	r.fields(c, v) // collects the required fields
	for len(b) > 0 {
		n := c.next(b)
		if n < 0 {
			return protowire.ParseError(n)
		}
		b = b[n:]
		r.fields(c, v)
		c.strange = c.strange || !c.taken
		switch {
		case c.err != nil:
			return c.err
		case !c.taken && !c.tolerant:
			return fmt.Errorf("field %d of a %T is unknown to this version", c.number, *v)
		}
		c.wanted &^= 1 << c.number
	}
	if c.wanted != 0 {
		return fmt.Errorf("field %d of a %T is missing", bits.TrailingZeros64(c.wanted), *v)
	}
	return r.check(*v)
}

// next reads the first field of b. It returns the field's length, or a negative code for protowire.ParseError.
func (c *Coder) next(b []byte) (length int) {
	number, kind, n := protowire.ConsumeTag(b)
	if n < 0 {
		return n
	}
	c.number, c.kind, c.taken = number, kind, false
	m := 0
	switch b = b[n:]; kind {
	case protowire.VarintType:
		c.value, m = protowire.ConsumeVarint(b)
	case protowire.Fixed32Type:
		var v uint32
		v, m = protowire.ConsumeFixed32(b)
		c.value = uint64(v)
	case protowire.BytesType:
		c.data, m = protowire.ConsumeBytes(b)
	default:
		m = protowire.ConsumeFieldValue(number, kind, b)
	}
	if m < 0 {
		return m
	}
	return n + m
}

// at reports whether the field that was just read has the given number, and checks its wire type.
func (c *Coder) at(number protowire.Number, kind protowire.Type) bool {
	if c.number != number {
		return false
	}
	if c.taken = true; c.kind != kind {
		c.err = errKind
		return false
	}
	return true
}

func (c *Coder) tag(number protowire.Number, kind protowire.Type) {
	c.out = protowire.AppendTag(c.out, number, kind)
}

// Int declares a non-negative integer or enumeration field: uint64, uint32 or enum in protobuf.
func Int[T ~uint8 | ~uint32 | ~uint64 | ~int32](c *Coder, number protowire.Number, v *T) {
	if !c.reading && (c.explicit || *v != 0) {
		c.tag(number, protowire.VarintType)
		c.out = protowire.AppendVarint(c.out, uint64(*v))
	} else if c.at(number, protowire.VarintType) {
		if *v = T(c.value); uint64(*v) != c.value {
			c.err = fmt.Errorf("field %d: %d is out of range", number, c.value)
		}
	}
}

// Fixed declares a fixed32 field.
func Fixed(c *Coder, number protowire.Number, v *uint32) {
	if !c.reading && *v != 0 {
		c.tag(number, protowire.Fixed32Type)
		c.out = protowire.AppendFixed32(c.out, *v)
	} else if c.at(number, protowire.Fixed32Type) {
		*v = uint32(c.value)
	}
}

// Flag declares a bool field.
func Flag(c *Coder, number protowire.Number, v *bool) {
	if !c.reading && (c.explicit || *v) {
		c.tag(number, protowire.VarintType)
		c.out = protowire.AppendVarint(c.out, protowire.EncodeBool(*v))
	} else if c.at(number, protowire.VarintType) {
		*v = c.value != 0
	}
}

// Bytes declares a bytes field. An empty value decodes as nil.
func Bytes(c *Coder, number protowire.Number, v *[]byte) {
	if !c.reading && len(*v) > 0 {
		c.tag(number, protowire.BytesType)
		c.out = protowire.AppendBytes(c.out, *v)
	} else if c.at(number, protowire.BytesType) {
		*v = append([]byte(nil), c.data...)
	}
}

// Text declares a string field, which must be valid UTF-8.
func Text[T ~string](c *Coder, number protowire.Number, v *T) {
	if !c.reading && (c.explicit || *v != "") {
		c.tag(number, protowire.BytesType)
		c.out = protowire.AppendString(c.out, string(*v))
	} else if c.at(number, protowire.BytesType) {
		*v = read[T](c)
	}
}

// Texts declares a repeated string field. An empty list decodes as nil.
func Texts[T ~string](c *Coder, number protowire.Number, all *[]T) {
	if !c.reading {
		for _, v := range *all {
			c.tag(number, protowire.BytesType)
			c.out = protowire.AppendString(c.out, string(v))
		}
	} else if c.at(number, protowire.BytesType) {
		*all = append(*all, read[T](c))
	}
}

// pair is an entry of a map.
type pair struct{ key, value string }

var pairs = Of(func(c *Coder, p *pair) {
	Text(c, 1, &p.key)
	Text(c, 2, &p.value)
}, func(pair) error { return nil })

// Map declares a map<string, string> field, encoded in key order. An empty map decodes as nil.
func Map[K ~string](c *Coder, number protowire.Number, m *map[K]string) {
	if !c.reading {
		for _, key := range slices.Sorted(maps.Keys(*m)) {
			pairs.put(c, number, &pair{string(key), (*m)[key]})
		}
	} else if c.at(number, protowire.BytesType) {
		var p pair
		pairs.decodeNested(c, &p)
		if *m == nil {
			*m = make(map[K]string)
		}
		if _, twice := (*m)[K(p.key)]; twice && c.err == nil {
			c.err = fmt.Errorf("%q occurs twice", p.key)
		}
		(*m)[K(p.key)] = p.value
	}
}

func read[T ~string](c *Coder) T {
	if !utf8.Valid(c.data) {
		c.err = errors.New("a string is not UTF-8")
	}
	return T(c.data)
}

// Maybe declares a field for which absent differs from zero: an optional field, or a member of a oneof. field is the
// function for the underlying type, such as Text.
func Maybe[T any](c *Coder, number protowire.Number, v **T, field func(*Coder, protowire.Number, *T)) {
	if !c.reading && *v != nil {
		c.explicit = true
		field(c, number, *v)
		c.explicit = false
	} else if c.reading && c.number == number {
		*v = new(T)
		field(c, number, *v)
	}
}

// Rest makes undeclared fields set *unknown instead of failing, in this record and in nested ones. Call it after
// declaring the other fields.
func Rest(c *Coder, unknown *bool) {
	c.tolerant = true
	c.strange = c.strange || c.number != 0 && !c.taken
	*unknown = *unknown || c.strange
}

// Fail aborts decoding with an error. Use it to reject input that would take too much memory.
func (c *Coder) Fail(why error) { c.err = why }

// In declares a nested record, which is written if there is true. If there is true even for a zero value, the field is
// required when decoding.
func (r Record[T]) In(c *Coder, number protowire.Number, v *T, there bool) {
	switch {
	case !c.reading && there:
		r.put(c, number, v)
	case c.number == 0 && there:
		c.wanted |= 1 << number
	case c.at(number, protowire.BytesType):
		r.decodeNested(c, v)
	}
}

// Maybe declares an optional nested record, which is nil if absent.
func (r Record[T]) Maybe(c *Coder, number protowire.Number, v **T) {
	if !c.reading && *v != nil {
		r.put(c, number, *v)
	} else if c.at(number, protowire.BytesType) {
		*v = new(T)
		r.decodeNested(c, *v)
	}
}

// List declares a repeated nested record.
func (r Record[T]) List(c *Coder, number protowire.Number, all *[]T) {
	if !c.reading {
		for i := range *all {
			r.put(c, number, &(*all)[i])
		}
	} else if c.at(number, protowire.BytesType) {
		*all = append(*all, *new(T))
		r.decodeNested(c, &(*all)[len(*all)-1])
	}
}

func (r Record[T]) put(c *Coder, number protowire.Number, v *T) {
	c.tag(number, protowire.BytesType)
	from := len(c.out)
	r.fields(c, v)
	var length [10]byte
	c.out = slices.Insert(c.out, from, protowire.AppendVarint(length[:0], uint64(len(c.out)-from))...)
}

func (r Record[T]) decodeNested(c *Coder, v *T) {
	outer := *c
	*c = Coder{reading: true, tolerant: outer.tolerant}
	outer.err = r.read(c, outer.data, v)
	outer.strange = outer.strange || c.strange
	*c = outer
}
