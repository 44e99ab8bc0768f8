//go:build linux

package sshhosts

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"coup/cluster/tree"
)

// The roles that implement the fault slow-disk on a node's machine. Each takes the run's directory as its argument. The
// environment variables hold the path of coup, the node's PIDs, and its data directory.
const (
	slowRole     = "slow-disk"
	freeRole     = "free-disk"
	timeRole     = "time-disk"
	selfVariable = "COUP"
	nodeVariable = "COUP_NODE"
	dataVariable = "COUP_DATA"
)

// A throttled disk allows slowWrites writes per second, so each takes longer than slowWrite.
const (
	slowWrites = 5
	slowWrite  = time.Second / slowWrites / 2
)

// A limit describes a control group whose writes are throttled.
type limit struct {
	Group   string   `json:"group"`
	From    string   `json:"from,omitempty"`    // the group to move its processes back to; empty if Group already existed
	Device  string   `json:"device"`            // such as 8:0
	Enabled []string `json:"enabled,omitempty"` // the cgroup.subtree_control files in which coup enabled io
}

// limitFile stores the active limit, so that any process that cleans up can lift it.
const limitFile = "slow-disk"

// controls returns the root of the control groups that can throttle writes, and the name of the file that sets the
// limit.
func controls() (root, file string, err error) {
	const mount = "/sys/fs/cgroup"
	if all, err := os.ReadFile(mount + "/cgroup.controllers"); err == nil &&
		slices.Contains(strings.Fields(string(all)), "io") {
		return mount, "io.max", nil
	}
	const older = "blkio.throttle.write_iops_device"
	if _, err := os.Stat(filepath.Join(mount, "blkio", older)); err == nil {
		return mount + "/blkio", older, nil
	}
	return "", "", errors.New("the kernel has no cgroup controller that can throttle writes")
}

// set limits the group's writes per second. 0 removes the limit.
func (l limit) set(writes int) error {
	_, file, err := controls()
	if err != nil {
		return err
	}
	value := fmt.Sprintf("%s %d", l.Device, writes)
	if file == "io.max" {
		value = fmt.Sprintf("%s wiops=%d", l.Device, writes)
		if writes == 0 {
			value = l.Device + " wiops=max"
		}
	}
	return os.WriteFile(filepath.Join(l.Group, file), []byte(value), 0)
}

// deviceOf returns the device number of the whole disk that holds a directory.
func deviceOf(directory string) (string, error) {
	var stat unix.Stat_t
	if err := unix.Stat(directory, &stat); err != nil {
		return "", err
	}
	device := fmt.Sprintf("%d:%d", unix.Major(stat.Dev), unix.Minor(stat.Dev))
	about := "/sys/dev/block/" + device
	if _, err := os.Stat(about); err != nil {
		return "", fmt.Errorf("%s is not on a disk that the kernel can throttle", directory)
	}
	if _, err := os.Stat(about + "/partition"); err == nil {
		of, err := filepath.EvalSymlinks(about)
		if err != nil {
			return "", err
		}
		whole, err := os.ReadFile(filepath.Join(filepath.Dir(of), "dev"))
		return strings.TrimSpace(string(whole)), err
	}
	return device, nil
}

// newLimit creates a control group for throttling writes to the disk that holds data. Machines that share a kernel also
// share its groups, so the name includes the inode of the network namespace.
func newLimit(data string) (l limit, err error) {
	root, _, err := controls()
	if err != nil {
		return l, err
	}
	if l.Device, err = deviceOf(data); err != nil {
		return l, err
	}
	var network unix.Stat_t
	if err := unix.Stat("/proc/self/ns/net", &network); err != nil {
		return l, err
	}
	l.Group = filepath.Join(root, fmt.Sprintf("coup-%d", network.Ino))
	if err := l.enable(); err != nil {
		return l, err
	}
	if l.From, err = groupOf("self"); err != nil {
		return l, err
	}
	if err := os.Mkdir(l.Group, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return l, err
	}
	return l, nil
}

