package procwatch

import (
	"encoding/binary"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEventsAreAssignedToTheirTree(t *testing.T) {
	var deaths []syscall.Signal
	f := newFeed()
	f.starters[1] = &Tree{died: func(s syscall.Signal, _ string) { deaths = append(deaths, s) }}
	for _, numbers := range [][5]uint32{
		{forked, 1, 1, 10, 10}, {forked, 10, 10, 11, 11}, // init and the main program
		{forked, 2, 1, 20, 20}, {exited, 20, 20, 4}, // a child of another thread
		{forked, 11, 11, 12, 12}, {exited, 12, 12, 139 << 8}, // an exit code
		{forked, 11, 11, 13, 13}, {forked, 11, 11, 14, 13}, {forked, 11, 11, 15, 13}, // three threads
		{exited, 13, 13, 0}, {exited, 14, 13, 11}, {exited, 15, 13, 11},
		{forked, 11, 11, 16, 16}, {forked, 2, 1, 16, 16}, {exited, 16, 16, 7}, // a PID that is used again
		{exited, 11, 11, 6}, {exited, 10, 10, 9},
	} {
		e := event{Kind: numbers[0], Thread: numbers[1], Process: numbers[2]}
		_, err := binary.Encode(e.Data[:], binary.NativeEndian, numbers[3:])
		require.NoError(t, err)
		f.handle(e)
	}
	require.Equal(t, []syscall.Signal{0, syscall.SIGSEGV}, deaths)
	require.Empty(t, f.members)
}

func TestKernelReportsAShortLivedChild(t *testing.T) {
	deaths := make(chan syscall.Signal, 2)
	script := exec.Command("sh", "-c", `ulimit -c 0; sh -c 'kill -BUS $$'; sh -c 'kill -SEGV $$'; true`)
	tree := Start(func() { require.NoError(t, script.Run()) }, func(s syscall.Signal, _ string) { deaths <- s })
	defer tree.Close()
	if !tree.Flush() {
		t.Skip("the kernel does not report all process events here")
	}
	require.Equal(t, syscall.SIGSEGV, <-deaths)
}

func TestADeathNamesItsProgramOrAnAncestor(t *testing.T) {
	const gone = 1 << 30 // above any PID
	var named []string
	own := uint32(os.Getpid())
	f := newFeed()
	f.add(gone, member{name: "sh", tree: &Tree{died: func(_ syscall.Signal, p string) { named = append(named, p) }}})
	for _, numbers := range [][4]uint32{
		{forked, gone, own, own}, {executed, own}, {exited, own, 4},
		{forked, gone, gone + 1, gone + 1}, {executed, gone + 1}, {exited, gone + 1, 4},
	} {
		e := event{Kind: numbers[0], Thread: numbers[1], Process: numbers[1]}
		_, err := binary.Encode(e.Data[:], binary.NativeEndian, numbers[2:])
		require.NoError(t, err)
		f.handle(e)
	}
	require.Equal(t, []string{"`" + nameOf(own) + "`, started by `sh`", "started by `sh`"}, named)
}
