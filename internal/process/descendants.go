package process

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Descendants returns the directories in /proc of some processes and of their descendants, each once and parents first.
// It may miss a process that is created, or whose parent or sibling exits, during the call.
func Descendants(pids ...int) []string {
	var names []string
	for _, pid := range pids {
		names = append(names, strconv.Itoa(pid))
	}
	return descendants("/proc", names)
}

func descendants(proc string, pids []string) (dirs []string) {
	childrenOf := listedChildren
	if _, err := os.Stat(filepath.Join(proc, "thread-self/children")); err != nil {
		childrenOf = scanChildren(proc)
	}
	seen := map[string]bool{}
	for i := 0; i < len(pids); i++ {
		if !seen[pids[i]] {
			seen[pids[i]] = true
			dir := filepath.Join(proc, pids[i])
			dirs = append(dirs, dir)
			pids = append(pids, childrenOf(dir)...)
		}
	}
	return dirs
}

// listedChildren returns the children of the process with a directory. Its cost does not depend on other processes.
func listedChildren(dir string) (pids []string) {
	threads, _ := os.ReadDir(filepath.Join(dir, "task")) // the process may have exited
	for _, thread := range threads {
		children, _ := os.ReadFile(filepath.Join(dir, "task", thread.Name(), "children"))
		pids = append(pids, strings.Fields(string(children))...)
	}
	return pids
}

// scanChildren returns a replacement for listedChildren, for a kernel without CONFIG_PROC_CHILDREN.
func scanChildren(proc string) func(dir string) []string {
	const parentField = 1
	children := map[string][]string{}
	dirs, _ := filepath.Glob(filepath.Join(proc, "[0-9]*")) // the pattern is valid
	for _, dir := range dirs {
		stat, _ := os.ReadFile(filepath.Join(dir, "stat")) // the process may have exited
		if fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:])); len(fields) > parentField {
			children[fields[parentField]] = append(children[fields[parentField]], filepath.Base(dir))
		}
	}
	return func(dir string) []string { return children[filepath.Base(dir)] }
}
