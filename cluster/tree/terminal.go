//go:build linux

package tree

import (
	"errors"
	"os"
	"regexp"

	"golang.org/x/sys/unix"
)

// colors matches the escape sequences of the programs that ignore nodelog.PlainTerminal.
var colors = regexp.MustCompile("\x1b\\[[0-9;]*m")

// openTerminal is like os.Pipe for a pseudoterminal that passes bytes unchanged.
func openTerminal() (reader, writer *os.File, err error) {
	const flags = unix.O_RDWR | unix.O_NOCTTY | unix.O_CLOEXEC
	master, err := unix.Open("/dev/ptmx", flags|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, nil, err
	}
	err = errors.Join(unix.IoctlSetPointerInt(master, unix.TIOCSPTLCK, 0),
		unix.IoctlSetTermios(master, unix.TCSETS, &unix.Termios{Cflag: unix.CS8 | unix.CREAD | unix.B38400}))
	if err != nil {
		return nil, nil, errors.Join(err, unix.Close(master))
	}
	peer, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(master), unix.TIOCGPTPEER, flags)
	if errno != 0 {
		return nil, nil, errors.Join(errno, unix.Close(master))
	}
	return os.NewFile(uintptr(master), "terminal"), os.NewFile(peer, "terminal"), nil
}
