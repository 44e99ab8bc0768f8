package fsm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// content returns a whole snapshot of a state, read in pieces of the given size.
func content(t require.TestingT, s *KV, size int) []byte { return rest(t, snapshot(t, s), size) }

func snapshot(t require.TestingT, s *KV) *Snapshot {
	shot, err := s.Snapshot()
	require.NoError(t, err)
	return shot
}

// rest reads the remainder of a snapshot.
func rest(t require.TestingT, s *Snapshot, size int) []byte {
	var whole []byte
	for {
		data, done, err := s.Next(size)
		require.NoError(t, err)
		whole = append(whole, data...)
		if done {
			require.NoError(t, s.Close())
			return whole
		}
	}
}

// restore rebuilds a state under the small bounds.
func restore(pieces ...[]byte) (*KV, error) {
	r := NewRestore(nil)
	r.state.sessions.most = small
	for _, p := range pieces {
		if r.Write(p) != nil {
			break
		}
	}
	return r.Finish()
}

// restored returns a copy of a state, made by taking and restoring a snapshot.
func restored(t require.TestingT, s *KV) *KV {
	got, err := restore(content(t, s, 7))
	require.NoError(t, err)
	return got
}

// sample returns a small state that uses every feature.
func sample(t require.TestingT) *machine {
	m := newMachine(t)
	m.state.sessions.most = small
	m.apply(Command{Op: Clock, Now: 1000})
	m.apply(Command{Op: OpenSession, TTL: 300})
	m.apply(Command{Op: OpenSession, TTL: 1 << 40})
	m.apply(Command{Op: Write, Key: "", Value: "empty key"})
	m.apply(Command{Op: Write, Key: "gone", Value: "v"})
	require.NoError(t, m.state.Skip(6))
	m.apply(Command{Op: Delete, Key: "gone", Session: 2, Sequence: 1})
	m.apply(Command{Op: CAS, Key: "gone", Expect: "v", Value: "w", Session: 2, Sequence: 2})
	m.apply(Command{Op: Write, Key: "k", Value: "v", Session: 2, Sequence: 4, Acked: 1})
	m.apply(Command{Op: CAS, Key: "k", Expect: "x", Value: "w", Session: 3, Sequence: 9, Acked: 7})
	m.apply(Command{Op: Clock, Now: 1100})
	m.apply(Command{Op: Enlist, Key: "list", Value: "a", Session: 2, Sequence: 20, Acked: 19})
	m.apply(Command{Op: Enlist, Key: "list", Value: "b", Session: 3, Sequence: 20, Acked: 19})
	m.apply(Command{Op: Enlist, Key: "", Value: "c", Session: 3, Sequence: 21, Acked: 20})
	transact(m, Transaction{Then: []Action{{Do: Put, Key: "lock", Value: "mine", Session: 3},
		{Do: Put, Key: "lock/2", Session: 3}}})
	return m
}

func requireSame(t require.TestingT, want, got *KV) {
	require.Equal(t, want.Hash(), got.Hash())
	require.Equal(t, want.Applied(), got.Applied())
	require.Equal(t, want.Time(), got.Time())
	require.Equal(t, want.cells.Len(), got.cells.Len())
	require.Equal(t, want.Sessions(), got.Sessions())
	require.Equal(t, content(t, want, 64), content(t, got, 64))
}

// A restored state responds as the original would, including for retries and deadlines.
func TestSnapshotKeepsSessions(t *testing.T) {
	m := sample(t)
	got := &machine{t, restored(t, m.state)}
	requireSame(t, m.state, got.state)
	for _, c := range []Command{
		{Op: CAS, Key: "gone", Expect: "v", Value: "w", Session: 2, Sequence: 2},
		{Op: Write, Key: "k", Value: "v", Session: 2, Sequence: 1},
		{Op: Write, Key: "k", Value: "u", Session: 2, Sequence: 3},
		{Op: Enlist, Key: "list", Value: "b", Session: 3, Sequence: 22},
		{Op: CAS, Key: "k", Expect: "x", Value: "w", Session: 3, Sequence: 9},
		{Op: Clock, Now: 1401},
		{Op: Write, Key: "k", Value: "u", Session: 2, Sequence: 5},
		{Op: Write, Key: "k", Value: "u", Session: 3, Sequence: 10},
	} {
		require.Equal(t, m.apply(c), got.apply(c), "%+v", c)
	}
	requireSame(t, m.state, got.state)
}

