package docker

import (
	"bytes"
	"context"
	"debug/elf"
	"fmt"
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

// programFor reads an executable that runs in an image FROM scratch on the given architecture. That is binary itself if
// possible and otherwise, as on macOS, the cross-compiled file BINARY-linux-ARCH.
func programFor(binary, architecture string) ([]byte, error) {
	beside := strings.TrimSuffix(binary, ".exe") + "-linux-" + architecture
	content, err := os.ReadFile(binary)
	if err != nil {
		return nil, err
	}
	refused := static(content, architecture)
	if refused == nil {
		return content, nil
	}
	content, err = os.ReadFile(beside)
	if os.IsNotExist(err) {
		return nil, fmt.Errorf("docker: %s %w, and there is no %s", binary, refused, beside)
	}
	if err == nil {
		err = static(content, architecture)
	}
	if err != nil {
		return nil, fmt.Errorf("docker: %s %w", beside, err)
	}
	return content, nil
}

// Runs returns an error if a program would not run in an image FROM scratch on this machine's architecture.
func Runs(program string) error {
	content, err := os.ReadFile(program)
	if err != nil {
		return err
	}
	return static(content, runtime.GOARCH)
}

// static returns an error unless program is a statically linked ELF executable for the given architecture.
func static(program []byte, architecture string) error {
	binary, err := elf.NewFile(bytes.NewReader(program))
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
