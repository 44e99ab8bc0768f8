//go:build linux

package powerfs

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"coup/cluster/crashpoint"
	"coup/cluster/disktrace"
	"coup/internal/testing/durability"
)

// A recorded is a mounted disk with a trace.
type recorded struct {
	modeled
	recording *disktrace.Recording
	file      *disktrace.Trace
	scratch   string
}

func mountRecorded(dir string, rules Rules) (r *recorded, err error) {
	r = &recorded{recording: &disktrace.Recording{Limit: 1 << 30}, scratch: filepath.Join(dir, "scratch")}
	backing, point := filepath.Join(dir, "backing"), filepath.Join(dir, "mounted")
	for _, empty := range []string{backing, point, r.scratch} {
		err = errors.Join(err, os.RemoveAll(empty), os.Mkdir(empty, 0o755))
	}
	d, failed := New(backing, filepath.Join(dir, "trash"), rules, nil)
	if err = errors.Join(err, failed); err != nil {
		return nil, err
	}
	_ = onServer(func() error { r.file = r.recording.NewTrace("n1", filepath.Join(r.scratch, "trace")); return nil })
	d.Record(r.file, true)
	r.modeled = modeled{&mounted{d, point}, durability.Dir{Path: point}}
	return r, r.mount()
}

// withReplay ends the recording, and passes a replay to a function.
func (r *recorded) withReplay(do func(*Replay) error) error {
	return onServer(func() error {
		_, cause := r.recording.Finish()
		defer r.file.Remove()
		dir := filepath.Join(r.scratch, "replay")
		replay, err := NewReplay(r.file, dir, r.rules)
		if err = errors.Join(cause, err, os.Mkdir(dir, 0o755)); err != nil {
			return err
		}
		defer replay.Close()
		return do(replay)
	})
}

// sameAsLive returns an error unless an image has the files of the live disk.
func (r *recorded) sameAsLive(image disktrace.Image) error {
	live := disktrace.Image{Dir: r.backing, Files: map[string]disktrace.File{}}
	if err := addFiles(live, ".", func(file string, _ uint64) (uint64, error) { return hashFile(file) }); err != nil {
		return err
	}
	want, err := durability.ReadState(os.DirFS(r.backing))
	got, failed := durability.ReadState(os.DirFS(image.Dir))
	if err = errors.Join(err, failed); err == nil && (!want.Equal(got) || live.Digest(nil) != image.Digest(nil)) {
		err = fmt.Errorf("%s differs from the live disk:\n%v\n%v", filepath.Base(image.Dir), got, want)
	}
	return err
}

// PowerLoss cuts the power in a random mode. It compares the result with the image for that moment, and with that of
// the whole trace. It first builds the images of all earlier moments in the same directory.
func (r *recorded) PowerLoss(chance *rand.Rand) (durability.State, error) {
	crash, loss := disktrace.Crash{Mode: crashpoint.After}, crashpoint.Loss{}
	if chance != nil {
		r.background(chance)
		crash = disktrace.Crash{Mode: crashpoint.Torn, Seed: chance.Uint64()}
		if chance.IntN(3) == 0 {
			crash.Mode = crashpoint.Names
		} else {
			loss.Chance = rand.New(rand.NewPCG(crash.Seed, 0))
		}
	}
	if crash.Mode == crashpoint.Names {
		_ = onServer(func() error { r.CommitJournal(); return nil })
	}
	if err := r.powerLoss(loss.Chance, func() { _ = r.dir.Close() }); err != nil {
		return nil, err
	}
	err := r.withReplay(func(replay *Replay) error {
		var positions []int64
		var entries []disktrace.Entry
		for trace := r.file.Read(0); trace.Position < r.file.Size(); {
			positions = append(positions, trace.Position)
			e, err := trace.Next()
			if entries = append(entries, e); err != nil {
				return err
			}
		}
		last := slices.IndexFunc(entries, func(e disktrace.Entry) bool { return e.Kind == disktrace.Loss })
		crash.Syncing = entries[last].Inode
		for i := last - 1; crash.Mode == crashpoint.Names && i >= 0 && entries[i].Call.Op == ""; i-- {
			if entries[i].Kind == disktrace.Commit { // the image must do that by itself
				last = i
				break
			}
		}
		image, modes, err := disktrace.Image{Dir: filepath.Join(r.scratch, "image")}, crashpoint.PowerModes(), error(nil)
		for i, position := range positions[:last] {
			image, err = replay.Image(image, position, disktrace.Crash{Mode: modes[i%len(modes)], Seed: uint64(i)})
			if err != nil {
				return err
			}
		}
		if image, err = replay.Image(image, positions[last], crash); err != nil {
			return err
		}
		replayed, err := replay.Image(disktrace.Image{Dir: filepath.Join(r.scratch, "replayed")}, r.file.Size(), crash)
		if err != nil {
			return err
		}
		return errors.Join(r.sameAsLive(image), r.sameAsLive(replayed))
	})
	if err != nil {
		return nil, err
	}
	return durability.ReadState(os.DirFS(filepath.Join(r.scratch, "image")))
}

