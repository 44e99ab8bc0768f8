//go:build unix

package docgen

import "golang.org/x/sys/unix"

// system returns the kernel's name and version.
func system() (string, error) {
	var uname unix.Utsname
	if err := unix.Uname(&uname); err != nil {
		return "", err
	}
	return unix.ByteSliceToString(uname.Sysname[:]) + " " + unix.ByteSliceToString(uname.Release[:]), nil
}
