package store

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/cockroachdb/pebble/v2"

	"coup/raftnode/raft"
)

// format is the version of the on-disk layout that this program writes. Format 3 added the state, and format 4 the
// cluster ID. Formats back to oldestFormat are read and upgraded.
const (
	format       = 4
	unnumbered   = 3 // used while the cluster has no ID, so that a downgrade stays possible
	oldestFormat = 2
)

// A FormatError means that a data directory has a format that this version cannot read. It does not imply corruption.
type FormatError struct {
	Dir    string
	Format int // the directory's format
}

func (e *FormatError) Error() string {
	if e.Format > format {
		return fmt.Sprintf(
			"store: %s was written by a newer version, in format %d; this version supports formats up to %d: start the newer version again",
			e.Dir, e.Format, format)
	}
	return fmt.Sprintf(
		"store: %s was written by an older version, in format %d; this version reads formats %d to %d: first start a version "+
			"that reads both, or replace this node: start it with an empty directory and --join, remove it from the cluster, and add it again",
		e.Dir, e.Format, oldestFormat, format)
}

// readFormat returns the database's format, or 0 if it has none. It returns a *FormatError for an unsupported format,
// in which case the other keys must not be interpreted.
func (p *pebbleStore) readFormat() (int, error) {
	value, closer, err := p.db.Get([]byte(keyFormat))
	if errors.Is(err, pebble.ErrNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, p.explain(keyFormat, fmt.Errorf("store: reading %s: %w", keyFormat, err))
	}
	text := string(value)
	if err := closer.Close(); err != nil {
		return 0, err
	}
	found, err := strconv.Atoi(text)
	switch {
	case err != nil || found < 1:
		return 0, p.corrupt(keyFormat, "%q is not a format number", text)
	case found < oldestFormat || found > format:
		return 0, &FormatError{p.dir, found}
	}
	return found, nil
}

// upgrade raises an older format number to the one that this version writes. An older program then reports an
// unsupported format instead of mistaking the newer keys for corruption.
func (p *pebbleStore) upgrade(from int) error {
	if from == 0 || from >= unnumbered {
		return nil
	}
	if err := p.commit(func(b *pebble.Batch) error { return setFormat(b, unnumbered) }); err != nil {
		p.failed = fmt.Errorf("store: converting format %d to format %d: %w", from, unnumbered, err)
	}
	return p.failed
}

// formatFrom returns the format for a directory that is bootstrapped with base.
func formatFrom(base raft.Base) int {
	if base.Configuration.Cluster == 0 {
		return unnumbered
	}
	return format
}

func setFormat(b *pebble.Batch, number int) error {
	return b.Set([]byte(keyFormat), strconv.AppendInt(nil, int64(number), 10), nil)
}
