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

// What coup does beside a node for the fault slow-disk, with the run's folder as argument. The variables have the path
// of coup, the node's pids, and where its data is.
const (
	slowRole     = "slow-disk"
	freeRole     = "free-disk"
	timeRole     = "time-disk"
	selfVariable = "COUP"
	nodeVariable = "COUP_NODE"
	dataVariable = "COUP_DATA"
)

// A node whose disk is slow does slowWrites a second. So each takes longer than slowWrite.
const (
	slowWrites = 5
	slowWrite  = time.Second / slowWrites / 2
)

// limit is a control group whose writes are slowed down.
type limit struct {
	Group   string   `json:"group"`
	From    string   `json:"from,omitempty"`    // where its processes were; empty if the group was there before
	Device  string   `json:"device"`            // such as 8:0
	Enabled []string `json:"enabled,omitempty"` // groups that handed the control of writes down for it
}

// limitFile has the limit in force, so that whoever cleans up can take it back.
const limitFile = "slow-disk"

// controls is where the kernel has control groups that bound writes, and by which file.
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
	return "", "", errors.New("the kernel has no control group here that bounds writes")
}

// set bounds the writes of a group; 0 lifts the bound.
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

// deviceOf is the disk that has a folder.
func deviceOf(folder string) (string, error) {
	var stat unix.Stat_t
	if err := unix.Stat(folder, &stat); err != nil {
		return "", err
	}
	device := fmt.Sprintf("%d:%d", unix.Major(stat.Dev), unix.Minor(stat.Dev))
	about := "/sys/dev/block/" + device
	if _, err := os.Stat(about); err != nil {
		return "", fmt.Errorf("%s is on no disk whose writes the kernel bounds", folder)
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

// newLimit makes a group of the run's own for the writes to the disk of a folder. Machines that share a kernel share
// its groups, so the name has what only one of them has.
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

// enable has the groups above it hand the control of writes down.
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

// lift takes a limit back. The processes go where they were.
func (l limit) lift() error {
	if _, err := os.Stat(l.Group); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	err := l.set(0)
	if l.From != "" {
		for range 100 { // one that ends takes a moment to leave
			_ = move(l.Group, l.From)
			if err = os.Remove(l.Group); err == nil || errors.Is(err, fs.ErrNotExist) {
				err = nil
				break
			}
			time.Sleep(20 * time.Millisecond)
		}
	}
	for _, file := range l.Enabled {
		_ = os.WriteFile(file, []byte("-io"), 0) // somebody else may need it by now
	}
	return err
}

const membersFile = "cgroup.procs"

// move moves all processes of a group to another.
func move(from, to string) error {
	all, err := os.ReadFile(filepath.Join(from, membersFile))
	for _, pid := range strings.Fields(string(all)) {
		err = errors.Join(err, os.WriteFile(filepath.Join(to, membersFile), []byte(pid), 0))
	}
	return err
}

// tryLimit reports why no disk can be made slow here; nil if it can.
func tryLimit(folder string) error {
	l, err := newLimit(folder)
	if err == nil {
		err = l.set(slowWrites)
	}
	return errors.Join(err, l.lift())
}

// slowDisk slows down the writes of the node's processes: in their group, if nothing else is in it, or else in one of
// the run's own.
func slowDisk(folder, data string, node []string) error {
	if len(node) == 0 {
		return errors.New("the node does not run")
	}
	group, err := groupOf(node[0])
	if err != nil {
		return err
	}
	l := limit{Group: group}
	if root, _, _ := controls(); group != root && alone(group, node) {
		if l.Device, err = deviceOf(data); err == nil {
			err = l.enable()
		}
	} else {
		l, err = newLimit(data)
	}
	text, failed := json.Marshal(l)
	if err = errors.Join(err, failed); err == nil {
		err = os.WriteFile(filepath.Join(folder, limitFile), text, 0o600)
	}
	if err != nil {
		return errors.Join(err, l.lift())
	}
	if l.From != "" {
		err = l.take(node)
	}
	if err = errors.Join(err, l.set(slowWrites)); err != nil {
		return errors.Join(err, freeDisk(folder))
	}
	return nil
}

// alone reports whether a group has no other processes.
func alone(group string, node []string) bool {
	all, err := os.ReadFile(filepath.Join(group, membersFile))
	return err == nil && !slices.ContainsFunc(strings.Fields(string(all)),
		func(pid string) bool { return !slices.Contains(node, pid) })
}

// take moves processes into the group, with those that they start meanwhile.
func (l limit) take(node []string) error {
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

// groupOf is the group that bounds the writes of a process.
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
	return "", fmt.Errorf("/proc/%s/cgroup tells of no group", pid)
}

// limitOf is the limit in force; nil if there is none.
func limitOf(folder string) (*limit, error) {
	text, err := os.ReadFile(filepath.Join(folder, limitFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	l := &limit{}
	return l, json.Unmarshal(text, l)
}

// freeDisk takes back what slowDisk did.
func freeDisk(folder string) error {
	l, err := limitOf(folder)
	if l == nil || err != nil {
		return err
	}
	if err := l.lift(); err != nil {
		return err
	}
	return os.Remove(filepath.Join(folder, limitFile))
}

// timeDisk says how long a write takes that is as those of the node.
func timeDisk(folder, data string) (string, error) {
	if l, err := limitOf(folder); err != nil {
		return "", err
	} else if l != nil {
		if err := os.WriteFile(filepath.Join(l.Group, membersFile), []byte("0"), 0); err != nil {
			return "", err
		}
	}
	file, err := os.OpenFile(data, os.O_WRONLY|unix.O_TMPFILE|unix.O_DSYNC, 0o600) // it has no name, and so it cannot stay
	if err != nil {
		return "", err
	}
	defer file.Close()
	for quick, slow := 0, 0; ; { // one alone may have met others
		start := time.Now()
		if _, err := file.WriteAt(make([]byte, 4096), 0); err != nil {
			return "", err
		}
		if time.Since(start) < slowWrite {
			quick++
		} else {
			slow++
		}
		switch most {
		case quick:
			return fmt.Sprintf("synced writes take less than %v", slowWrite), nil
		case slow:
			return fmt.Sprintf("synced writes take %v or more", slowWrite), nil
		}
	}
}

// most is how many writes must be quick, or slow, for the disk to be.
const most = 2

// besideNode plays one of the roles above.
func besideNode(role, folder string) error {
	data := os.Getenv(dataVariable)
	switch role {
	case slowRole:
		return slowDisk(folder, data, strings.Fields(os.Getenv(nodeVariable)))
	case freeRole:
		return freeDisk(folder)
	}
	said, err := timeDisk(folder, data)
	fmt.Println(said)
	return err
}