// spaciousDir returns a directory on a tmpfs that has more than disktrace.MinFreeSpace.
func spaciousDir(t *testing.T) string {
	dir := memoryDir(t)
	require.NoError(t, unix.Mount("", dir, "", unix.MS_REMOUNT, "size=4g"))
	return dir
}

func TestImagesEqualLivePowerLosses(t *testing.T) {
	if !withPrivateMounts(t) {
		return
	}
	dir := spaciousDir(t)
	for _, rules := range []durability.Rules{durability.Ext4, durability.XFS, durability.POSIX} {
		_, err := durability.Run(durability.Config{Rules: rules, Sequences: 40, Exact: true,
			Skip: []durability.Kind{durability.WriteInFsync},
			New: func() (durability.FileSystem, error) {
				return mountRecorded(dir, modeledRules(rules))
			}})
		require.NoError(t, err)
	}
}

// Catches a replay that misses attributes, or a change of the directory while the node was down.
func TestReplayFollowsAttributesAndOutsideChanges(t *testing.T) {
	if !withPrivateMounts(t) {
		return
	}
	r, err := mountRecorded(spaciousDir(t), Rules{})
	require.NoError(t, err)
	in := func(name string) string { return filepath.Join(r.point, name) }
	require.NoError(t, os.Mkdir(in("lost"), 0o755))
	require.NoError(t, r.powerLoss(nil, func() {}))
	require.NoError(t, os.WriteFile(filepath.Join(r.backing, "outside"), []byte("y"), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(r.backing, "plain"), []byte("p"), 0o644))
	require.NoError(t, r.mount())
	require.NoError(t, errors.Join(os.Chmod(in("outside"), 0o600), os.Symlink("outside", in("link")),
		unix.Mkfifo(in("pipe"), 0o640), os.Link(in("outside"), in("second")), os.Remove(in("pipe"))))
	if err := unix.Setxattr(in("outside"), "user.a", []byte("b"), 0); !errors.Is(err, unix.EOPNOTSUPP) {
		require.NoError(t, err)
	}
	require.NoError(t, unix.Unmount(r.point, unix.MNT_DETACH))
	keep := disktrace.Crash{Mode: crashpoint.Process}
	require.NoError(t, r.withReplay(func(replay *Replay) error {
		kept, err := replay.Image(disktrace.Image{Dir: filepath.Join(r.scratch, "kept")}, r.file.Size(), keep)
		// A recovery changes the image, which is then reused.
		err = errors.Join(err, os.WriteFile(kept.Dir+"/plain", []byte("z"), 0), os.Mkdir(kept.Dir+"/new", 0o755))
		kept, failed := replay.Image(kept, r.file.Size(), keep)
		if text, _ := os.ReadFile(kept.Dir + "/plain"); failed != nil || string(text) != "p" {
			return errors.Join(failed, fmt.Errorf("the reused image has %q", text))
		}
		live := disktrace.Image{Dir: r.backing, Files: map[string]disktrace.File{}}
		err = errors.Join(err, addFiles(live, ".", func(file string, _ uint64) (uint64, error) { return hashFile(file) }))
		if err == nil && (len(kept.Files) != 5 || kept.Digest(nil) != live.Digest(nil)) {
			err = fmt.Errorf("the image has %v, and the disk %v", kept.Files, live.Files)
		}
		return err
	}))
}

