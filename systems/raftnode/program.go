package raftnode

import (
	"debug/elf"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// program returns the path of the raftnode binary: given, or by default the one next to this executable. It must be a
// statically linked Linux program, because a node's container has no dynamic loader or libraries.
func program(given string) (string, error) {
	path := given
	if path == "" {
		self, err := os.Executable()
		if err != nil {
			return "", fmt.Errorf("find this program: %w", err)
		}
		path = filepath.Join(filepath.Dir(self), "raftnode"+filepath.Ext(self)) // .exe on Windows
	}
	path, err := filepath.Abs(path)
	if err != nil {
		return "", fmt.Errorf("find the raftnode binary: %w", err)
	}
	if err := checkStatic(path); err != nil {
		return "", err
	}
	return path, nil
}

// checkStatic returns an error unless path is a statically linked Linux program or, as on macOS, has a cross-compiled
// one next to it.
func checkStatic(path string) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("there is no raftnode binary at %s: run `make build`, or give its path with --binary", path)
	case err != nil:
		return fmt.Errorf("raftnode binary: %w", err)
	case info.IsDir():
		return fmt.Errorf("%s is a directory: --binary takes the path of the raftnode binary", path)
	case info.Mode()&0o111 == 0 && runtime.GOOS != "windows":
		return fmt.Errorf("%s is not executable: `chmod +x` it, or run `make build`", path)
	}
	file, err := elf.Open(path)
	if err != nil {
		name := strings.TrimSuffix(filepath.Base(path), ".exe")
		if beside, _ := fs.Glob(os.DirFS(filepath.Dir(path)), name+"-linux-*"); len(beside) > 0 {
			return nil // package docker picks the one for the daemon's architecture
		}
		return fmt.Errorf("%s is not a Linux program: build it with `make build`", path)
	}
	defer file.Close()
	for _, program := range file.Progs {
		if program.Type == elf.PT_INTERP {
			return fmt.Errorf(
				"%s is linked dynamically and would not start in a container FROM scratch: build it with CGO_ENABLED=0, as `make build` does",
				path)
		}
	}
	return nil
}
