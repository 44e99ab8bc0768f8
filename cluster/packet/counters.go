//go:build linux

package packet

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
)

// counters holds the kernel's statistics files for one network namespace. A file is nil if it cannot be opened.
type counters struct{ netstat, snmp6, tcp, tcp6 *os.File }

// openCounters opens the counters of the calling thread's network namespace.
func openCounters() (c counters) {
	c.netstat, _ = os.Open("/proc/thread-self/net/netstat")
	c.snmp6, _ = os.Open("/proc/thread-self/net/snmp6")
	c.tcp, _ = os.Open("/proc/thread-self/net/tcp")
	c.tcp6, _ = os.Open("/proc/thread-self/net/tcp6")
	return c
}

func (c counters) close() {
	_, _, _, _ = c.netstat.Close(), c.snmp6.Close(), c.tcp.Close(), c.tcp6.Close()
}

// connected returns the local and remote port of each TCP socket, or nil if the kernel does not list them.
func (c counters) connected() map[[2]uint16]bool {
	four, err := read(c.tcp)
	six, failed := read(c.tcp6)
	if err != nil || failed != nil && c.tcp6 != nil {
		return nil
	}
	port := func(address string) uint16 {
		_, digits, _ := strings.Cut(address, ":")
		n, _ := strconv.ParseUint(digits, 16, 16)
		return uint16(n)
	}
	all := map[[2]uint16]bool{}
	for _, fields := range slices.Concat(four, six) {
		if len(fields) > 2 {
			all[[2]uint16{port(fields[1]), port(fields[2])}] = true
		}
	}
	return all
}

// damaged returns the number of packets dropped for a bad IPv4 header checksum or, since IPv6 has no such checksum, for
// an invalid IPv6 header.
func (c counters) damaged() (int, error) {
	lines, err := read(c.netstat)
	if err != nil {
		return 0, err
	}
	// Each protocol has a line of names followed by a line of values.
	four, at := "", -1
	for _, fields := range lines {
		if fields[0] == "IpExt:" {
			if at >= 0 && at < len(fields) {
				four = fields[at]
			}
			at = slices.Index(fields, "InCsumErrors")
		}
	}
	if four == "" {
		return 0, errors.New("the kernel does not count wrong checksums")
	}
	six := "0" // there may be no IPv6
	if c.snmp6 != nil {
		if lines, err = read(c.snmp6); err != nil {
			return 0, err
		}
	}
	for _, fields := range lines {
		if fields[0] == "Ip6InHdrErrors" && len(fields) == 2 {
			six = fields[1]
		}
	}
	a, err := strconv.Atoi(four)
	b, failed := strconv.Atoi(six)
	if err = errors.Join(err, failed); err != nil {
		return 0, fmt.Errorf("read the kernel's counters: %w", err)
	}
	return a + b, nil
}

// read returns the fields of each non-empty line of file.
func read(file *os.File) (lines [][]string, err error) {
	if file == nil {
		return nil, errors.New("the kernel's counters, /proc/net/netstat, cannot be read here")
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	text, err := io.ReadAll(file)
	if err != nil {
		return nil, fmt.Errorf("read the kernel's counters: %w", err)
	}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) > 0 {
			lines = append(lines, fields)
		}
	}
	return lines, nil
}
