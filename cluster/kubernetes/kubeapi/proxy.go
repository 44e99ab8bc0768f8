package kubeapi

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"coup/cluster"
	"coup/internal/process"
)

// CurrentContext returns the name of the kubeconfig's current context. In a pod, which needs none, it may be empty.
func CurrentContext(ctx context.Context) (string, error) {
	if _, err := exec.LookPath("kubectl"); err != nil {
		return "", errors.New("kubectl is not in the PATH")
	}
	output, err := exec.CommandContext(ctx, "kubectl", "config", "current-context").Output()
	name := strings.TrimSpace(string(output))
	if name != "" || os.Getenv("KUBERNETES_SERVICE_HOST") != "" || os.Getenv("KUBERNETES_MASTER") != "" {
		return name, nil
	}
	// kubectl would fall back to localhost:8080, and each request would be retried until it times out.
	home, _ := os.UserHomeDir()
	paths := cmp.Or(os.Getenv("KUBECONFIG"), filepath.Join(home, ".kube", "config"))
	if !slices.ContainsFunc(filepath.SplitList(paths), func(path string) bool {
		_, err := os.Stat(path)
		return !errors.Is(err, os.ErrNotExist)
	}) {
		return "", fmt.Errorf("the kubeconfig %s does not exist: log in to the cluster, or set KUBECONFIG", paths)
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		output = exit.Stderr
	}
	return "", fmt.Errorf("the kubeconfig %s selects no cluster (%s): correct it, or pass --context", paths,
		cluster.SummarizeOutput(string(output), "it has no current context"))
}

// A proxy runs `kubectl proxy` on a Unix socket in a private directory, and restarts it if it exits.
type proxy struct {
	kubeContext string
	output      io.Writer // receives what kubectl prints once it serves

	mu      sync.Mutex
	closed  bool
	socket  string
	exited  chan struct{} // nil before the first start
	release func()        // ends the process and removes its directory
}

// watchdog runs a command until its own standard input closes, which also happens if coup is killed. $0 is a directory
// to remove then.
const watchdog = `"$@" </dev/null & exec >/dev/null 2>&1; read -r _; kill $!; rm -r "$0"`

func (p *proxy) dial(ctx context.Context) (net.Conn, error) {
	socket, err := p.running(ctx)
	if err != nil {
		return nil, err
	}
	return new(net.Dialer).DialContext(ctx, "unix", socket)
}

// A startError means that kubectl refused to start, so that a retry is pointless.
type startError struct{ error }

// running returns the socket of the running proxy.
func (p *proxy) running(ctx context.Context) (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return "", startError{net.ErrClosed}
	}
	if p.exited != nil {
		select {
		case <-p.exited:
			p.release()
		default:
			return p.socket, nil
		}
	}
	p.exited = nil
	if err := p.start(ctx); err != nil {
		return "", startError{fmt.Errorf("kubectl proxy: %w", err)}
	}
	return p.socket, nil
}

func (p *proxy) start(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "coup-kube-")
	if err != nil {
		return err
	}
	p.socket = filepath.Join(dir, "api")
	words := []string{"kubectl", "proxy", "--unix-socket=" + p.socket, "--append-server-path"}
	if p.kubeContext != "" {
		words = append(words, "--context="+p.kubeContext)
	}
	if runtime.GOOS != "windows" {
		words = append([]string{"sh", "-c", watchdog, dir}, words...)
	}
	cmd := exec.Command(words[0], words[1:]...)
	cmd.SysProcAttr = process.OwnGroup() // it must survive Ctrl-C, so that the faults can be healed
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	output, err := cmd.StdoutPipe()
	if err == nil {
		cmd.Stderr = cmd.Stdout
		err = cmd.Start()
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	p.release = func() {
		_ = stdin.Close()
		if runtime.GOOS == "windows" {
			_ = cmd.Process.Kill()
		}
		_ = cmd.Wait()
		_ = os.RemoveAll(dir)
	}
	started, exited := make(chan error, 1), make(chan struct{})
	go func() {
		defer close(exited)
		started <- awaitServing(output)
		_, _ = io.Copy(p.output, output)
	}()
	select {
	case err = <-started:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		p.release()
		return err
	}
	p.exited = exited
	return nil
}

// awaitServing reads the proxy's output until it listens. If it exits instead, the error has its output.
func awaitServing(output io.Reader) error {
	var text strings.Builder
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "Starting to serve") {
			return nil
		}
		text.WriteString(lines.Text() + "\n")
	}
	return errors.New(cluster.SummarizeOutput(text.String(), "it exited"))
}

func (p *proxy) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed && p.exited != nil {
		p.release()
	}
	p.closed = true
}
