package fsm

import (
	"encoding/binary"
	"fmt"
	"math/bits"
)

// HashText formats a state hash as 16 hexadecimal digits.
func HashText(hash uint64) string { return fmt.Sprintf("%016x", hash) }

// mix is one step of the state's hash chain. For a fixed word it is a bijection, so hashes that have diverged stay
// different as long as the same input follows.
func mix(hash, word uint64) uint64 {
	hash = (hash ^ word) * 0x9e3779b97f4a7c15
	return bits.RotateLeft64(hash, 29) * 0xbf58476d1ce4e5b9
}

// mixBytes mixes data and its length into hash.
func mixBytes(hash uint64, data []byte) uint64 {
	hash = mix(hash, uint64(len(data)))
	for ; len(data) >= 8; data = data[8:] {
		hash = mix(hash, binary.LittleEndian.Uint64(data))
	}
	if len(data) > 0 {
		var rest [8]byte
		copy(rest[:], data)
		hash = mix(hash, binary.LittleEndian.Uint64(rest[:]))
	}
	return hash
}
