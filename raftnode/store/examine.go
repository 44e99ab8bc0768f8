package store

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"log/slog"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// An Examination describes a store's files as a node that started from them would find them.
type Examination struct {
	// Digest is a hexadecimal hash of all keys and values. Stores with the same digest have the same content. It is
	// empty if Damage or Latent is not nil.
	Digest string
	// Damage is the error that would prevent a node from starting. It is a *CorruptionError if the files are corrupt.
	Damage error
	// Latent is corruption in the state, or in an old part of the log or snapshot, which a node detects only when it
	// reads that part.
	Latent error
}

// Examine verifies an in-memory copy of a store's files, keyed by file name. It does not modify them. An error means
// that the examination itself failed.
func Examine(files map[string][]byte) (x Examination, err error) {
	const dir = "/data"
	disk := vfs.NewMem()
	if err := disk.MkdirAll(dir, 0o755); err != nil {
		return x, err
	}
	for name, content := range files {
		if err := put(disk, disk.PathJoin(dir, name), content); err != nil {
			return x, fmt.Errorf("store: copying %s: %w", name, err)
		}
	}
	p := &pebbleStore{dir: dir, rows: make(map[*rows]struct{})}
	o := p.options(disk, slog.New(slog.DiscardHandler))
	o.ReadOnly = true
	if p.db, err = pebble.Open(dir, o); err != nil {
		x.Damage = p.explain("the database", fmt.Errorf("store: opening %s: %w", dir, err))
		return x, nil
	}
	defer p.db.Close()
	if _, x.Damage = p.read(false); x.Damage != nil {
		return x, nil
	}
	if _, x.Latent = p.read(true); x.Latent != nil {
		return x, nil
	}
	sum := sha256.New()
	iter, err := p.db.NewIter(nil)
	if err == nil {
		for valid := iter.First(); valid; valid = iter.Next() {
			var value []byte
			if value, err = valueAt(iter); err != nil {
				break
			}
			for _, part := range [][]byte{iter.Key(), value} {
				sum.Write(binary.AppendUvarint(nil, uint64(len(part))))
				sum.Write(part)
			}
		}
		err = cmp.Or(err, iter.Close())
	}
	if err != nil {
		x.Latent = p.explain("the state", fmt.Errorf("store: reading the state: %w", err))
		return x, nil
	}
	x.Digest = hex.EncodeToString(sum.Sum(nil))
	return x, nil
}

func put(disk vfs.FS, name string, content []byte) error {
	if err := disk.MkdirAll(disk.PathDir(name), 0o755); err != nil {
		return err
	}
	f, err := disk.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	// A vfs.File may modify the buffer passed to Write.
	if _, err := f.Write(bytes.Clone(content)); err != nil {
		return err
	}
	return f.Close()
}
