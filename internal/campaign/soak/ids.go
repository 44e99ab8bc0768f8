package soak

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"time"

	"coup/checker/record"
	"coup/history"
)

// idMemory remembers the IDs that a soak has generated, so that a later window can notice a repetition. Once it is
// full, it keeps the latest IDs, which a node that loses its state repeats first, and a sample of the earlier ones,
// which shows a sequence that wraps around. The sample depends on the ID alone, so it does not favor any period.
type idMemory struct {
	Key string       `json:"key"` // a store may keep one sequence per key
	IDs []generation `json:"ids"` // oldest first
	// Level is 0 while all IDs are remembered. Otherwise the sample has one in 2^Level.
	Level int `json:"level,omitempty"`

	index map[string]int // position in IDs, by digest
}

// A generation records who received an ID. It holds a digest, because an ID can have any size.
type generation struct {
	Digest  string        `json:"digest"`
	Window  int           `json:"window"`
	Process int           `json:"process"`
	Time    time.Duration `json:"time_ns"` // since the soak began
}

// maxIDs limits the number of remembered IDs, to about 15 MB. Half of them are the latest.
const maxIDs = 100_000

// add remembers the ID that e returned in a window whose clock was zero at the soak time clock. If an earlier window
// returned the same ID, add returns both responses.
func (m *idMemory) add(e history.Event, window int, clock time.Duration) (repeated record.Look, ok bool) {
	if m.Key != e.Key {
		*m = idMemory{Key: e.Key}
	}
	if len(m.IDs) >= maxIDs {
		m.thin()
	}
	if m.index == nil {
		m.index = make(map[string]int, len(m.IDs))
		for i, g := range m.IDs {
			m.index[g.Digest] = i
		}
	}
	sum := sha256.Sum256([]byte(history.ListOf(e.Value).String()))
	digest := hex.EncodeToString(sum[:16])
	at, known := m.index[digest]
	if !known {
		m.index[digest] = len(m.IDs)
		m.IDs = append(m.IDs, generation{digest, window, e.Process, clock + e.Time})
		return repeated, false
	}
	g := m.IDs[at]
	first := history.Event{Time: g.Time, Process: g.Process, Type: history.OK, F: e.F, Key: e.Key, Value: e.Value}
	// A repetition within one window is in that window's history.
	return record.Look{Read: first, Run: g.Window, Again: e, Clock: clock}, g.Window != window
}

// thin reduces the IDs before the latest half to a sample that leaves a quarter of the memory free.
func (m *idMemory) thin() {
	latest := slices.Clone(m.IDs[len(m.IDs)-maxIDs/2:])
	earlier := m.IDs[:len(m.IDs)-maxIDs/2]
	for {
		earlier = slices.DeleteFunc(earlier, func(g generation) bool { return !sampled(g.Digest, m.Level) })
		if len(earlier) <= maxIDs/4 {
			break
		}
		m.Level++
	}
	m.IDs, m.index = append(earlier, latest...), nil
}

// sampled reports whether a digest starts with at least level zero bits.
func sampled(digest string, level int) bool {
	sum, err := hex.DecodeString(digest)
	for bit := range level {
		if err != nil || bit/8 >= len(sum) || sum[bit/8]>>(bit%8)&1 == 1 {
			return false
		}
	}
	return true
}
