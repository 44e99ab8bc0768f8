package terminal

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"coup/internal/format"
)

// Program is the name by which the user's shell starts this program, such as "coup" or "bin/coup", quoted for the
// shell. Commands that are printed for the user to paste start with it.
type Program string

// ProgramOf returns the Program for a process with the given arguments, usually os.Args.
func ProgramOf(args []string) Program {
	if len(args) == 0 || args[0] == "" {
		return "coup"
	}
	name := args[0]
	if runtime.GOOS == "windows" {
		name = typed(name)
	}
	return Program(format.Quote(name))
}

// Command replaces the leading "coup" of a command line with p, so that the line runs as printed.
func (p Program) Command(line string) string {
	if arguments, ok := strings.CutPrefix(line, "coup "); ok {
		return string(p) + " " + arguments
	}
	return line
}

// InText does the same as Command for every command that text mentions in backquotes.
func (p Program) InText(text string) string {
	return strings.ReplaceAll(text, "`coup ", "`"+string(p)+" ")
}

// typed returns the shortest name by which a shell in the working directory finds the program at path. PowerShell
// always passes the full path, whatever the user typed, and does not run a program whose name is quoted.
func typed(path string) string {
	if !filepath.IsAbs(path) {
		return path
	}
	name := strings.TrimSuffix(filepath.Base(path), ".exe")
	if found, err := exec.LookPath(name); err == nil && strings.EqualFold(found, path) {
		return name
	}
	if short := RelativePath(path); short != path {
		return "." + string(filepath.Separator) + short
	}
	return path
}

// RelativePath returns path relative to the working directory if it is below it, and otherwise unchanged. Either
// may be reached through a symbolic link.
func RelativePath(path string) string {
	here, err := os.Getwd()
	if err != nil {
		return path
	}
	if short, err := filepath.Rel(here, path); err == nil && !strings.HasPrefix(short, "..") {
		return short
	}
	working, err := os.Stat(here)
	if err != nil || !filepath.IsAbs(path) {
		return path
	}
	for dir := filepath.Dir(path); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && os.SameFile(info, working) {
			short, _ := filepath.Rel(dir, path) // both are absolute
			return short
		}
	}
	return path
}
