package fsm

import (
	"encoding/binary"
	"fmt"
)

// A Listing is a view of a key range at one index, which can be read in pages while the state keeps changing. It is not
// safe for concurrent use; if the state is in a table, use it only from the table's goroutine. It must be closed.
type Listing struct {
	Span     Span
	Revision uint64                   // the index that it reflects
	cells    orderedMap[string, cell] // used if the state is in memory
	rows     Rows                     // used if the state is in a table; otherwise nil
	stored   *stored                  // receives the table's errors
}

// Listing returns a view of the current keys in span, in constant time. If the state is in a table, everything applied
// must have been committed. An error from the table fails the state permanently.
func (s *KV) Listing(span Span) (*Listing, error) {
	l := &Listing{Span: span, Revision: s.applied}
	if s.stored == nil {
		l.cells = s.cells.Copy()
		return l, nil
	}
	if err := s.Err(); err != nil {
		return nil, err
	}
	if s.stored.applied != s.applied {
		return nil, fmt.Errorf("fsm: cannot list keys at entry %d: the state is committed only up to %d",
			s.applied, s.stored.applied)
	}
	return l, s.readRows(l)
}

func (s *KV) readRows(l *Listing) (err error) {
	var to []byte
	if l.Span.To == "" {
		to = []byte{rowCell + 1}
	} else {
		to = appendCellKey(nil, l.Span.To)
	}
	l.stored = s.stored
	l.rows, err = s.stored.table.Rows(appendCellKey(nil, l.Span.From), to)
	s.stored.fail(err)
	return s.Err()
}

// Close releases the table's iterator. It may be called more than once.
func (l *Listing) Close() error {
	if l.rows == nil {
		return nil
	}
	rows := l.rows
	l.rows = nil
	return rows.Close()
}

// each calls use for each key starting at from, until use returns false. An error from the table fails the state
// permanently.
func (l *Listing) each(from string, use func(key string, c cell) (more bool)) error {
	if l.rows == nil {
		l.cells.Ascend(from, func(key string, c cell) bool { return l.Span.Contains(key) && use(key, c) })
		return nil
	}
	l.rows.Seek(appendCellKey(nil, from))
	for {
		key, row, err := l.rows.Next()
		if key == nil || err != nil {
			l.stored.fail(err)
			return err
		}
		c, err := decodeCell(row, l.Revision)
		if l.stored.fail(err); err != nil || !use(string(key[1:]), c) {
			return err
		}
	}
}

// A Page is one part of a listing.
type Page struct {
	Cells    []Cell
	Revision uint64 // the index that the listing reflects
	More     bool   // there are further keys
	Listing  uint64 // listing ID for requesting further pages; 0 if none
}

// Page returns the keys after the given key, or from the start if after is empty. It returns at most limit keys and the
// given number of bytes, but always has room for one key. An error from the table fails the state permanently.
func (l *Listing) Page(after string, limit, bytes int) (p Page, err error) {
	p.Revision = l.Revision
	if l.Span.Empty() {
		return p, nil
	}
	from := l.Span.From
	if after >= from && after != "" {
		from = after + "\x00"
	}
	size := 0
	err = l.each(from, func(key string, c cell) bool {
		size += len(key) + len(c.value)
		if p.More = len(p.Cells) > 0 && (len(p.Cells) >= limit || size > bytes); !p.More {
			p.Cells = append(p.Cells, Cell{key, c.value, c.revision})
		}
		return !p.More
	})
	return p, err
}

// Encode encodes the page for the Value of a Result.
func (p Page) Encode() string {
	size := 4 * binary.MaxVarintLen64
	for _, c := range p.Cells {
		size += 16 + len(c.Key) + len(c.Value)
	}
	data := append(make([]byte, 0, size), flag(p.More))
	for _, n := range [...]uint64{p.Revision, p.Listing, uint64(len(p.Cells))} {
		data = binary.AppendUvarint(data, n)
	}
	for _, c := range p.Cells {
		data = binary.AppendUvarint(appendText(appendText(data, c.Key), c.Value), c.Revision)
	}
	return textOf(data)
}

// DecodePage is the inverse of Page.Encode. Errors wrap ErrDamaged.
func DecodePage(value string) (p Page, err error) {
	in := textReader(value)
	p.More, p.Revision, p.Listing = in.flag(), in.number(), in.number()
	for n := in.count(); n > 0 && !in.failed(); n-- {
		p.Cells = append(p.Cells, Cell{in.shared(), in.shared(), in.number()})
	}
	return p, in.end()
}
