//go:build linux

package pid1

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWritesAreSeenInNamespaces(t *testing.T) {
	if err := Try(); err != nil {
		t.Skip(err)
	}
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	for _, name := range []string{"read", "old", "appended"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o644))
	}
	command := exec.Command("/bin/sh", "-ec", `cat read >/dev/null; mkdir -p "$PWD"; rm -f missing
		echo >>"$PWD/appended"; mkdir sub; cd sub; echo >../new; mv ../new moved; rm ../old`)
	command.Dir = dir
	var active bool
	var seen []string
	n, err := StartWatched(command, 0, nil, &Watch{Data: dir + "/data", Active: func() { active = true },
		Writes: func(path string) { seen = append(seen, strings.TrimPrefix(path, dir+"/")) }})
	require.NoError(t, err)
	status, _ := n.Wait()
	require.Zero(t, status)
	if !active {
		t.Skip("needs seccomp and a /proc of its own")
	}
	require.Equal(t, []string{"appended", "sub", "new", "new", "sub/moved", "old"}, seen)
}

func TestMountedEntriesCanBeRemovedAndRenamedInNamespaces(t *testing.T) {
	if err := Try(); err != nil {
		t.Skip(err)
	}
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	command := exec.Command("/bin/sh", "-ec", `mkdir machine entry; touch machine/old; mount -n --bind machine entry
		if rmdir entry; then exit 1; fi; mv entry moved; test -e moved/old; test ! -e entry
		mkdir other; if mv -T other moved; then exit 1; fi; rm -r moved
		touch machine/log log; mount -n --bind machine/log log; echo >new; mv new log; test -s log`)
	command.Dir = dir
	var active bool
	n, err := StartWatched(command, 0, nil, &Watch{Data: dir + "/data", Mirrors: []string{dir},
		Active: func() { active = true }, Writes: func(string) {}})
	require.NoError(t, err)
	status, _ := n.Wait()
	if !active {
		t.Skip("needs seccomp and a /proc of its own")
	}
	require.Zero(t, status)
}

func TestUsesAreSeenInNamespaces(t *testing.T) {
	if err := Try(); err != nil {
		t.Skip(err)
	}
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	command := exec.Command("/bin/sh", "-ec", `echo >>log; echo >state; read line <state; test ! -e missing`)
	command.Dir = dir
	var active bool
	seen := map[string][]Use{}
	n, err := StartWatched(command, 0, nil, &Watch{Data: dir + "/data", Active: func() { active = true },
		Writes: func(string) {}, Uses: func(path string, use Use) {
			if name, in := strings.CutPrefix(path, dir+"/"); in {
				seen[name] = append(seen[name], use)
			}
		}})
	require.NoError(t, err)
	if n.Wait(); !active {
		t.Skip("needs seccomp and a /proc of its own")
	}
	require.Equal(t, map[string][]Use{"log": {Appends}, "state": {Overwrites, Reads}, "missing": {LooksUp}}, seen)
}

func TestAFileThatIsOpenForAppendingAwaitsItsRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	w := &writeWatch{data: "/data", unread: map[string]int{}}
	require.False(t, w.awaitsRead(path, syscall.O_RDWR|syscall.O_APPEND), "it is missing")
	require.NoError(t, os.WriteFile(path, []byte("line"), 0o644))
	require.False(t, w.awaitsRead(path, syscall.O_RDWR))
	require.True(t, w.awaitsRead(path, syscall.O_RDWR|syscall.O_APPEND))
	defer syscall.Close(w.unread[path])
	wasRead := func() bool {
		n, _ := syscall.Read(w.unread[path], make([]byte, syscall.SizeofInotifyEvent))
		return n > 0
	}
	require.NoError(t, os.WriteFile(path, []byte("more"), 0o644))
	require.False(t, wasRead())
	_, err := os.ReadFile(path)
	require.NoError(t, err)
	require.True(t, wasRead())
}
