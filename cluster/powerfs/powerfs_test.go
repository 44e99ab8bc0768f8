//go:build linux

package powerfs_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"coup/cluster"
	"coup/cluster/netns"
	"coup/cluster/netns/pid1"
	"coup/cluster/powerfs"
)

// inside is the variable that names the program that the test binary runs as a node, in a directory.
const inside = "COUP_POWERFS_TEST"

func TestMain(m *testing.M) {
	netns.Init()
	if what, dir, asNode := strings.Cut(os.Getenv(inside), " "); asNode {
		programs[what](dir)
		fmt.Println("done")
		never := make(chan os.Signal, 1)
		signal.Notify(never)
		<-never // until the power fails
	}
	os.Exit(m.Run())
}

// programs lists what a node can run. They panic on failure, so that the error appears in the node's log.
var programs = map[string]func(dir string){"write": write, "append": appendForEver, "fill": fill,
	"syncfs": syncAll, "sync": syncMachine, "busy": busy}

// ways lists the ways in which stores write a file.
var ways = []struct {
	name string
	do   func(path string)
	left string // the contents after a power loss on ext4; empty if there is no file
}{
	// Each file starts with two durable pages of a's, unless its name begins with "new".
	{"write+fsync", func(p string) { f := open(p); put(f, 0); must(f.Sync()) }, "8192b"},
	{"write+fdatasync", func(p string) { f := open(p); put(f, 0); must(unix.Fdatasync(int(f.Fd()))) }, "8192b"},
	{"append+fsync", func(p string) { f := open(p); put(f, 8192); must(f.Sync()) }, "8192a8192b"},
	{"o_dsync", func(p string) { put(openWith(p, unix.O_DSYNC), 0) }, "8192b"},
	{"o_direct+fdatasync", func(p string) {
		f := openWith(p, unix.O_DIRECT)
		putAligned(f)
		must(unix.Fdatasync(int(f.Fd())))
	}, "8192b"},
	{"o_direct+o_dsync", func(p string) { putAligned(openWith(p, unix.O_DIRECT|unix.O_DSYNC)) }, "8192b"},
	{"o_direct by fcntl, and other files synced", func(p string) {
		f := open(p)
		_, err := unix.FcntlInt(f.Fd(), unix.F_SETFL, unix.O_DIRECT)
		must(err)
		putAligned(f)
	}, "8192b"},
	{"mmap+msync", func(p string) { must(unix.Msync(mapped(open(p)), unix.MS_SYNC)) }, "8192b"},
	{"mmap+fdatasync", func(p string) { f := open(p); mapped(f); must(unix.Fdatasync(int(f.Fd()))) }, "8192b"},
	{"new+fsync", func(p string) { f := open(p); put(f, 0); must(f.Sync()) }, "8192b"},

	{"write", func(p string) { put(open(p), 0) }, "8192a"},
	{"append", func(p string) { put(open(p), 8192) }, "8192a"},
	{"append in a page", func(p string) { put(open(p), 5000) }, "8192a"},
	{"mmap", func(p string) { mapped(open(p)) }, "8192a"},
	{"removed and open", func(p string) { f := open(p); must(os.Remove(p)); put(f, 0) }, ""},

	// These changes are in the journal, so an fsync of any changed file makes them durable. The "journal" case calls
	// it.
	{"truncate", func(p string) { must(open(p).Truncate(100)) }, "100a"},
	{"truncate to more", func(p string) { must(open(p).Truncate(9000)) }, "8192a808-"},
	{"truncate and append", func(p string) { f := open(p); must(f.Truncate(100)); put(f, 100) }, "100a3996-"},
	{"fallocate", func(p string) { must(unix.Fallocate(int(open(p).Fd()), 0, 0, 10000)) }, "8192a1808-"},
	{"fallocate and write", func(p string) { f := open(p); must(unix.Fallocate(int(f.Fd()), 0, 8192, 8192)); put(f, 8192) }, "8192a8192-"},
	{"fallocate without a size", func(p string) { must(unix.Fallocate(int(open(p).Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, 10000)) }, "8192a"},
	{"hole", func(p string) {
		must(unix.Fallocate(int(open(p).Fd()), unix.FALLOC_FL_KEEP_SIZE|unix.FALLOC_FL_PUNCH_HOLE, 0, 4096))
	}, "4096-4096a"},
	{"replaced by O_TRUNC", func(p string) { f := openWith(p, os.O_TRUNC); put(f, 0); must(f.Close()) }, "8192-"},
	{"replaced by a rename", func(p string) {
		f := open(p + ".new")
		put(f, 0)
		must(f.Close())
		must(os.Rename(p+".new", p))
	}, "8192-"},
	{"new and closed", func(p string) { f := open(p); put(f, 0); must(f.Close()) }, "0"},
	{"new link", func(p string) { must(os.Link(filepath.Join(filepath.Dir(p), "write+fsync"), p)) }, "8192b"},
	{"new folder", func(p string) { must(os.Mkdir(p, 0o755)) }, "folder"},
	{"journal", func(p string) { f := open(p); put(f, 0); must(f.Sync()) }, "8192b"},
	{"replaced, and the folder synced", func(p string) {
		f := openWith(p+".new", os.O_TRUNC|os.O_SYNC)
		put(f, 0)
		must(f.Close())
		must(os.Rename(p+".new", p))
		dir, err := os.Open(filepath.Dir(p))
		must(err)
		must(dir.Sync())
		must(dir.Close())
	}, "8192b"},
	{"new in a synced folder", func(p string) {
		f := open(p)
		put(f, 0)
		must(unix.Fdatasync(int(f.Fd())))
	}, "8192b"},
	{"room", func(p string) { room = open(p); must(unix.Fallocate(int(room.Fd()), 0, 8192, 8192)); must(room.Sync()) },
		"8192a8192b"},
	{"new, before the first write to room", func(p string) { must(open(p).Close()) }, "0"},
	{"write to room", func(string) { put(room, 8192); must(unix.Fdatasync(int(room.Fd()))) }, "8192a"},

	// Nothing makes the name changes below durable.
	{"late rename", func(p string) { must(os.Rename(p, p+" to")) }, "8192a"},
	{"late replacement", func(p string) {
		f := open(p + ".new")
		put(f, 0)
		must(f.Close())
		must(os.Rename(p+".new", p))
	}, "8192a"},
	{"late removal", func(p string) { must(os.Remove(p)) }, "8192a"},
	{"late truncate", func(p string) { must(open(p).Truncate(100)) }, "8192a"},
	{"new and late", func(p string) { put(open(p), 0) }, ""},
	{"fsync of nothing", func(p string) { must(open(p).Sync()) }, "8192a"},
	{"new, late folder", func(p string) { must(os.Mkdir(p, 0o755)); put(open(p+"/file"), 0) }, ""},
}

// room is a file with more blocks allocated than written, as is common for logs.
var room *os.File

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// opened and mappings hold every file and mapping. Some of the files are closed again.
var (
	opened   []*os.File
	mappings [][]byte
)

func open(path string) *os.File { return openWith(path, 0) }

func openWith(path string, flags int) *os.File {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|flags, 0o644)
	must(err)
	opened = append(opened, f)
	return f
}

