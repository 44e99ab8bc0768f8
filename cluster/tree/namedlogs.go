//go:build linux

package tree

import (
	"os"
	"regexp"
	"strings"

	"coup/cluster"
	"coup/cluster/nodelog"
)

var absolutePath = regexp.MustCompile(`(?:^|[\s=:>"'])(/[\w./+@-]+)`)

// announceLogs passes on the paths in a process's arguments, environment and files. Without a watch, nothing else shows
// a log outside its directories that it opens anew for each line.
func announceLogs(p cluster.Process, logs *nodelog.Recorder) {
	for _, match := range absolutePath.FindAllStringSubmatch(strings.Join(settingsOf(p), "\n"), -1) {
		var size int64
		if info, err := os.Stat(match[1]); err == nil {
			size = info.Size()
		}
		logs.Opens(match[1], size)
	}
}