// Piece boundaries do not matter: the snapshot is split in two at every byte, and also into single bytes.
func TestRestoreOfAnyPieces(t *testing.T) {
	m := sample(t)
	whole := content(t, m.state, 1<<20)
	for size := 1; size <= len(whole); size++ {
		require.Equal(t, whole, content(t, m.state, size), "pieces of %d bytes", size)
		got, err := restore(whole[:size], whole[size:])
		require.NoError(t, err, "cut at %d", size)
		requireSame(t, m.state, got)
	}
	var singles [][]byte
	for i := range whole {
		singles = append(singles, nil, whole[i:i+1])
	}
	got, err := restore(singles...)
	require.NoError(t, err)
	requireSame(t, m.state, got)
}

// Pieces have the requested size, however large the values in the state are.
func TestPiecesHaveTheirSize(t *testing.T) {
	m := newMachine(t)
	m.apply(Command{Op: Write, Key: "large", Value: string(make([]byte, 1<<20))})
	for i := range 100 {
		m.apply(Command{Op: Write, Key: fmt.Sprint(i), Value: "v"})
	}
	s := snapshot(t, m.state)
	for done := false; !done; {
		var data []byte
		var err error
		data, done, err = s.Next(1000)
		require.NoError(t, err)
		require.True(t, len(data) == 1000 || done && len(data) > 0, "%d bytes", len(data))
	}
}

// A snapshot must not contain entries applied after it was taken, whatever they touch and however much of the snapshot
// has been read by then.
func TestSnapshotDoesNotSeeWhatFollows(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newMachine(t)
		m.state.sessions.most = small
		for i := range rapid.IntRange(0, 500).Draw(t, "keys") {
			m.apply(Command{Op: Write, Key: fmt.Sprint(i * 7919 % 1000), Value: "v"})
		}
		for _, c := range logs().Draw(t, "before") {
			m.apply(c)
		}
		want := content(t, m.state, 64)
		s := snapshot(t, m.state)
		applied := m.state.Applied()
		var got []byte
		done := false
		for _, c := range logs().Draw(t, "after") {
			m.apply(c)
			m.apply(Command{Op: Delete, Key: fmt.Sprint(m.state.Applied() % 1000)})
			if !done && rapid.Bool().Draw(t, "piece") {
				var data []byte
				var err error
				data, done, err = s.Next(100)
				require.NoError(t, err)
				got = append(got, data...)
			}
		}
		if !done {
			got = append(got, rest(t, s, 100)...)
		}
		require.Equal(t, applied, s.Applied())
		require.Equal(t, want, got)
	})
}

// Another goroutine may write out a snapshot. The race detector reports any mutable data that the two share.
func TestSnapshotIsReadWhileTheStateGoesOn(t *testing.T) {
	m := newMachine(t)
	m.apply(Command{Op: OpenSession})
	write := func(round uint64) {
		for i := range uint64(2000) {
			m.apply(Command{Op: Write, Key: fmt.Sprint(i), Value: fmt.Sprint(round), Session: 1, Sequence: round*2000 + i + 1})
		}
	}
	write(0)
	want := content(t, m.state, 64)
	s := snapshot(t, m.state)
	got := make(chan []byte)
	go func() { got <- rest(t, s, 64) }()
	write(1)
	require.True(t, bytes.Equal(want, <-got))
}

// Any single corrupted byte is detected, and so is a missing or an extra byte.
func TestDamagedSnapshotIsRefused(t *testing.T) {
	whole := content(t, sample(t).state, 1<<20)
	for i := range whole {
		for _, flip := range []byte{1, 0x80, 0xff} {
			bad := bytes.Clone(whole)
			bad[i] ^= flip
			_, err := restore(bad)
			require.ErrorIs(t, err, errDamagedSnapshot, "byte %d ^ %x", i, flip)
		}
		_, err := restore(whole[:i])
		require.ErrorIs(t, err, errDamagedSnapshot, "cut to %d bytes", i)
	}
	for _, more := range [][][]byte{{whole, {0}}, {append(bytes.Clone(whole), 0)}, {whole, whole}} {
		_, err := restore(more...)
		require.ErrorIs(t, err, errDamagedSnapshot)
	}
}

