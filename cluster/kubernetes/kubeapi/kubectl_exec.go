package kubeapi

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/http/httpproxy"

	"coup/cluster"
	"coup/internal/process"
)

// kubectlArguments returns the arguments that run a subcommand of kubectl in a context.
func kubectlArguments(kubeContext, subcommand string, rest ...string) []string {
	if kubeContext == "" {
		return append([]string{subcommand}, rest...)
	}
	return append([]string{subcommand, "--context=" + kubeContext}, rest...)
}

// isProxied reports whether kubectl reaches the API server of a context through a proxy, as its kubeconfig or the
// environment may demand. `kubectl proxy` then cannot carry exec streams, because it dials those directly. If
// in doubt, the result is true, since `kubectl exec` works either way.
func isProxied(kubeContext string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), retryTime)
	defer cancel()
	var config struct {
		Clusters []struct {
			Cluster struct {
				Server   string
				ProxyURL string `json:"proxy-url"`
			}
		}
	}
	text, _ := exec.CommandContext(ctx, "kubectl",
		kubectlArguments(kubeContext, "config", "view", "--minify", "--output=json")...).Output()
	server := &url.URL{Scheme: "https", Host: os.Getenv("KUBERNETES_SERVICE_HOST")}
	if json.Unmarshal(text, &config) == nil && len(config.Clusters) > 0 {
		named := config.Clusters[0].Cluster
		parsed, err := url.Parse(named.Server)
		if named.ProxyURL != "" || err != nil || parsed.Host == "" {
			return true // kubectl itself handles every form
		}
		server = parsed
	} else if kubeContext != "" || server.Host == "" || ctx.Err() != nil { // only a pod needs no kubeconfig
		return true
	}
	proxy, err := httpproxy.FromEnvironment().ProxyFunc()(server)
	return proxy != nil || err != nil
}

// A kubectlProcess is like a Process, but has a `kubectl exec` of its own. If coup is killed, its standard input ends.
type kubectlProcess struct {
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	stdout *os.File
	stderr process.Tail
	result func() error // waits for kubectl to exit
}

func execWithKubectl(kubeContext string, p Pod, container string, command []string, stdin bool) (io.ReadWriteCloser,
	error) {
	flags := []string{"--namespace=" + p.Namespace, "--container=" + container, "pod/" + p.Name}
	if stdin {
		flags = append(flags, "--stdin")
	}
	k := &kubectlProcess{cmd: exec.Command("kubectl",
		kubectlArguments(kubeContext, "exec", append(append(flags, "--"), command...)...)...)}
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

// wait returns what Process.Read returns at the end of a stream.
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
	return &StatusError{Code: http.StatusBadGateway,
		Message: "kubectl exec: " + cluster.SummarizeOutput(stderr, err.Error())}
}