func TestImagesHaveTheModificationTimesOfTheRun(t *testing.T) {
	if !withPrivateMounts(t) {
		return
	}
	r, err := mountRecorded(spaciousDir(t), Rules{})
	require.NoError(t, err)
	set := time.Unix(1e9, 0)
	write := func(name string) error {
		fd, err := unix.Open(filepath.Join(r.point, name), unix.O_WRONLY|unix.O_CREAT, 0o644)
		return errors.Join(err, writeAll(fd, []byte("x"), 0), unix.Close(fd))
	}
	require.NoError(t, errors.Join(write("set"), os.Chtimes(r.point+"/set", set, set), write("written"),
		write("cut"), os.Truncate(r.point+"/cut", 0), os.Mkdir(r.point+"/dir", 0o755), unix.Unmount(r.point, unix.MNT_DETACH)))
	ended := time.Now()
	time.Sleep(50 * time.Millisecond) // the kernel's clock for files is coarse
	latest := map[string]time.Time{"set": set, "written": ended, "cut": ended, "dir": ended, ".": ended}
	require.NoError(t, r.withReplay(func(replay *Replay) error {
		for _, mode := range []crashpoint.Mode{crashpoint.Process, crashpoint.Names} { // the latter undoes the writes
			image := disktrace.Image{Dir: filepath.Join(r.scratch, fmt.Sprint("image-", mode))}
			if _, err := replay.Image(image, r.file.Size(), disktrace.Crash{Mode: mode}); err != nil {
				return err
			}
			for name := range latest {
				if info, err := os.Stat(filepath.Join(image.Dir, name)); assert.NoError(t, err) {
					assert.WithinRange(t, info.ModTime(), set, latest[name], "%s in the mode %s", name, mode)
				}
			}
		}
		return nil
	}))
}

func TestReadsNameWhatARecoverySaw(t *testing.T) {
	if !withPrivateMounts(t) {
		return
	}
	dir := memoryDir(t)
	backing, point := filepath.Join(dir, "backing"), filepath.Join(dir, "mounted")
	for _, name := range []string{"db/read", "db/checked", "db/ignored", "new/discarded", "merge/data"} {
		file := filepath.Join(backing, name)
		require.NoError(t, errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte("x"), 0o644)))
	}
	d, err := New(backing, filepath.Join(dir, "trash"), Rules{}, nil)
	d.TrackReads()
	m := &mounted{d, point}
	require.NoError(t, errors.Join(err, os.Mkdir(point, 0o755), m.mount()))
	require.NoError(t, errors.Join(os.Rename(point+"/db", point+"/moved"), os.RemoveAll(point+"/new")))
	fd, err := unix.Open(point+"/moved/read", unix.O_RDONLY, 0) // package os would poll it, and deadlock
	require.NoError(t, err)
	_, err = unix.Read(fd, make([]byte, 1))
	require.NoError(t, errors.Join(err, unix.Close(fd), unix.Access(point+"/moved/checked", 0)))
	require.Error(t, unix.Access(point+"/moved/missing", 0))
	require.Error(t, unix.Access(point+"/merge/finished", 0))
	require.NoError(t, os.RemoveAll(point+"/merge"))
	require.NoError(t, m.powerLoss(nil, func() {}))
	require.Equal(t, disktrace.Reads{".": true, "db": false, "moved": false, "new": false, "db/read": true,
		"db/checked": false, "db/missing": false, "merge": true, "merge/data": false, "merge/finished": false}, d.Reads())
}

// TestRecordingOverhead prints the write rates with and without a trace. The rounds alternate, so that a busy machine
// slows both alike.
func TestRecordingOverhead(t *testing.T) {
	if os.Getenv("COUP_LONG_DISK_TESTS") == "" {
		t.Skip("set COUP_LONG_DISK_TESTS")
	}
	if !withPrivateMounts(t) {
		return
	}
	plain, err := mountNew(t.TempDir(), Ext4)
	require.NoError(t, err)
	traced, err := mountRecorded(t.TempDir(), Ext4)
	require.NoError(t, err)
	for _, size := range []int{100, 8192} {
		data, ratios := bytes.Repeat([]byte("x"), size), []float64{}
		for range 41 {
			var took [2]time.Duration
			for i, m := range []*mounted{plain, traced.mounted} {
				fd, err := unix.Open(m.point+"/log", unix.O_WRONLY|unix.O_CREAT|unix.O_TRUNC, 0o644)
				begun := time.Now()
				for range 200 {
					_, failed := unix.Write(fd, data)
					err = errors.Join(err, failed, unix.Fsync(fd))
				}
				took[i] = time.Since(begun)
				require.NoError(t, errors.Join(err, unix.Close(fd)))
			}
			ratios = append(ratios, took[0].Seconds()/took[1].Seconds())
		}
		slices.Sort(ratios)
		t.Logf("synced appends of %d bytes: a recorded disk has %.0f%% of the rate (median; quartiles %.0f%% and %.0f%%)",
			size, 100*ratios[20], 100*ratios[10], 100*ratios[30])
	}
	require.NoError(t, errors.Join(plain.powerLoss(nil, func() {}), traced.powerLoss(nil, func() {})))
}
