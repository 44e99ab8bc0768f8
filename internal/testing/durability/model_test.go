package durability

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func file(parts ...[]byte) Entry { return Entry{Data: slices.Concat(parts...)} }

func run(n int, fill byte) []byte { return bytes.Repeat([]byte{fill}, n) }

func TestCheck(t *testing.T) {
	open := Op{Kind: Open, Path: "a"}
	write := func(offset, length int64, fill byte) Op {
		return Op{Kind: Write, Offset: offset, Length: length, Fill: fill}
	}
	fsync, syncRoot := Op{Kind: Fsync}, Op{Kind: FdatasyncDir, Path: "."}
	direct := Op{Kind: OpenDirect, Path: "a"}
	overwriteAndSyncAnother := []Op{direct, {Kind: Open, Path: "b", Handle: 1}, write(0, pageSize, 1), fsync,
		write(0, pageSize, 2), {Kind: Fdatasync, Handle: 1}}
	replace := []Op{{Kind: Open, Path: "b", Handle: 1}, open, write(0, 10, 1), {Kind: Rename, Path: "a", To: "b"},
		syncRoot}
	appendAndCommit := []Op{open, write(0, 10, 1), fsync, write(10, 10, 2), syncRoot}
	for name, c := range map[string]struct {
		rules              Rules
		ops                []Op
		allowed, forbidden []State
	}{
		"synced data replaces truncated data": {Ext4,
			[]Op{open, write(0, 600, 1), fsync, {Kind: Truncate}, write(0, 100, 2), fsync},
			[]State{{"a": file(run(100, 2))}},
			[]State{{}, {"a": file()}, {"a": file(run(100, 0))}, {"a": file(run(600, 1))}}},
		"ext4 tears an append only at a page boundary": {Ext4,
			[]Op{open, write(0, 500, 1), fsync, write(500, 30, 2), write(530, pageSize, 3)},
			[]State{{"a": file(run(500, 1), run(30, 2))}, {"a": file(run(500, 1), run(30, 2), run(pageSize-530, 3))}},
			[]State{{"a": file(run(500, 1), run(12, 2))}}},
		"POSIX tears an append at a sector boundary": {POSIX,
			[]Op{open, write(0, 500, 1), fsync, write(500, 30, 2)},
			[]State{{"a": file(run(500, 1))}, {"a": file(run(500, 1), run(12, 2))},
				{"a": file(run(500, 1), run(30, 0))}},
			[]State{{"a": file(run(500, 1), run(5, 2))}, {"a": file(run(499, 1))},
				{"a": file(run(500, 1), run(31, 0))}}},
		"a sector is atomic": {Ext4,
			[]Op{open, write(0, 1024, 1), fsync, write(0, 1024, 2)},
			[]State{{"a": file(run(512, 1), run(512, 2))}},
			[]State{{"a": file(run(100, 2), run(924, 1))}}},
		"the journal is ordered": {Ext4,
			[]Op{{Kind: Mkdir, Path: "d"}, open},
			[]State{{}, {"d": {Dir: true}}},
			[]State{{"a": file()}}},
		"ext4 commits the size of a replacement without its data": {Ext4, replace,
			[]State{{"b": file(run(10, 1))}, {"b": file(run(10, 0))}},
			[]State{{"b": file()}, {}}},
		"XFS commits neither": {XFS, replace,
			[]State{{"b": file(run(10, 1))}, {"b": file()}},
			[]State{{"b": file(run(10, 0))}, {}}},
		"ext4 may commit a hole without the zeros in a part of a page": {Ext4,
			[]Op{open, write(0, 2*pageSize, 1), fsync, {Kind: PunchHole, Length: pageSize + sectorSize}, syncRoot},
			[]State{{"a": file(run(pageSize, 0), run(pageSize, 1))},
				{"a": file(run(pageSize+sectorSize, 0), run(pageSize-sectorSize, 1))}},
			[]State{{"a": file(run(2*pageSize, 1))}}},
		"an fsync after the rename saves the data": {Ext4, append(slices.Clip(replace), fsync),
			[]State{{"b": file(run(10, 1))}},
			[]State{{"b": file(run(10, 0))}}},
		"ext4 commits the size of an append within a block": {Ext4, appendAndCommit,
			[]State{{"a": file(run(10, 1), run(10, 0))}, {"a": file(run(10, 1), run(10, 2))}},
			[]State{{"a": file(run(10, 1))}}},
		"ext4 may commit the size up to the end of that block": {Ext4,
			[]Op{open, write(0, 10, 1), fsync, write(10, pageSize, 2), syncRoot},
			[]State{{"a": file(run(10, 1), run(pageSize-10, 0))}, {"a": file(run(10, 1))}},
			[]State{{"a": file(run(9, 1))}}},
		"XFS commits no size ahead of the data": {XFS, appendAndCommit,
			[]State{{"a": file(run(10, 1))}, {"a": file(run(10, 1), run(10, 2))}},
			[]State{{"a": file(run(10, 1), run(10, 0))}}},
		"XFS commits up to the last change of a directory": {XFS,
			[]Op{{Kind: Mkdir, Path: "d"}, open, {Kind: FsyncDir, Path: "d"}},
			[]State{{"d": {Dir: true}}},
			[]State{{}}},
		"a sync of another file flushes a direct overwrite": {Ext4, overwriteAndSyncAnother,
			[]State{{"a": file(run(pageSize, 2)), "b": file()}},
			[]State{{"a": file(run(pageSize, 1)), "b": file()}}},
		"POSIX does not promise that": {POSIX, overwriteAndSyncAnother,
			[]State{{"a": file(run(pageSize, 1))}}, nil},
		"a commit flushes a direct overwrite": {Ext4,
			[]Op{direct, write(0, pageSize, 1), fsync, write(0, pageSize, 2), {Kind: Mkdir, Path: "d"}},
			[]State{{"a": file(run(512, 1), run(pageSize-512, 2))}, {"a": file(run(pageSize, 2)), "d": {Dir: true}}},
			[]State{{"a": file(run(pageSize, 1)), "d": {Dir: true}}}},
		"a direct append needs only the journal": {Ext4,
			[]Op{direct, write(0, pageSize, 1), syncRoot},
			[]State{{"a": file(run(pageSize, 1))}},
			[]State{{"a": file()}, {"a": file(run(pageSize, 0))}}},
		"an fsync does not cover a write that overlaps it": {Ext4,
			[]Op{open, write(0, 10, 1), {Kind: WriteInFsync, Offset: 10, Length: 10, Fill: 2}},
			[]State{{"a": file(run(10, 1))}, {"a": file(run(10, 1), run(10, 2))}},
			[]State{{"a": file()}}},
		"a restart makes nothing durable": {Ext4,
			[]Op{open, fsync, write(0, 10, 1), {Kind: Restart}},
			[]State{{"a": file()}, {"a": file(run(10, 1))}}, nil},
		"a retry does not write the pages of a failed fsync": {Ext4,
			[]Op{open, write(0, 10, 1), fsync, write(0, 10, 2), {Kind: FailedFsync}, fsync},
			[]State{{"a": file(run(10, 1))}}, nil},
		"POSIX does not sync the name with the file": {POSIX,
			[]Op{open, write(0, 10, 1), fsync},
			[]State{{}, {"a": file(run(10, 1))}},
			[]State{{"a": file()}}},
		"POSIX syncs one directory": {POSIX,
			[]Op{{Kind: Mkdir, Path: "d"}, {Kind: Open, Path: "d/a"}, syncRoot},
			[]State{{"d": {Dir: true}}},
			[]State{{}}},
	} {
		t.Run(name, func(t *testing.T) {
			m := newModel(c.rules)
			for _, op := range c.ops {
				require.True(t, m.Apply(op), "%v", op)
			}
			for _, state := range c.allowed {
				_, err := m.Check(state)
				require.NoError(t, err, "%v", state)
			}
			for _, state := range c.forbidden {
				_, err := m.Check(state)
				require.Error(t, err, "%v", state)
			}
		})
	}
}

