package nodelog

import (
	"io/fs"
	"path"
	"slices"
	"strings"
)

// Gaps returns notes for a verdict about what the logs in a run's directory cannot show.
func Gaps(run fs.FS) (notes []string) {
	var nodes []string
	wrote, watched, followed := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, name := range All(run) {
		node, further := Owner(name)
		if !slices.Contains(nodes, node) {
			_, err := fs.Stat(run, path.Join("nodes", node, Dir))
			nodes, followed[node] = append(nodes, node), err == nil
		}
		if further && path.Base(name) == KernelFile {
			events, err := fs.ReadFile(run, name)
			watched[node] = err == nil && !strings.Contains(string(events), Incomplete)
		} else if info, err := fs.Stat(run, name); err == nil && info.Size() > 0 {
			wrote[node] = true
		}
	}
	without := func(has map[string]bool) string {
		return strings.Join(slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return has[node] }), ", ")
	}
	if silent := without(wrote); silent != "" {
		notes = append(notes, "There was no log to search for crashes and `broken` messages: coup found no output or "+
			"log file of "+silent+".")
	}
	if without(followed) != "" {
		notes = append(notes, "coup could search only the nodes' output, and not their log files. The crash of a child "+
			"process counts only if that output reports it.")
	} else if without(watched) != "" {
		notes = append(notes, "The kernel did not report all exits here, so the crash of a child process counts only if "+
			"a log reports it.")
	}
	return notes
}

// Unflushed is the note for a system that declares `broken` messages. Nothing outside a process shows its buffers.
const Unflushed = "A `broken` message is missed if its node had not flushed it before a kill, or wrote it to a log file " +
	"that coup did not find. C programs buffer standard output: start them with `stdbuf -oL`, or set `terminal`."
