//go:build linux

package tree

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
)

// socketsVariable passes the result of ServerSockets to a process in another network namespace, which cannot list them.
const socketsVariable = "COUP_SERVER_SOCKETS"

var (
	// listener matches a line of /proc/net/unix for a socket that accepts connections. The group is its path.
	listener = regexp.MustCompile(`(?m)^\S+ \S+ \S+ 00010000 \S+ \S+ +\d+ ([^@\n].*)$`)
	// systemService matches the sockets through which the C library resolves names, and the journal's.
	systemService = regexp.MustCompile(`^(/var)?/(run|lib)/(\.?nscd(_socket)?|nslcd|sss|avahi-daemon|(samba/)?winbindd|` +
		`systemd/(resolve|userdb|journal))(/|$)`)
)

// ServerSockets returns the paths of the Unix sockets on which the machine's servers listened at its first call, which
// must precede the start of the first node. It omits the name services. The caller must not change the result.
var ServerSockets = sync.OnceValue(func() (paths []string) {
	if json.Unmarshal([]byte(os.Getenv(socketsVariable)), &paths) != nil {
		return listServerSockets()
	}
	os.Unsetenv(socketsVariable)
	return paths
})

// PassServerSockets makes ServerSockets return the machine's present sockets in the process that a command starts.
func PassServerSockets(c *exec.Cmd) {
	text, _ := json.Marshal(listServerSockets()) // strings cannot fail
	c.Env = append(c.Environ(), socketsVariable+"="+string(text))
}

func listServerSockets() (paths []string) {
	table, _ := os.ReadFile("/proc/net/unix") // a kernel without it has no such sockets
	for _, m := range listener.FindAllStringSubmatch(string(table), -1) {
		for _, path := range placesOf(m[1]) {
			path = realPath(path)
			if info, err := os.Lstat(path); err == nil && info.Mode().Type() == os.ModeSocket {
				paths = append(paths, path)
			}
		}
	}
	slices.Sort(paths)
	return slices.DeleteFunc(slices.Compact(paths), systemService.MatchString)
}

// placesOf returns the paths that the name of a socket may stand for. The kernel does not say to which directory a
// relative one refers, and each thread may have its own.
func placesOf(name string) (paths []string) {
	if filepath.IsAbs(name) {
		return []string{name}
	}
	links, _ := filepath.Glob("/proc/[0-9]*/task/*/cwd") // the pattern is valid
	for _, link := range links {
		if dir, err := os.Readlink(link); err == nil {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}
