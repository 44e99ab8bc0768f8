package etcd

import (
	"bytes"

	"google.golang.org/protobuf/encoding/protowire"
)

// rawCodec passes encoded messages through gRPC, so that coup does not depend on etcd's generated code.
type rawCodec struct{}

func (rawCodec) Name() string                  { return "proto" }
func (rawCodec) Marshal(v any) ([]byte, error) { return v.([]byte), nil }

func (rawCodec) Unmarshal(data []byte, v any) error {
	*v.(*[]byte) = bytes.Clone(data)
	return nil
}

func appendInt(message []byte, field protowire.Number, value int64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(message, field, protowire.VarintType), uint64(value))
}

func appendBytes(message []byte, field protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(message, field, protowire.BytesType), value)
}

// fields holds the integers and the byte strings of a message, by field number.
type fields struct {
	ints  map[protowire.Number]int64
	bytes map[protowire.Number][][]byte
}

// decodeFields decodes a message up to its first malformed field.
func decodeFields(message []byte) fields {
	f := fields{map[protowire.Number]int64{}, map[protowire.Number][][]byte{}}
	for len(message) > 0 {
		field, kind, size := protowire.ConsumeField(message)
		if size < 0 {
			break
		}
		switch _, _, tag := protowire.ConsumeTag(message); kind {
		case protowire.VarintType:
			value, _ := protowire.ConsumeVarint(message[tag:])
			f.ints[field] = int64(value)
		case protowire.BytesType:
			value, _ := protowire.ConsumeBytes(message[tag:])
			f.bytes[field] = append(f.bytes[field], value)
		}
		message = message[size:]
	}
	return f
}

// first returns a byte string or an embedded message, or nil if the field is absent.
func (f fields) first(field protowire.Number) []byte {
	if all := f.bytes[field]; len(all) > 0 {
		return all[0]
	}
	return nil
}