// A Restore that failed stays failed.
func TestRestoreAfterAnError(t *testing.T) {
	r := NewRestore(nil)
	err := r.Write([]byte("no snapshot, but long enough"))
	require.ErrorIs(t, err, errDamagedSnapshot)
	require.Equal(t, err, r.Write(content(t, NewKV(), 64)))
	_, err = r.Finish()
	require.ErrorIs(t, err, errDamagedSnapshot)
}

// forged returns a snapshot with a valid checksum and the given header fields and body.
func forged(applied, time, cells, sessions uint64, body ...any) []byte {
	return forgedAs(version, applied, time, cells, sessions, body...)
}

func forgedAs(version byte, applied, time, cells, sessions uint64, body ...any) []byte {
	data := append([]byte(magic), version, 0, 0, 0, 0, 0, 0, 0, 0)
	for _, n := range []uint64{applied, time, cells, sessions} {
		data = binary.AppendUvarint(data, n)
	}
	for _, part := range body {
		switch part := part.(type) {
		case int:
			data = binary.AppendUvarint(data, uint64(part))
		case string:
			data = appendText(data, part)
		}
	}
	return binary.LittleEndian.AppendUint32(data, crc32.Checksum(data, castagnoli))
}

// An impossible state is rejected even if the checksum is valid, because another version of the program, or a buggy
// one, may have written it.
func TestImpossibleSnapshotIsRefused(t *testing.T) {
	for _, c := range []struct {
		name string
		data []byte
		ok   bool
	}{
		{"nothing", forged(0, 0, 0, 0), true},
		{"two keys", forged(9, 0, 2, 0, "a", "v", 9, "b", "", 1), true},
		{"keys out of order", forged(9, 0, 2, 0, "b", "", 1, "a", "", 2), false},
		{"a key twice", forged(9, 0, 2, 0, "a", "", 1, "a", "", 2), false},
		{"a revision of 0", forged(9, 0, 1, 0, "a", "", 0), false},
		{"a revision of the future", forged(9, 0, 1, 0, "a", "", 10), false},
		{"a session", forged(9, 50, 0, 1, 3, 10, 40, 5, 0, 0), true},
		{"a session of the future", forged(9, 50, 0, 1, 3, 10, 51, 5, 0, 0), false},
		{"a session that has expired", forged(9, 51, 0, 1, 3, 10, 40, 5, 0, 0), false},
		{"a session used before it was opened", forged(9, 50, 0, 1, 3, 10, 40, 2, 0, 0), false},
		{"a session used at no entry", forged(9, 50, 0, 1, 3, 10, 40, 10, 0, 0), false},
		{"session 0", forged(9, 50, 0, 1, 0, 10, 40, 5, 0, 0), false},
		{"sessions out of order", forged(9, 50, 0, 2, 3, 10, 40, 5, 0, 0, 2, 10, 40, 6, 0, 0), false},
		{"too many sessions", forged(9, 0, 0, 5), false},
		{"answers", forged(9, 50, 0, 1, 3, 10, 40, 5, 1, 2, 2, int(OK), 4, "v", 7, int(NotFound), 0, ""), true},
		{"answers out of order", forged(9, 50, 0, 1, 3, 10, 40, 5, 1, 2, 2, 0, 4, "v", 2, 0, 4, "v"), false},
		{"an answer that is forgotten", forged(9, 50, 0, 1, 3, 10, 40, 5, 2, 1, 2, 0, 4, "v"), false},
		{"an answer of an unknown code", forged(9, 50, 0, 1, 3, 10, 40, 5, 1, 1, 2, int(SessionExpired), 4, "v"), false},
		{"an answer of the future", forged(9, 50, 0, 1, 3, 10, 40, 5, 1, 1, 2, 0, 10, "v"), false},
		{"too many answers", forged(9, 50, 0, 1, 3, 10, 40, 5, 0, 4, 1, 0, 4, "", 2, 0, 4, "", 3, 0, 4, "", 4, 0, 4, ""),
			false},
		{"too large answers", forged(9, 50, 0, 1, 3, 10, 40, 5, 0, 2, 1, 0, 4, "123456", 2, 0, 4, "1234567"), false},
		{"a list that was", forgedAs(listing, 9, 50, 0, 1, 7, 3, 10, 40, 5, 0, 0, 0), true},
		{"a list that never was", forgedAs(listing, 9, 50, 0, 0, 0), false},
		{"a list changed in the future", forgedAs(listing, 9, 50, 0, 0, 10), false},
		{"items", forgedAs(listing, 9, 50, 0, 1, 7, 3, 10, 40, 8, 0, 0, 2, "a", "v", 7, "b", "", 4), true},
		{"items out of order", forgedAs(listing, 9, 50, 0, 1, 7, 3, 10, 40, 8, 0, 0, 2, "b", "v", 7, "a", "", 4), false},
		{"an item of before its session", forgedAs(listing, 9, 50, 0, 1, 7, 3, 10, 40, 8, 0, 0, 1, "a", "", 3), false},
		{"an item of after the last change", forgedAs(listing, 9, 50, 0, 1, 7, 3, 10, 40, 8, 0, 0, 1, "a", "", 8), false},
		{"too many items", forgedAs(listing, 9, 50, 0, 1, 7, 3, 10, 40, 8, 0, 0, 3, "a", "", 4, "b", "", 5, "c", "", 6),
			false},
		{"too large items", forgedAs(listing, 9, 50, 0, 1, 7, 3, 10, 40, 8, 0, 0, 1, "a", "123456", 4), false},
		{"an entry twice in a list", forgedAs(listing, 9, 50, 0, 2, 7, 1, 10, 40, 8, 0, 0, 1, "a", "", 4, 3, 10, 40, 8, 0, 0,
			1, "a", "", 4), false},
		{"one large answer", forged(9, 50, 0, 1, 3, 10, 40, 5, 0, 1, 1, 0, 4, "1234567890123"), true},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, err := restore(c.data)
			if !c.ok {
				require.ErrorIs(t, err, errDamagedSnapshot)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.data, content(t, s, 64))
		})
	}
}

