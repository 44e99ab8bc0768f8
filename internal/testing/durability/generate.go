package durability

import (
	"io/fs"
	"math/rand/v2"
	"path"
	"slices"
)

// weights says how often Generate tries each kind.
var weights = [numKinds]int{Open: 6, OpenTrunc: 3, OpenSync: 1, OpenDirect: 4, Close: 4, Write: 20, Truncate: 5,
	Allocate: 2, PunchHole: 3, Fsync: 4, Fdatasync: 4, FsyncDir: 2, FdatasyncDir: 1, Mkdir: 3, Remove: 3, Rename: 8,
	RenameDir: 4, Link: 3, Chmod: 3, Syncfs: 1, WriteInFsync: 3, FailedFsync: 3, Restart: 1}

// generate returns a random sequence of operations that are valid on an empty file system. It uses every kind except
// those in skip.
func generate(random *rand.Rand, rules Rules, skip []Kind) []Op {
	var kinds []Kind
	for kind := range numKinds {
		// Each sequence omits some kinds, so that it combines the others more often.
		if !slices.Contains(skip, kind) && (kind == Open || kind == Write || random.IntN(4) > 0) {
			kinds = append(kinds, slices.Repeat([]Kind{kind}, weights[kind])...)
		}
	}
	m := newModel(rules)
	var ops []Op
	add := func(count int, kinds ...Kind) {
		for tries, end := 0, len(ops)+count; len(ops) < end && tries < 20*count; tries++ {
			op := m.randomOp(random, pick(random, kinds...))
			op.Fill = byte(len(ops) + 1)
			if !slices.Contains(skip, op.Kind) && m.Apply(op) {
				ops = append(ops, op)
			}
		}
	}
	try := func(sequence ...Op) {
		for _, op := range sequence {
			if op.Fill = byte(len(ops) + 1); !slices.Contains(skip, op.Kind) && m.Apply(op) {
				ops = append(ops, op)
			}
		}
	}
	if random.IntN(2) == 0 { // start with a synced file, which has blocks to overwrite
		add(1, Open, Open, OpenDirect)
		add(1, Write)
		add(1, Fsync)
		add(random.IntN(2), Open)
	}
	add(2+random.IntN(pick(random, 6, 35)), kinds...)
	if random.IntN(6) == 0 { // replace a file without syncing it, commit the journal, and perhaps go on
		target := pick(random, "a", "b")
		try(Op{Kind: Close}, Op{Kind: Open, Path: target}, Op{Kind: Close}, Op{Kind: Open, Path: "new"},
			Op{Kind: Write, Length: int64(1 + random.IntN(3*pageSize))}, Op{Kind: Rename, Path: "new", To: target},
			Op{Kind: FsyncDir, Path: "."})
		add(pick(random, 0, 0, 4), kinds...)
	}
	if random.IntN(3) == 0 { // a later sync often hides what an earlier one did
		add(1, Write)
		add(1, Fsync, Fdatasync)
	}
	if random.IntN(8) == 0 { // end with unsynced changes in different directories
		try(Op{Kind: Mkdir, Path: "d"}, Op{Kind: FsyncDir, Path: "."}, Op{Kind: Mkdir, Path: "d/last"},
			Op{Kind: Mkdir, Path: "last"})
	}
	return ops
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func (m *Model) randomOp(random *rand.Rand, kind Kind) Op {
	dir := func() string { return pick(random, ".", ".", ".", "d", "d", "e", "d/e", "e/d") }
	file := func() string { return path.Join(dir(), pick(random, "a", "a", "b", "c")) }
	op := Op{Kind: kind, Handle: random.IntN(Handles)}
	size := 0
	if f := m.handles[op.Handle].file; f != nil {
		size = len(f.data())
	}
	position := func() int64 {
		return int64(pick(random, 0, size, size, random.IntN(size+1), pageSize*random.IntN(4), random.IntN(3*pageSize)))
	}
	switch kind {
	case Open, OpenTrunc, OpenSync, OpenDirect:
		op.Path = file()
		if other := m.handles[random.IntN(Handles)]; other.file != nil && random.IntN(2) == 0 {
			op.Path = other.path // a second handle for a file, unless it has been renamed
		}
	case Write, WriteInFsync, Allocate, PunchHole:
		op.Offset = position()
		op.Length = int64(pick(random, 1+random.IntN(400), 1+random.IntN(2*pageSize), pageSize, 2*pageSize))
		if kind == Write && m.handles[op.Handle].direct {
			op.Offset, op.Length = op.Offset/pageSize*pageSize, int64(pagesIn(int(op.Length)))*pageSize
		}
	case Truncate:
		op.Length = pick(random, 0, position(), position(), int64(random.IntN(size+1)))
	case FsyncDir, FdatasyncDir, Mkdir:
		op.Path = dir()
	case Remove:
		op.Path = pick(random, file(), file(), dir())
	case Chmod:
		op.Path, op.Mode = pick(random, file(), file(), dir()), pick[fs.FileMode](random, 0o700, 0o750, 0o777)
	case Rename, Link:
		op.Path, op.To = file(), file()
	case RenameDir:
		op.Path, op.To = dir(), dir()
	}
	return op
}

// Shrink removes as many elements from a failing sequence as it can while fails still returns true.
func Shrink[T any](sequence []T, fails func([]T) bool) []T {
	for step := max(1, len(sequence)/2); ; step = max(1, step/2) {
		before := len(sequence)
		for at := len(sequence) - step; at >= 0; at -= step {
			if shorter := slices.Concat(sequence[:at], sequence[at+step:]); fails(shorter) {
				sequence = shorter
			}
		}
		if step == 1 && len(sequence) == before {
			return sequence
		}
	}
}