func pages(of byte) []byte { return bytes.Repeat([]byte{of}, 8192) }

// put writes two pages of b's.
func put(f *os.File, at int64) {
	_, err := f.WriteAt(pages('b'), at)
	must(err)
}

func putAligned(f *os.File) {
	room := make([]byte, 8192+4096)
	at := -uintptr(unsafe.Pointer(&room[0])) % 4096
	aligned := room[at : at+8192]
	copy(aligned, pages('b'))
	_, err := f.WriteAt(aligned, 0)
	must(err)
}

// mapped writes b's to a shared mapping, and checks that the file shows them immediately.
func mapped(f *os.File) []byte {
	m, err := unix.Mmap(int(f.Fd()), 0, 8192, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	must(err)
	mappings = append(mappings, m)
	copy(m, pages('b'))
	seen := make([]byte, 8192)
	_, err = f.ReadAt(seen, 0)
	must(err)
	if !bytes.Equal(seen, pages('b')) {
		panic("a read does not see what the mapping wrote")
	}
	return m
}

func write(dir string) {
	for _, w := range ways {
		if !strings.HasPrefix(w.name, "new") {
			f := open(filepath.Join(dir, w.name))
			_, err := f.Write(pages('a'))
			must(err)
			must(f.Sync())
			must(f.Close())
		}
	}
	for _, w := range ways {
		w.do(filepath.Join(dir, w.name))
	}
}

// appendForEver appends two pages of b's at a time, each time with an fsync.
func appendForEver(dir string) {
	f := open(filepath.Join(dir, "log"))
	fmt.Println("done")
	for at := int64(0); ; at += 8192 {
		put(f, at)
		must(f.Sync())
	}
}

// left describes the contents of a directory, by the names in ways.
func left(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, e := range entries {
		if e.IsDir() {
			all[e.Name()] = "folder"
			continue
		}
		content, err := os.ReadFile(filepath.Join(dir, e.Name()))
		require.NoError(t, err)
		text := ""
		for len(content) > 0 {
			rest := bytes.TrimLeft(content, string(content[:1]))
			text += fmt.Sprintf("%d%c", len(content)-len(rest), max('-', content[0]))
			content = rest
		}
		all[e.Name()] = text
		if text == "" {
			all[e.Name()] = "0"
		}
	}
	return all
}

func expected() map[string]string {
	all := map[string]string{}
	for _, w := range ways {
		if w.left != "" {
			all[w.name] = w.left
		}
	}
	return all
}

// inNamespaces runs the test again in namespaces, and reports whether this is that run.
func inNamespaces(t *testing.T) bool {
	if netns.Inside() {
		return true
	}
	if missing := cluster.RequireCapabilities(netns.Capabilities(t.Context())); missing != nil {
		t.Skip("no namespaces: ", missing)
	}
	if err := powerfs.Possible(); err != nil {
		t.Skip("no file systems of programs: ", err)
	}
	var out bytes.Buffer
	err := netns.EnterWith(func(c *exec.Cmd) {
		c.Args = []string{os.Args[0], "-test.v", "-test.run=^" + t.Name() + "$"}
		c.Stdout, c.Stderr = &out, &out
	})
	require.NoError(t, err, out.String())
	require.Contains(t, out.String(), "--- PASS: "+t.Name())
	return false
}

// A life is one execution of a node on a disk.
type life struct {
	*pid1.Node
	disk *powerfs.Disk
	out  io.Reader
}

// begin starts a node that runs the named program, and returns when the program reports that it is done.
func begin(t *testing.T, d *powerfs.Disk, dir, what string) *life {
	device, err := os.OpenFile(powerfs.Device, os.O_RDWR, 0)
	require.NoError(t, err)
	defer device.Close()
	read, write, err := os.Pipe()
	require.NoError(t, err)
	command := exec.Command("/proc/self/exe")
	command.Env, command.Stdout, command.Stderr = append(os.Environ(), inside+"="+what+" "+dir), write, write
	node, err := pid1.Start(command, 0, &pid1.Mount{Over: dir, Device: device, Options: powerfs.MountOptions,
		SyncAttribute: powerfs.SyncAttribute, Serve: func() error { return d.Serve(device) }})
	require.NoError(t, err)
	require.NoError(t, write.Close())
	l := &life{node, d, read}
	var reported []byte
	for !bytes.HasSuffix(reported, []byte("done\n")) {
		more := make([]byte, 10000)
		n, err := read.Read(more)
		reported = append(reported, more[:n]...)
		require.NoError(t, err, string(reported))
	}
	return l
}

// kill kills the node and simulates a power loss.
func (l *life) kill(t *testing.T, chance *rand.Rand) cluster.LostData {
	l.KillAll(t.Context())
	l.disk.Release()
	l.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	loss, err := l.disk.Lose(ctx, chance)
	require.NoError(t, err)
	return loss
}

func newDisk(t *testing.T, rules powerfs.Rules) (*powerfs.Disk, string) {
	dir := filepath.Join(t.TempDir(), "data")
	require.NoError(t, os.Mkdir(dir, 0o755))
	d, err := powerfs.New(dir, dir+".removed", rules, nil)
	require.NoError(t, err)
	return d, dir
}

// Catches an unsynced write that survives a power loss, and a synced write that does not.
func TestPowerFailureLosesWhatExt4WouldInNamespaces(t *testing.T) {
	if !inNamespaces(t) {
		return
	}
	d, dir := newDisk(t, powerfs.Rules{})
	loss := begin(t, d, dir, "write").kill(t, nil)
	require.Equal(t, expected(), left(t, dir))
	require.NotZero(t, loss.Names)
	require.Empty(t, left(t, dir+".removed"))
}

// syncAll makes a mapped file durable with syncfs, then calls syncfs on another file system.
func syncAll(dir string) {
	f := open(dir + "/syncfs")
	must(f.Truncate(8192))
	mapped(f)
	must(unix.Syncfs(int(f.Fd())))
	put(open(dir+"/unsynced"), 0)
	must(unix.Syncfs(int(os.Stdout.Fd())))
	if err := unix.Syncfs(-1); err != unix.EBADF {
		panic(err)
	}
}

// syncMachine makes a file durable with sync, which also flushes the machine's own disks.
func syncMachine(dir string) {
	put(open(dir+"/sync"), 0)
	unix.Sync()
}

func TestSyncAndSyncfsMakeEverythingDurableInNamespaces(t *testing.T) {
	if !inNamespaces(t) {
		return
	}
	for _, call := range []string{"sync", "syncfs"} {
		d, dir := newDisk(t, powerfs.Rules{POSIX: true})
		node := begin(t, d, dir, call)
		node.kill(t, nil)
		require.True(t, node.InterceptsSyncs)
		require.Equal(t, map[string]string{call: "8192b"}, left(t, dir))
	}
}

// busy starts processes that fsync all the time and print any error.
func busy(dir string) {
	for range 4 {
		child := exec.Command("/proc/self/exe")
		child.Env, child.Stderr = append(os.Environ(), inside+"=append "+dir), os.Stderr
		ready, err := child.StdoutPipe()
		must(err)
		must(child.Start())
		_, err = ready.Read(make([]byte, 1))
		must(err)
	}
}

// Catches a process that outlives the power loss long enough to see its fsync fail. Killing only the first process is
// what Docker does.
func TestNoProcessSeesThePowerLossInNamespaces(t *testing.T) {
	if !inNamespaces(t) {
		return
	}
	for round := range 6 {
		d, dir := newDisk(t, powerfs.Rules{})
		node := begin(t, d, dir, "busy")
		if round%2 == 0 {
			node.KillAll(t.Context())
		} else {
			require.NoError(t, node.Kill())
		}
		d.Release()
		_, byItself := node.Wait()
		require.False(t, byItself)
		require.NoError(t, d.Keep(t.Context()))
		output, err := io.ReadAll(node.out)
		require.NoError(t, err)
		require.Empty(t, string(output))
	}
}

// fill writes to allocated space, which succeeds on a full disk, and to unallocated space, which does not.
func fill(dir string) {
	growing := openWith(filepath.Join(dir, "growing"), os.O_APPEND)
	for err := error(nil); err == nil; time.Sleep(time.Millisecond) {
		_, err = growing.WriteString("b")
	}
	put(open(filepath.Join(dir, "allocated")), 1<<19)
	sparse := open(filepath.Join(dir, "sparse"))
	put(sparse, 0)
	if _, err := sparse.WriteAt([]byte("b"), 1<<19); !errors.Is(err, unix.ENOSPC) {
		panic(fmt.Sprint("a hole was written: ", err))
	}
}

// Catches a full disk that never affects a store whose files were extended without allocation, as ZooKeeper's logs are,
// and one that rejects writes to allocated space.
func TestAFullDiskHasNoRoomForHolesInNamespaces(t *testing.T) {
	if !inNamespaces(t) {
		return
	}
	d, dir := newDisk(t, powerfs.Rules{})
	require.NoError(t, unix.Fallocate(int(open(filepath.Join(dir, "allocated")).Fd()), 0, 0, 1<<20))
	sparse := open(filepath.Join(dir, "sparse"))
	put(sparse, 0)
	put(sparse, 1<<20)
	open(filepath.Join(dir, "growing"))
	go func() { // a node starts on a healthy disk
		for t.Context().Err() == nil && d.Report().Counts.BytesRefused == 0 {
			d.Break(cluster.DiskFaults{Room: new(int64)})
			time.Sleep(time.Millisecond)
		}
	}()
	begin(t, d, dir, "fill").kill(t, nil)
	require.EqualValues(t, 1+4096, d.Report().Counts.BytesRefused, "a byte in a hole takes a page")
}

// Catches a power loss during an fsync that loses more than the data of that fsync, and one that never leaves zeros.
func TestPowerFailureInAnFsyncMayLeaveZerosInNamespaces(t *testing.T) {
	if !inNamespaces(t) {
		return
	}
	ends := map[string]bool{}
	for seed := range uint64(24) {
		dir, torn := filepath.Join(t.TempDir(), "data"), make(chan uint64, 1)
		require.NoError(t, os.Mkdir(dir, 0o755))
		d, err := powerfs.New(dir, dir+".removed", powerfs.Rules{}, func(seed uint64) { torn <- seed })
		require.NoError(t, err)
		node := begin(t, d, dir, "append")
		d.Break(cluster.DiskFaults{Tear: &seed, TearAfter: 2})
		node.kill(t, rand.New(rand.NewPCG(<-torn, 0)))
		content, err := os.ReadFile(filepath.Join(dir, "log"))
		require.NoError(t, err)
		durable := 8192 * int(d.Report().Counts.Syncs)
		require.GreaterOrEqual(t, len(content), durable)
		require.Equal(t, durable, bytes.Count(content[:durable], []byte("b")))
		end := ""
		for page := range slices.Chunk(content[durable:], 4096) {
			end += string(page[:1])
			require.Equal(t, len(page), bytes.Count(page, page[:1]))
		}
		ends[end] = true
	}
	require.Subset(t, ends, map[string]bool{"": true, "b\x00": true, "\x00b": true, "\x00\x00": true, "bb": true})
}

// Catches an expectation that a real ext4 does not meet. A copy of its image, taken while it is mounted, shows what a
// power loss would leave.
func TestExt4LeavesTheSameAsRoot(t *testing.T) {
	dir := t.TempDir()
	image, mounted := filepath.Join(dir, "image"), filepath.Join(dir, "mounted")
	require.NoError(t, os.Mkdir(mounted, 0o755))
	run := func(words ...string) error {
		out, err := exec.Command(words[0], words[1:]...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%s: %w: %s", strings.Join(words, " "), err, out)
		}
		return nil
	}
	require.NoError(t, os.WriteFile(image, nil, 0o644))
	require.NoError(t, os.Truncate(image, 64<<20))
	if err := run("mkfs.ext4", "-q", "-b", "4096", image); err != nil {
		t.Skip("no ext4: ", err)
	}
	mount := func(image string) error { return run("mount", "-o", "loop,commit=900", image, mounted) }
	if err := mount(image); err != nil {
		t.Skip("no loop device: ", err)
	}
	unmount := func() { require.NoError(t, run("umount", mounted)) }
	func() {
		defer unmount()
		write(mounted)
		require.NoError(t, run("cp", "--sparse=always", image, image+".after"))
		for _, m := range mappings {
			require.NoError(t, unix.Munmap(m))
		}
		for _, f := range opened {
			_ = f.Close()
		}
		opened, mappings = nil, nil
	}()
	require.NoError(t, mount(image+".after"))
	defer unmount()
	after := left(t, mounted)
	delete(after, "lost+found")
	// A commit can follow the writes of auto_da_alloc, and the commit of a truncation writes its last page.
	for name, others := range map[string][]string{"replaced by O_TRUNC": {"8192b"}, "replaced by a rename": {"8192b"},
		"truncate and append": {"100a", "100a3996b"}} {
		if slices.Contains(others, after[name]) {
			after[name] = expected()[name]
		}
	}
	require.Equal(t, expected(), after)
}

// A program that exits at once must not take the mount away before the server has initialized it. Its exit would then
// be reported as a failure of coup's file system.
func TestAProgramThatExitsBeforeTheServerStartsInNamespaces(t *testing.T) {
	if !inNamespaces(t) {
		return
	}
	d, dir := newDisk(t, powerfs.Rules{})
	device, err := os.OpenFile(powerfs.Device, os.O_RDWR, 0)
	require.NoError(t, err)
	node, err := pid1.Start(exec.Command("true"), 0, &pid1.Mount{Over: dir, Device: device, Options: powerfs.MountOptions,
		Serve: func() error {
			time.Sleep(300 * time.Millisecond) // as on a busy machine
			return d.Serve(device)
		}})
	require.NoError(t, err)
	node.Wait()
	require.NoError(t, d.Keep(t.Context()))
}