// A length or count must not be trusted for allocation before the data that it describes has arrived.
func TestRestoreBelievesNoLength(t *testing.T) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for _, data := range [][]byte{
		forged(1<<60, 0, 1<<60, 0, 1<<60),
		forged(1<<60, 0, 1<<60, 4, "k", 1<<50),
		forged(9, 50, 0, 1, 3, 10, 40, 5, 1, 3, 2, 0, 4, 1<<50),
	} {
		_, err := restore(data)
		require.ErrorIs(t, err, errDamagedSnapshot)
	}
	runtime.ReadMemStats(&after)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(1<<20))
}

// Catches a restore that keeps buffering a session whose declared size is impossibly large.
func TestRestoreWaitsForNoImpossibleSession(t *testing.T) {
	for name, data := range map[string][]byte{
		"answers": forged(9, 50, 0, 1, 3, 10, 40, 5, 0, 1<<40),
		"items":   forgedAs(listing, 9, 50, 0, 1, 7, 3, 10, 40, 8, 0, 0, 1<<40),
	} {
		r := NewRestore(nil)
		require.ErrorContains(t, r.Write(data[:len(data)-4]), "too many "+name)
	}
}

func FuzzRestore(f *testing.F) {
	for _, s := range []*KV{sample(f).state, NewKV()} {
		whole := content(f, s, 1<<20)
		f.Add(whole[:len(whole)-4])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		// A fuzzer cannot guess a checksum.
		data = binary.LittleEndian.AppendUint32(data, crc32.Checksum(data, castagnoli))
		if s, err := restore(data); err == nil {
			require.Equal(t, data, content(t, s, 1<<20), "one state has one snapshot")
		}
	})
}

func BenchmarkSnapshot(b *testing.B) {
	for _, keys := range []int{10, 100_000} {
		m := newMachine(b)
		for i := range keys {
			m.apply(Command{Op: Write, Key: fmt.Sprintf("key-%d", i), Value: "value"})
		}
		b.Run(fmt.Sprintf("take/keys=%d", keys), func(b *testing.B) {
			for b.Loop() {
				snapshot(b, m.state)
			}
		})
		b.Run(fmt.Sprintf("whole/keys=%d", keys), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				s := snapshot(b, m.state)
				for done := false; !done; {
					_, done, _ = s.Next(1 << 16)
				}
			}
		})
		whole := content(b, m.state, 1<<20)
		b.Run(fmt.Sprintf("restore/keys=%d", keys), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				r := NewRestore(nil)
				for rest := whole; len(rest) > 0; {
					n := min(1<<16, len(rest))
					if err := r.Write(rest[:n]); err != nil {
						b.Fatal(err)
					}
					rest = rest[n:]
				}
				if _, err := r.Finish(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