// faulty is a file system that behaves like the model, except that it ignores one kind of operation.
type faulty struct {
	*Model
	ignores Kind
}

func (f faulty) Apply(op Op) error {
	fails := f.ReturnsEIO(op)
	if op.Kind != f.ignores {
		f.Model.Apply(op)
	}
	if fails {
		return syscall.EIO
	}
	return nil
}

func (f faulty) PowerLoss(chance *rand.Rand) (State, error) {
	if chance != nil {
		return f.Current(), nil
	}
	return f.Guaranteed(), nil
}

func TestRunFindsAndShrinksIgnoredSyncs(t *testing.T) {
	for _, rules := range []Rules{Ext4, POSIX, XFS} {
		config := func(ignores Kind) Config {
			return Config{Rules: rules, Sequences: 300, Exact: true,
				New: func() (FileSystem, error) { return faulty{newModel(rules), ignores}, nil }}
		}
		correct := config(numKinds)
		_, err := Run(correct)
		require.NoError(t, err)
		correct.Want = TornAppend
		_, err = Run(correct)
		require.ErrorContains(t, err, "caused: torn append")

		for _, kind := range []Kind{Fsync, Fdatasync, FsyncDir, FdatasyncDir, Syncfs} {
			_, err := Run(config(kind))
			require.ErrorContains(t, err, "\t"+kind.String())
			require.Less(t, bytes.Count([]byte(err.Error()), []byte("\n")), 16, "not shrunk: %v", err)
		}
	}
}
