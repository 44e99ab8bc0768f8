package kubeapi

import (
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/cluster"
	"coup/internal/process"
)

// maxKept is how much of kubectl's standard error is kept, in bytes.
const maxKept = 4096

// An ExecFunc starts a command in a container. Reading the result returns the command's standard output, and writing
// goes to its standard input. Read returns io.EOF once the command has succeeded, an *ExitError if it has failed, and a
// *StatusError if it could not be started or the stream broke. Close does not end a command that ignores its input.
type ExecFunc func(p Pod, container string, command []string, stdin bool) (io.ReadWriteCloser, error)

// An ExitError reports that a command exited with an error.
type ExitError struct{ Message, Stderr string }

func (e *ExitError) Error() string { return e.Message }

// goneMessages lists what kubectl, the API server, the kubelet and the runtimes say about a container that is gone.
var goneMessages = []string{"is not valid for pod", "pod does not exist", "container not found", "CONTAINER_EXITED",
	"container not running", "container is not created or running", "in a completed pod"}

// IsContainerGone reports whether Exec failed because the container no longer runs. The status code does not show that.
func IsContainerGone(err error) bool {
	status, ok := errors.AsType[*StatusError](err)
	return ok && (status.Code == http.StatusNotFound && strings.HasPrefix(status.Message, "pods ") ||
		slices.ContainsFunc(goneMessages, func(text string) bool { return strings.Contains(status.Message, text) }))
}

// A kubectlProcess is a running `kubectl exec`. If coup is killed, its standard input ends.
type kubectlProcess struct {
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	stdout *os.File
	stderr process.Tail
	result func() error // waits for kubectl to exit
}

func execWithKubectl(kubeContext string, p Pod, container string, command []string, stdin bool) (io.ReadWriteCloser,
	error) {
	words := []string{"exec", "--namespace=" + p.Namespace, "--container=" + container, "pod/" + p.Name}
	if kubeContext != "" {
		words = append(words, "--context="+kubeContext)
	}
	if stdin {
		words = append(words, "--stdin")
	}
	k := &kubectlProcess{cmd: exec.Command("kubectl", slices.Concat(words, []string{"--"}, command)...)}
	k.result = sync.OnceValue(k.wait)
	stdout, written, err := os.Pipe() // unlike StdoutPipe, it can be read after Wait
	if err != nil {
		return nil, err
	}
	defer written.Close()
	k.stdout, k.stderr.Size = stdout, maxKept
	k.cmd.Stdout, k.cmd.Stderr, k.cmd.WaitDelay = written, &k.stderr, time.Second
	k.cmd.SysProcAttr = process.OwnGroup() // it must survive Ctrl-C, so that the faults can be healed
	if k.stdin, err = k.cmd.StdinPipe(); err == nil {
		err = k.cmd.Start()
	}
	if err != nil {
		return nil, errors.Join(startError{err}, stdout.Close())
	}
	return k, nil
}

func (k *kubectlProcess) Read(b []byte) (int, error) {
	n, err := k.stdout.Read(b)
	if err == io.EOF {
		err = k.result()
	}
	return n, err
}

func (k *kubectlProcess) Write(b []byte) (int, error) {
	n, err := k.stdin.Write(b)
	if err != nil {
		err = k.result()
	}
	return n, err
}

func (k *kubectlProcess) Close() error {
	_, _ = k.stdin.Close(), k.cmd.Process.Kill()
	_ = k.result()
	return k.stdout.Close()
}

// remoteExit matches the last line of kubectl if the command itself has failed.
var remoteExit = regexp.MustCompile(`(command terminated with exit code \d+)\s*$`)

// wait returns what Read returns at the end of a stream.
func (k *kubectlProcess) wait() error {
	err := k.cmd.Wait()
	stderr := k.stderr.String()
	switch exit := remoteExit.FindStringSubmatch(stderr); {
	case err == nil || errors.Is(err, exec.ErrWaitDelay):
		return io.EOF
	case exit != nil:
		return &ExitError{Message: exit[1], Stderr: strings.TrimSuffix(stderr, exit[0])}
	}
	if _, message, found := strings.Cut(stderr, "Error from server (NotFound): "); found {
		return &StatusError{Code: http.StatusNotFound, Message: cluster.SummarizeOutput(message)}
	}
	if _, message, found := strings.Cut(stderr, "Error from server (Forbidden): "); found {
		return &StatusError{Code: http.StatusForbidden, Message: cluster.SummarizeOutput(message)}
	}
	return &StatusError{Code: http.StatusBadGateway,
		Message: "kubectl exec: " + cluster.SummarizeOutput(stderr, err.Error())}
}
