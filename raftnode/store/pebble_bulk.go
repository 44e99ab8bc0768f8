package store

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// bulkSizes holds the size thresholds, in bytes, for bulk writes and log checkpoints.
type bulkSizes struct {
	direct int // how much of a bulk goes through the write-ahead log; a small one needs no file
	run    int // size of one bulk file
	mark   int // entry data between two checkpoints; see marks
}

var defaultBulk = bulkSizes{direct: 1 << 20, run: 16 << 20, mark: 1 << 20}

const (
	// runSuffix is the suffix of bulk files that the database has not ingested yet.
	runSuffix = ".run"
	// runSync is the number of bytes written between background syncs of a bulk file. It keeps the final, blocking sync
	// short.
	runSync = 512 << 10
)

// A bulk writes one generation of snapshot chunks or state rows while nothing refers to that generation yet. After a
// small initial part, the data bypasses the write-ahead log and memtables and goes into sstables that the database
// ingests. It is therefore written once, instead of being rewritten by compactions. The data is complete, readable and
// durable only after settle. Whatever a crash leaves of an unfinished bulk is garbage, whichever way it was written.
type bulk struct {
	store  *pebbleStore
	direct int // bytes written through the write-ahead log so far

	run  *sstable.Writer // the current file; nil if none
	path string
	size int    // bytes in the current file
	last []byte // last key in the current file
}

func (p *pebbleStore) newBulk() *bulk { return &bulk{store: p} }

// takes reports whether the next size bytes should be written with set. If not, the caller writes them through the
// write-ahead log.
func (k *bulk) takes(size int) bool {
	if k.run == nil && k.direct+size <= k.store.bulk.direct {
		k.direct += size
		return false
	}
	k.direct = k.store.bulk.direct
	return true
}

// set writes a key, overriding any earlier write to it in this bulk.
func (k *bulk) set(key, value []byte) error {
	return k.add(key, len(value), func() error { return k.run.Set(key, value) })
}

// delete deletes a key in this bulk.
func (k *bulk) delete(key []byte) error {
	return k.add(key, 0, func() error { return k.run.Delete(key) })
}

func (k *bulk) add(key []byte, size int, write func() error) error {
	if k.run != nil && (k.size >= k.store.bulk.run || bytes.Compare(key, k.last) <= 0) {
		if err := k.settle(); err != nil {
			return err
		}
	}
	if k.run == nil {
		if err := k.begin(); err != nil {
			return err
		}
	}
	if err := write(); err != nil {
		return fmt.Errorf("%s: %w", k.path, err)
	}
	k.last = append(k.last[:0], key...)
	k.size += len(key) + size
	return nil
}

// begin creates the next file.
func (k *bulk) begin() error {
	p := k.store
	p.runs++
	k.path = p.fs.PathJoin(p.dir, fmt.Sprintf("%06d%s", p.runs, runSuffix))
	file, err := p.fs.Create(k.path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	file = vfs.NewSyncingFile(file, vfs.SyncingFileOptions{BytesPerSync: runSync, NoSyncOnClose: true})
	// Use the options of a compacted table, because this one is long-lived.
	k.run = sstable.NewWriter(objstorageprovider.NewFileWritable(file), p.tuned.MakeWriterOptions(1, p.db.TableFormat()))
	k.size = 0
	return nil
}

// settle ingests the current file, which makes everything written so far durable and readable. It does nothing on a nil
// bulk.
func (k *bulk) settle() error {
	if k == nil || k.run == nil {
		return nil
	}
	run := k.run
	k.run = nil
	if err := run.Close(); err != nil {
		return fmt.Errorf("%s: %w", k.path, err)
	}
	if err := k.store.db.Ingest(context.Background(), []string{k.path}); err != nil {
		return fmt.Errorf("%s: %w", k.path, err)
	}
	return nil
}

// abandon discards the data that has not been settled. It does nothing on a nil bulk. After an error a file may remain,
// which the next start removes.
func (k *bulk) abandon() error {
	if k == nil || k.run == nil {
		return nil
	}
	run := k.run
	k.run = nil
	if err := run.Close(); err != nil {
		return fmt.Errorf("%s: %w", k.path, err)
	}
	return k.store.fs.Remove(k.path)
}

// removeRuns removes bulk files that an earlier process wrote but did not ingest.
func removeRuns(fs vfs.FS, dir string) error {
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if strings.HasSuffix(name, runSuffix) {
			if err := fs.Remove(fs.PathJoin(dir, name)); err != nil {
				return err
			}
		}
	}
	return nil
}
