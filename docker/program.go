package docker

import (
	"context"
	"debug/elf"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"strings"

	"github.com/moby/moby/client"
)

// architectures maps ELF machine types to GOARCH values.
var architectures = map[elf.Machine]string{
	elf.EM_X86_64: "amd64", elf.EM_AARCH64: "arm64", elf.EM_386: "386", elf.EM_ARM: "arm",
	elf.EM_RISCV: "riscv64", elf.EM_PPC64: "ppc64le", elf.EM_S390: "s390x",
}

// architectureOf returns the Docker host's architecture as a GOARCH value. It returns an error if the daemon does not
// run Linux containers.
func architectureOf(ctx context.Context, c *client.Client) (string, error) {
	v, err := c.ServerVersion(ctx, client.ServerVersionOptions{})
	if err != nil {
		return "", fmt.Errorf("docker: query the Docker host's architecture: %w", err)
	}
	if v.Os != "linux" {
		return "", fmt.Errorf("docker: the Docker daemon runs %s containers, not Linux containers", v.Os)
	}
	return v.Arch, nil
}

// programFor returns the path of an executable that runs in an image FROM scratch on the given architecture. That is
// binary itself if possible and otherwise, as on macOS, the cross-compiled file BINARY-linux-ARCH.
func programFor(binary, architecture string) (string, error) {
	beside := strings.TrimSuffix(binary, ".exe") + "-linux-" + architecture
	refused := static(binary, architecture)
	if _, unreadable := errors.AsType[*fs.PathError](refused); refused == nil || unreadable {
		return binary, refused
	}
	switch err := static(beside, architecture); {
	case errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("docker: %s %w, and there is no %s", binary, refused, beside)
	case err != nil:
		return "", fmt.Errorf("docker: %s %w", beside, err)
	}
	return beside, nil
}

// Runs returns an error if a program would not run in an image FROM scratch on this machine's architecture.
func Runs(program string) error { return static(program, runtime.GOARCH) }

// static returns an error unless a file is a statically linked ELF executable for the given architecture.
func static(path, architecture string) error {
	program, err := os.Open(path)
	if err != nil {
		return err
	}
	defer program.Close()
	binary, err := elf.NewFile(program)
	if err != nil {
		return fmt.Errorf("is not a Linux binary, which containers need; --env netns runs scripts, too: %w", err)
	}
	if of := architectures[binary.Machine]; of != architecture {
		return fmt.Errorf("was built for %s, but the Docker host is %s", of, architecture)
	}
	for _, p := range binary.Progs {
		if p.Type == elf.PT_INTERP {
			return fmt.Errorf(
				"is linked dynamically and cannot run in an image FROM scratch: build it with CGO_ENABLED=0, or run it with --env netns")
		}
	}
	return nil
}
