package faultfs_test

import (
	"errors"
	"io"
	"math/rand/v2"
	"path"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"coup/internal/testing/durability"
	"coup/raftnode/faultfs"
)

// modeled adapts an FS to package durability. The contents of base are the data that survives the process.
type modeled struct {
	base  vfs.FS
	fs    *faultfs.FS
	files [durability.Handles]vfs.File
}

func (m *modeled) Apply(op durability.Op) (err error) {
	name, to, file := path.Join("/", op.Path), path.Join("/", op.To), m.files[op.Handle]
	switch op.Kind {
	case durability.Open:
		m.files[op.Handle], err = m.fs.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	case durability.Close:
		err = file.Close()
	case durability.Write:
		_, err = file.WriteAt(op.Data(), op.Offset)
	case durability.Fsync:
		err = file.Sync()
	case durability.Fdatasync:
		err = file.SyncData()
	case durability.FsyncDir, durability.FdatasyncDir:
		if file, err = m.fs.OpenDir(name); err == nil {
			err = errors.Join(file.Sync(), file.Close())
		}
	case durability.Mkdir:
		err = m.fs.MkdirAll(name, durability.DirMode)
	case durability.Remove:
		err = m.fs.Remove(name)
	case durability.Rename, durability.RenameDir:
		err = m.fs.Rename(name, to)
	case durability.Link:
		err = m.fs.Link(name, to)
	default:
		err = errors.ErrUnsupported
	}
	return err
}

func (m *modeled) PowerLoss(*rand.Rand) (durability.State, error) {
	state := durability.State{}
	return state, m.read(".", state)
}

func (m *modeled) read(name string, into durability.State) error {
	at := path.Join("/", name)
	if info, err := m.base.Stat(at); err != nil {
		return err
	} else if !info.IsDir() {
		file, err := m.base.Open(at)
		if err != nil {
			return err
		}
		data, err := io.ReadAll(file)
		into[name] = durability.Entry{Data: data}
		return errors.Join(err, file.Close())
	}
	if name != "." {
		into[name] = durability.Entry{Dir: true}
	}
	children, err := m.base.List(at)
	for _, child := range children {
		err = errors.Join(err, m.read(path.Join(name, child), into))
	}
	return err
}

func TestKillFollowsTheDurabilityModel(t *testing.T) {
	absent := []durability.Kind{durability.OpenTrunc, durability.OpenSync, durability.Truncate, durability.Allocate,
		durability.PunchHole, durability.Chmod, durability.Syncfs, durability.OpenDirect, // vfs.FS lacks these
		durability.WriteInFsync, durability.FailedFsync, durability.Restart}
	for _, rules := range []durability.Rules{durability.Ext4, durability.POSIX} {
		_, err := durability.Run(durability.Config{Rules: rules, Sequences: 500, Skip: absent, LateSizes: true,
			Want: durability.LostAppend | durability.LostOverwrite | durability.KeptName,
			New: func() (durability.FileSystem, error) {
				base := vfs.NewMem()
				return &modeled{base: base, fs: faultfs.New(base)}, nil
			}})
		require.NoError(t, err)
	}
}