// enable enables the io controller in all ancestors of the group.
func (l *limit) enable() error {
	root, file, err := controls()
	if err != nil || file != "io.max" {
		return err
	}
	var above []string
	for dir := filepath.Dir(l.Group); strings.HasPrefix(dir, root); dir = filepath.Dir(dir) {
		above = append([]string{filepath.Join(dir, "cgroup.subtree_control")}, above...)
	}
	for _, file := range above {
		now, err := os.ReadFile(file)
		if err == nil && !slices.Contains(strings.Fields(string(now)), "io") {
			l.Enabled = append([]string{file}, l.Enabled...)
			err = os.WriteFile(file, []byte("+io"), 0)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// lift removes a limit, and moves the processes back to their previous group.
func (l limit) lift() error {
	if _, err := os.Stat(l.Group); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	err := l.set(0)
	if l.From != "" {
		for range 100 { // an exiting process takes a moment to leave the group
			_ = move(l.Group, l.From)
			if err = os.Remove(l.Group); err == nil || errors.Is(err, fs.ErrNotExist) {
				err = nil
				break
			}
			time.Sleep(20 * time.Millisecond)
		}
	}
	for _, file := range l.Enabled {
		_ = os.WriteFile(file, []byte("-io"), 0) // fails if another group needs the controller by now
	}
	return err
}

const membersFile = "cgroup.procs"

// move moves all processes of a group to another.
func move(from, to string) error {
	all, err := os.ReadFile(filepath.Join(from, membersFile))
	for pid := range strings.FieldsSeq(string(all)) {
		err = errors.Join(err, os.WriteFile(filepath.Join(to, membersFile), []byte(pid), 0))
	}
	return err
}

// tryLimit returns an error if the disk that holds folder cannot be throttled.
func tryLimit(directory string) error {
	l, err := newLimit(directory)
	if err == nil {
		err = l.set(slowWrites)
	}
	return errors.Join(err, l.lift())
}

// slowDisk throttles the writes of the node's processes. It uses their control group if that has no other processes,
// and a new group otherwise.
func slowDisk(directory, data string, node []string) error {
	if len(node) == 0 {
		return errors.New("the node is not running")
	}
	group, err := groupOf(node[0])
	if err != nil {
		return err
	}
	l := limit{Group: group}
	if root, _, _ := controls(); group != root && onlyNodeIn(group, node) {
		if l.Device, err = deviceOf(data); err == nil {
			err = l.enable()
		}
	} else {
		l, err = newLimit(data)
	}
	text, failed := json.Marshal(l)
	if err = errors.Join(err, failed); err == nil {
		err = os.WriteFile(filepath.Join(directory, limitFile), text, 0o600)
	}
	if err != nil {
		return errors.Join(err, l.lift())
	}
	if l.From != "" {
		err = l.moveIn(node)
	}
	if err = errors.Join(err, l.set(slowWrites)); err != nil {
		return errors.Join(err, freeDisk(directory))
	}
	return nil
}

// onlyNodeIn reports whether a group contains only the node's processes.
func onlyNodeIn(group string, node []string) bool {
	all, err := os.ReadFile(filepath.Join(group, membersFile))
	return err == nil && !slices.ContainsFunc(strings.Fields(string(all)),
		func(pid string) bool { return !slices.Contains(node, pid) })
}

// moveIn moves the node's processes into the group, including any that they start in the meantime.
func (l limit) moveIn(node []string) error {
	for moved := map[string]bool{}; ; {
		before := len(moved)
		for _, word := range node {
			pid, err := strconv.Atoi(word)
			if err != nil {
				return err
			}
			all, err := tree.Below(pid)
			if err != nil {
				return err
			}
			for _, p := range all {
				if !moved[p.Dir] {
					moved[p.Dir] = true
					if err := os.WriteFile(filepath.Join(l.Group, membersFile), []byte(filepath.Base(p.Dir)), 0); err != nil &&
						!errors.Is(err, unix.ESRCH) {
						return err
					}
				}
			}
		}
		if len(moved) == before {
			return nil
		}
	}
}

// groupOf returns the control group that governs a process's writes.
func groupOf(pid string) (string, error) {
	root, file, err := controls()
	if err != nil {
		return "", err
	}
	text, err := os.ReadFile(fmt.Sprintf("/proc/%s/cgroup", pid))
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(text)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) == 3 &&
			(fields[1] == "" && file == "io.max" || slices.Contains(strings.Split(fields[1], ","), "blkio")) {
			return filepath.Join(root, fields[2]), nil
		}
	}
	return "", fmt.Errorf("/proc/%s/cgroup lists no cgroup", pid)
}

// limitOf returns the active limit, or nil if there is none.
func limitOf(directory string) (*limit, error) {
	text, err := os.ReadFile(filepath.Join(directory, limitFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	l := &limit{}
	return l, json.Unmarshal(text, l)
}

// freeDisk undoes slowDisk.
func freeDisk(directory string) error {
	l, err := limitOf(directory)
	if l == nil || err != nil {
		return err
	}
	if err := l.lift(); err != nil {
		return err
	}
	return os.Remove(filepath.Join(directory, limitFile))
}

// timeDisk times synced writes under the same limit as the node's, and describes whether they are slow.
func timeDisk(directory, data string) (string, error) {
	if l, err := limitOf(directory); err != nil {
		return "", err
	} else if l != nil {
		if err := os.WriteFile(filepath.Join(l.Group, membersFile), []byte("0"), 0); err != nil {
			return "", err
		}
	}
	file, err := os.OpenFile(data, os.O_WRONLY|unix.O_TMPFILE|unix.O_DSYNC, 0o600) // an unnamed file cannot be left behind
	if err != nil {
		return "", err
	}
	defer file.Close()
	for quick, slow := 0, 0; ; { // a single write may be delayed by others
		start := time.Now()
		if _, err := file.WriteAt(make([]byte, 4096), 0); err != nil {
			return "", err
		}
		if time.Since(start) < slowWrite {
			quick++
		} else {
			slow++
		}
		switch decisiveWrites {
		case quick:
			return fmt.Sprintf("synced writes take less than %v", slowWrite), nil
		case slow:
			return fmt.Sprintf("synced writes take %v or more", slowWrite), nil
		}
	}
}

// decisiveWrites is the number of fast or slow writes that decides timeDisk's result.
const decisiveWrites = 2

// runSlowDiskRole runs one of the slow-disk roles.
func runSlowDiskRole(role, directory string) error {
	data := os.Getenv(dataVariable)
	switch role {
	case slowRole:
		return slowDisk(directory, data, strings.Fields(os.Getenv(nodeVariable)))
	case freeRole:
		return freeDisk(directory)
	}
	said, err := timeDisk(directory, data)
	fmt.Println(said)
	return err
}
