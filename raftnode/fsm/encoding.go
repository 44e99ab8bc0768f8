package fsm

import (
	"encoding/binary"
	"unsafe"
)

func appendText(data []byte, s string) []byte {
	return append(binary.AppendUvarint(data, uint64(len(s))), s...)
}

// A reader consumes encoded fields from the front of data. After it has failed, its results are meaningless.
type reader struct {
	data  []byte
	short bool   // data ended in the middle of a field
	fault string // an error that more data could not fix; empty if none
}

func (r *reader) failed() bool { return r.short || r.fault != "" }

// refuse records a fault, unless the reader has already failed or run out of data.
func (r *reader) refuse(fault string) {
	if !r.failed() {
		r.fault = fault
	}
}

func (r *reader) number() uint64 {
	v, n := binary.Uvarint(r.data)
	switch {
	case r.failed():
		return 0
	case n == 0:
		r.short = true
		return 0
	case n < 0:
		r.fault = "a number has more than 64 bits"
		return 0
	case n > 1 && r.data[n-1] == 0:
		r.fault = "a number has more bytes than it needs"
		return 0
	}
	r.data = r.data[n:]
	return v
}

// bytes returns the next n bytes without copying them.
func (r *reader) bytes(n uint64) []byte {
	switch {
	case r.failed():
		return nil
	case n > uint64(len(r.data)):
		r.short = true
		return nil
	}
	b := r.data[:n]
	r.data = r.data[n:]
	return b
}

func (r *reader) text() []byte { return r.bytes(r.number()) }

// shared reads a string without copying it. The data must never be modified afterwards.
func (r *reader) shared() string {
	return textOf(r.text())
}

// rest returns the remaining data as a string, without copying it.
func (r *reader) rest() string { return textOf(r.bytes(uint64(len(r.data)))) }

// textOf converts data to a string without copying. data must never be modified afterwards.
func textOf(data []byte) string { return unsafe.String(unsafe.SliceData(data), len(data)) }
