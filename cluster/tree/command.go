//go:build linux

package tree

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"coup/cluster"
	"coup/internal/process"
)

// Enter moves the calling OS thread into the node's mount namespace, and makes its children start in the node's PID
// namespace. No other goroutine may use the thread afterward.
func (p *Tree) Enter() error {
	if p == nil || p.Dead() {
		return os.ErrProcessDone
	}
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return fmt.Errorf("leave the working directory: %w", err)
	}
	for _, of := range []struct {
		name string
		kind int
	}{{"pid", unix.CLONE_NEWPID}, {"mnt", unix.CLONE_NEWNS}} {
		namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/%s", p.Pid, of.name))
		if err != nil {
			return err
		}
		err = unix.Setns(int(namespace.Fd()), of.kind)
		if err = errors.Join(err, namespace.Close()); err != nil {
			return fmt.Errorf("enter the node: %w", err)
		}
	}
	return nil
}

// Run runs a command inside a node, as cluster.Commander specifies. in must call its argument on a thread that has
// entered the node. The command's process group is killed when ctx is done. dir is the working directory; if it is
// empty, the command inherits this process's directory.
func Run(ctx context.Context, words, environment []string, dir string, in func(func() error) error) (string, error) {
	var out process.Output
	var wrote process.Tail
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(cmd.Environ(), environment...), &out, &wrote
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	if cmd.Dir = dir; dir == "" {
		cmd.Dir, _ = os.Getwd() // a thread loses its working directory when it enters a node
	}
	if err := in(cmd.Start); err != nil {
		return "", &cluster.CommandError{Command: words, Exit: err.Error()}
	}
	err := cmd.Wait()
	if out.Err() != nil {
		return "", fmt.Errorf("%s: %w", strings.Join(words, " "), out.Err())
	}
	if ctx.Err() != nil {
		return "", fmt.Errorf("%s did not finish in time", strings.Join(words, " "))
	}
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		return "", &cluster.CommandError{Command: words, Exit: failed.Error(),
			Wrote: cluster.SummarizeOutput(wrote.String(), out.String())}
	}
	return out.String(), err
}
