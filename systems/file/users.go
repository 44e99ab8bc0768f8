package file

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

// changesUser matches programs that change the user of a process or the owner of a file.
var changesUser = regexp.MustCompile(`\b(runuser|gosu|su-exec|setpriv|chown)\b|\bsu -`)

// UserChange returns the name of a program with which a script changes its user, or "" if none is found.
func UserChange(script string) string { return changesUser.FindString(script) }

// maxScript is the size in bytes of the largest script that ChangesUser searches.
const maxScript = 1 << 16

// ChangesUser returns the name of a program with which a node changes its user, or "" if none is found. It searches the
// start command, the scripts that it names, and the node's files. It ignores a script that can also take the user's ID
// with `unshare --map-user`, which needs no root.
func (s *System) ChangesUser() string {
	texts := slices.Concat(s.Start, slices.Collect(maps.Values(s.description.Files)))
	for _, word := range s.Start {
		if path := s.resolve(word); path != word {
			if info, err := os.Stat(path); err == nil && info.Size() <= maxScript {
				script, _ := os.ReadFile(path)
				texts = append(texts, string(script))
			}
		}
	}
	for _, text := range texts {
		if found := UserChange(text); found != "" && !strings.Contains(text, "--map-user") {
			return found
		}
	}
	return ""
}
