package exactreplay

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// A Test is a test function that calls couptest.Simulate, and the binary that contains it.
type Test struct {
	Program string `json:"program"`
	Dir     string `json:"folder"` // the directory of its package, in which it runs
	Run     string `json:"run"`    // as for "go test -run"
	// Inexact explains why the binary does not have the patched runtime. It is empty if it does.
	Inexact string `json:"inexact,omitempty"`
}

// A toolchain is the Go installation that the go command selects for a package.
type toolchain struct{ GOROOT, GOVERSION, GOMODCACHE string }

// goOutput runs the go command in dir and returns its standard output.
func goOutput(ctx context.Context, dir string, args ...string) ([]byte, error) {
	command := exec.CommandContext(ctx, "go", args...)
	command.Dir = dir
	output, err := command.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
		err = errors.New(string(bytes.TrimSpace(exit.Stderr)))
	}
	return bytes.TrimSpace(output), err
}

// cacheDir returns a directory that persists between sweeps. If the user's cache directory is unusable, it returns one
// below fallback.
func cacheDir(kind, key, fallback string) (string, error) {
	name := filepath.Join("coup", kind, fmt.Sprintf("%x", sha256.Sum256([]byte(key)))[:16])
	if cache, err := os.UserCacheDir(); err == nil && os.MkdirAll(filepath.Join(cache, name), 0o755) == nil {
		return filepath.Join(cache, name), nil
	}
	return filepath.Join(fallback, name), os.MkdirAll(filepath.Join(fallback, name), 0o755)
}

// patchableRoot returns a GOROOT for the toolchain that accepts overlays. The go command keeps downloaded toolchains in
// the module cache and rejects overlays there, so such a toolchain gets a second path: a link, or else a copy.
func (t toolchain) patchableRoot(fallback string) (string, error) {
	if t.GOMODCACHE == "" || !strings.HasPrefix(t.GOROOT, filepath.Clean(t.GOMODCACHE)+string(filepath.Separator)) {
		return t.GOROOT, nil
	}
	dir, err := cacheDir("toolchains", t.GOROOT, fallback)
	if err != nil {
		return "", err
	}
	root := filepath.Join(dir, "go")
	if err := os.Symlink(t.GOROOT, root); err == nil || errors.Is(err, os.ErrExist) {
		return root, nil
	}
	if _, err := os.Stat(root); err == nil {
		return root, nil
	}
	partial, err := os.MkdirTemp(dir, "copy-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(partial)
	if err := os.CopyFS(partial, os.DirFS(t.GOROOT)); err != nil {
		return "", err
	}
	return root, os.Rename(partial, root)
}

// Build builds the tests of a package, which is named relative to the directory from ("" for the current one), and
// puts the binary into dir. The first build with a toolchain recompiles all packages and takes minutes. If the
// toolchain cannot be patched, Build builds without the patch and sets Inexact.
func Build(ctx context.Context, from, name, run, dir string) (Test, error) {
	directory, err := goOutput(ctx, from, "list", "-find", "-f", "{{.Dir}}", "--", name)
	if err != nil {
		return Test{}, fmt.Errorf("%s: %w", name, err)
	}
	if bytes.ContainsRune(directory, '\n') || len(directory) == 0 {
		return Test{}, fmt.Errorf("%s must name exactly one package", name)
	}
	var tools toolchain
	settings, err := goOutput(ctx, from, "env", "-json", "GOROOT", "GOVERSION", "GOMODCACHE")
	if err == nil {
		err = json.Unmarshal(settings, &tools)
	}
	if err != nil {
		return Test{}, fmt.Errorf("go env: %w", err)
	}
	root, err := tools.patchableRoot(dir)
	if err != nil {
		return Test{}, fmt.Errorf("prepare %s for patching: %w", tools.GOVERSION, err)
	}
	binary := "tests"
	if runtime.GOOS == "windows" {
		binary += ".exe"
	}
	t := Test{Program: filepath.Join(dir, binary), Dir: string(directory), Run: run}
	build := exec.CommandContext(ctx, filepath.Join(root, "bin", "go"), "test", "-c", "-vet=off", "-o", t.Program)
	build.Dir, build.Env = from, append(os.Environ(), "GOROOT="+root, "GOTOOLCHAIN=local")
	switch overlay, err := writeOverlay(root, tools.GOVERSION, dir); {
	case errors.Is(err, errUnknownRuntime):
		t.Inexact = err.Error()
	case err != nil:
		return t, err
	default:
		build.Args = append(build.Args, "-overlay", overlay)
	}
	build.Args = append(build.Args, name)

	// The go command skips linking if its target is up to date, and otherwise replaces the file without changing it. So
	// the build starts from a link to the last binary of this package. The cache is only an optimization.
	cache, err := cacheDir("tests", t.Dir, dir)
	if err != nil {
		return t, err
	}
	last := filepath.Join(cache, binary)
	_ = linkOrCopy(last, t.Program)
	output, err := build.CombinedOutput()
	if err != nil {
		return t, fmt.Errorf("build the tests of %s: %w: %s", name, err, bytes.TrimSpace(output))
	}
	if _, err := os.Stat(t.Program); err != nil || bytes.Contains(output, []byte("[no test files]")) {
		return t, fmt.Errorf("%s has no tests", name)
	}
	_ = linkOrCopy(t.Program, last)
	return t, nil
}

// linkOrCopy atomically replaces to with a hard link to from, or with a copy of it.
func linkOrCopy(from, to string) error {
	dir, err := os.MkdirTemp(filepath.Dir(to), ".new-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	partial := filepath.Join(dir, "file")
	if os.Link(from, partial) != nil {
		content, err := os.ReadFile(from)
		if err != nil {
			return err
		}
		if err := os.WriteFile(partial, content, 0o755); err != nil {
			return err
		}
	}
	return os.Rename(partial, to)
}
