package durability

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"path"
	"slices"
	"strings"
)

// Outcomes is a set of things that a power loss may do.
type Outcomes uint

// The members of Outcomes.
const (
	LostName       Outcomes = 1 << iota // an unsynced change of a directory entry is lost
	LostMode                            // an unsynced chmod is lost
	LostTruncation                      // a file is longer than it was before the power loss
	LostAppend                          // a file is shorter than it was
	LostOverwrite                       // a sector holds older data
	KeptName                            // an unsynced change of a directory entry survives
	KeptData                            // unsynced data survives
	PartialJournal                      // some unsynced changes of directory entries survive and others do not
	ReorderedNames                      // a change of a directory entry survives, and an earlier one does not
	TornAppend                          // a file ends in the middle of a write
	TornOverwrite                       // one sector of a file holds unsynced data, and another has lost its own
	ZeroFill                            // a file has grown, and the new part holds zeros in place of its data

	numOutcomes = iota
)

var outcomeNames = [numOutcomes]string{"lost name", "lost mode", "lost truncation", "lost append", "lost overwrite",
	"kept name", "kept data", "partial journal", "reordered names", "torn append", "torn overwrite", "zero fill"}

func (o Outcomes) String() string {
	var names []string
	for i, name := range outcomeNames {
		if o&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

// when returns o if a condition holds, and the empty set otherwise.
func (o Outcomes) when(condition bool) Outcomes {
	if condition {
		return o
	}
	return 0
}

// Outcomes returns all that a power loss may do under the rules.
func (r Rules) Outcomes() Outcomes { return (1<<numOutcomes - 1) &^ ReorderedNames.when(r != POSIX) }

// Current returns the state that programs see before the power loss.
func (m *Model) Current() State {
	state := State{}
	for name, n := range m.tree(func(*record) bool { return true }) {
		state[name] = Entry{n.isDir(), n.image().mode, n.data()}
	}
	return state
}

// Guaranteed returns the state after a power loss that loses everything it may.
func (m *Model) Guaranteed() State {
	state := State{}
	for name, n := range m.tree(func(r *record) bool { return r.committed }) {
		i := n.images[n.lastCommitted()]
		data := make([]byte, i.size)
		for page := range pagesIn(i.size) {
			oldest := n.versions[n.oldest(n.lastCommitted(), page, m.flushed)]
			copy(data[page*pageSize:], slice(oldest.data, page*pageSize, pageSize))
		}
		state[name] = Entry{n.isDir(), i.mode, data}
	}
	return state
}

// slice returns the part of data that lies in a range.
func slice(data []byte, offset, length int) []byte {
	return data[min(offset, len(data)):min(offset+length, len(data))]
}

// tree returns the inodes that are reachable if certain records survive, by path.
func (m *Model) tree(survives func(*record) bool) map[string]*inode {
	var bindings []binding
	for _, r := range m.journal {
		if !survives(r) {
			continue
		}
		for _, b := range r.names {
			bindings = slices.DeleteFunc(bindings, func(o binding) bool { return o.dir == b.dir && o.name == b.name })
			if b.target != nil {
				bindings = append(bindings, b)
			}
		}
	}
	tree := map[string]*inode{}
	var walk func(dir *inode, at string)
	walk = func(dir *inode, at string) {
		for _, b := range bindings {
			if b.dir == dir {
				tree[path.Join(at, b.name)] = b.target
				walk(b.target, path.Join(at, b.name))
			}
		}
	}
	walk(m.root, ".")
	return tree
}

// losses yields every set of records that a power loss may lose, in journal order, starting with the empty set. Under
// POSIX it omits the records of regular files, which are independent of all others.
func (m *Model) losses() iter.Seq[[]*record] {
	pending := slices.DeleteFunc(slices.Clone(m.journal), func(r *record) bool {
		return r.committed || m.rules == POSIX && r.keys[0].isFile() && r.names == nil
	})
	return func(yield func([]*record) bool) {
		var choose func(rest, lost []*record) bool
		choose = func(rest, lost []*record) bool {
			if len(rest) == 0 {
				return yield(lost)
			}
			r := rest[0]
			forced := slices.ContainsFunc(lost, func(o *record) bool { return m.rules != POSIX || o.shares(r.keys) })
			return (forced || choose(rest[1:], lost)) && choose(rest[1:], append(slices.Clip(lost), r))
		}
		choose(pending, nil)
	}
}

// Check returns an error if no power loss can leave the file system in a state. Otherwise it returns what the power
// loss must have done.
func (m *Model) Check(state State) (Outcomes, error) {
	failure := errors.New("no permitted loss of metadata leaves this set of names")
	outcomes, allowed := m.rules.Outcomes(), false
	for lost := range m.losses() {
		tree := m.tree(func(r *record) bool { return !slices.Contains(lost, r) })
		if !maps.EqualFunc(tree, state, func(n *inode, e Entry) bool { return n.isDir() == e.Dir }) {
			continue
		}
		if o, err := m.checkTree(tree, lost, state); err != nil {
			failure = err
		} else {
			outcomes, allowed = outcomes&(o|m.nameOutcomes(lost)), true // only what every explanation has in common
		}
	}
	if !allowed {
		return 0, failure
	}
	return outcomes, nil
}

func (m *Model) nameOutcomes(lost []*record) (o Outcomes) {
	for _, r := range m.journal {
		switch {
		case r.names == nil || r.committed:
		case slices.Contains(lost, r):
			o |= LostName
		default:
			o |= KeptName | ReorderedNames.when(o&LostName != 0)
		}
	}
	return o | PartialJournal.when(o&LostName != 0 && o&KeptName != 0)
}

func (m *Model) checkTree(tree map[string]*inode, lost []*record, state State) (all Outcomes, err error) {
	first, flushed := map[*inode]string{}, m.flushed
	if kept := len(m.journal) - len(lost); m.rules != POSIX && kept > 0 { // a commit flushes the device's cache too
		flushed = max(flushed, m.journal[kept-1].time)
	}
	for _, name := range slices.Sorted(maps.Keys(tree)) {
		n := tree[name]
		if other, linked := first[n]; linked && !bytes.Equal(state[name].Data, state[other].Data) {
			return 0, fmt.Errorf("%s and %s are links to one file, but differ", other, name)
		}
		first[n] = name
		var o Outcomes
		for _, cut := range m.cuts(n, lost) {
			if o, err = n.check(m.rules, cut, flushed, state[name]); err == nil {
				break
			}
		}
		if err != nil {
			return 0, fmt.Errorf("%s: %w", name, err)
		}
		all |= o
	}
	return all, nil
}

// cuts returns the times from which the records of an inode may be lost, given the set that losses yielded.
func (m *Model) cuts(n *inode, lost []*record) []int {
	for _, r := range lost {
		if m.rules != POSIX || r.shares([]*inode{n}) {
			return []int{r.time}
		}
	}
	cuts := []int{math.MaxInt}
	if m.rules == POSIX && n.isFile() {
		for _, i := range slices.Backward(n.images[n.lastCommitted()+1:]) {
			cuts = append(cuts, i.record.time)
		}
	}
	return cuts
}

// check checks one file or directory, assuming that exactly its records before a time have survived, and that
// the device was last flushed at another time.
func (n *inode) check(rules Rules, cut, flushed int, e Entry) (o Outcomes, err error) {
	kept, unit := 1, pageSize // an append can be cut short at multiples of unit
	if rules == POSIX {
		unit = sectorSize
	}
	for kept < len(n.images) && n.images[kept].record.time < cut {
		kept++
	}
	i, size := n.images[kept-1], len(e.Data)
	if e.Mode != 0 && e.Mode != i.mode {
		return 0, fmt.Errorf("has mode %o, want %o", uint32(e.Mode), uint32(i.mode))
	}
	o = LostMode.when(e.Mode != 0 && e.Mode != n.image().mode) |
		LostTruncation.when(size > len(n.data())) | LostAppend.when(size < len(n.data()))

	largest, exact := i.size, size == i.size || slices.Contains(n.punched, size)
	for _, v := range n.versions[i.base:] {
		if v.time < cut {
			largest, exact = max(largest, len(v.data)), exact || size == len(v.data)
		}
	}
	if i.size == i.unsure.to && i.unsure.from <= size && size <= i.size {
		exact = true
	} else if size < i.size || size > largest || !exact && size%unit != 0 {
		return 0, fmt.Errorf("has %d bytes, want the end of a write or a multiple of %d, from %d to %d", size, unit,
			i.size, largest)
	}
	o |= TornAppend.when(!exact)

	for offset := 0; offset < size; offset += sectorSize {
		sector, page := slice(e.Data, offset, sectorSize), offset/pageSize
		oldest := n.oldest(kept-1, page, flushed)
		for _, d := range slices.Backward(n.doubtful) {
			if d.page == page && d.carried == oldest {
				oldest = d.before
			}
		}
		versions := n.versions[oldest:]
		if freed := slices.IndexFunc(n.images[kept:], func(i *image) bool { return i.frees[page] }); freed >= 0 {
			versions = n.versions[oldest:n.images[kept+freed].base]
		}
		matches := func(v version) bool {
			own := slice(v.data, offset, len(sector))
			return bytes.HasPrefix(sector, own) && isZero(sector[len(own):])
		}
		if !slices.ContainsFunc(versions, matches) {
			return 0, fmt.Errorf("the sector at %d holds data that was replaced durably, or never written", offset)
		}
		// XFS extends a file only when the write of its new last page has succeeded.
		reaches := func(v version) bool { return len(v.data) >= size && matches(v) }
		if rules == XFS && size > i.size && offset+len(sector) == size && n.errors == 0 &&
			!slices.ContainsFunc(n.versions[oldest:], reaches) {
			return 0, fmt.Errorf("has grown to %d bytes without the data at its end", size)
		}
		stale, before := !matches(versions[len(versions)-1]), len(versions[0].data)
		o |= KeptData.when(!matches(versions[0])) | LostOverwrite.when(stale && offset < min(i.size, before)) |
			ZeroFill.when(stale && offset+len(sector) > before && sector[len(sector)-1] == 0)
	}
	return o | TornOverwrite.when(o&KeptData != 0 && o&LostOverwrite != 0), nil
}

var zeroSector [sectorSize]byte

func isZero(p []byte) bool { return bytes.Equal(p, zeroSector[:len(p)]) }
