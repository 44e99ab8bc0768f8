package faultfs

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// Catches a deadlock between taking a disk image and concurrent use of the disk, which Pebble's own MemFS has.
func TestImagesOfADiskInUse(t *testing.T) {
	m := NewMemory()
	f, err := m.Create("/a", vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	require.NoError(t, f.Close())

	used := make(chan error, 1)
	go func() {
		for range 20_000 {
			if err := m.Link("/a", "/b"); err != nil {
				used <- err
				return
			}
			f, err := m.ReuseForWrite("/b", "/c", vfs.WriteCategoryUnspecified)
			if err != nil {
				used <- err
				return
			}
			_ = f.Close()
		}
		used <- nil
	}()
	imaged, end := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(imaged)
		for {
			select {
			case <-end:
				return
			default:
				m.CrashClone(vfs.CrashCloneCfg{})
			}
		}
	}()
	deadline := time.After(time.Minute)
	select {
	case err := <-used:
		require.NoError(t, err)
	case <-deadline:
		t.Fatal("whoever uses the disk waits for an image, and it for him")
	}
	close(end)
	select {
	case <-imaged:
	case <-deadline:
		t.Fatal("an image is never taken")
	}
}
