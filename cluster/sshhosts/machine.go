package sshhosts

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"coup/cluster"
	"coup/cluster/disk"
	"coup/cluster/relay"
	"coup/cluster/rpc"
	"coup/internal/process"
)

// AgentCommand is the hidden subcommand with which coup runs on a remote machine.
const AgentCommand = "host-agent"

// The lines that a machine prints before its agent starts serving. Any other lines come from its login scripts.
const (
	lineWanted  = "coup is wanted for "
	lineReady   = "coup is ready"
	lineRefusal = "coup refuses: "
	lineRemoved = "coup removes: "
)

// The directories next to the copy of coup.
const (
	runDir    = "run"
	copiesDir = "copies" // the nodes' programs, by digest
)

// scriptPrefix starts every remote script, and sets $d to coup's directory. See session for the restrictions on
// scripts.
const scriptPrefix = `if [ "$(id -u)" = 0 ]; then d=/var/lib/coup; else d="${XDG_CACHE_HOME:-$HOME/.cache}/coup"; fi;
`

// startScript is a script that runs coup on a machine. If the machine has no copy of coup, it reads one from standard
// input. %[1]s is the copy's name.
const startScript = scriptPrefix + `
p="$d/%[1]s";
[ -x "$p" ] || {
  mkdir -p "$d" && rm -f "$d"/coup-* && echo "` + lineWanted + `$(uname -s) $(uname -m)" && read -r size &&
  head -c "$size" >"$p.$$" && [ "$(wc -c <"$p.$$")" -eq "$size" ] && chmod 755 "$p.$$" && mv "$p.$$" "$p"; } ||
  { rm -f "$p.$$"; exit 1; };
exec "$p" ` + AgentCommand + `%[2]s`

// resumeRole makes the agent continue the run whose directory is on the machine.
const resumeRole = "resume"

// A machine is a remote machine with an SSH session in which the agent runs.
type machine struct {
	name    string // as the user wrote it
	about   machineInfo
	agent   rpc.Agent
	far     *relay.Tunnel
	ssh     *exec.Cmd
	said    *tail       // the standard error of ssh
	leaving atomic.Bool // coup is rebooting the machine, so the session is expected to end
	ended   chan struct{}
}

// patience is how long a machine may take to respond, and copying is how long it may take to receive a copy of coup.
const (
	patience = 30 * time.Second
	copying  = 10 * time.Minute
)

// startAgent starts the agent on a machine. It calls copied before it uploads coup, which takes a moment.
func startAgent(ctx context.Context, name string, resume bool, copied func()) (m *machine, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	digest, err := disk.Digest(self)
	if err != nil {
		return nil, err
	}
	// The session outlives ctx; close ends it.
	m = &machine{name: name, said: &tail{}, ended: make(chan struct{})}
	role := ""
	if resume {
		role = " " + resumeRole
	}
	m.ssh = session(name, fmt.Sprintf(startScript, "coup-"+digest[:16], role), m.said)
	in, err := m.ssh.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := m.ssh.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := m.ssh.Start(); err != nil {
		return nil, fmt.Errorf("%w: install OpenSSH's client", err)
	}
	lines := bufio.NewReader(out)
	bound := time.AfterFunc(patience, func() { _ = m.ssh.Process.Kill() })
	defer bound.Stop()
	defer context.AfterFunc(ctx, func() { _ = m.ssh.Process.Kill() })()
	err = m.greet(lines, func(system, processor string) error {
		bound.Reset(copying)
		defer bound.Reset(patience)
		copied()
		return sendExecutable(in, self, system, processor)
	})
	if err != nil {
		_ = in.Close()
		_ = m.ssh.Process.Kill()
		return nil, errors.Join(m.explain(err, m.ssh.Wait()), ctx.Err())
	}
	if m.far, err = relay.NewTunnel(streams{lines, in}); err != nil {
		return nil, err
	}
	go func() {
		defer close(m.ended)
		<-m.far.CloseChan()
		_ = m.ssh.Wait()
	}()
	m.agent = rpc.Agent{Name: name, URL: "http://agent", HTTP: m.far.HTTP()}
	m.about, err = rpc.Call[machineInfo](ctx, m.agent, "About")
	if err != nil {
		return nil, errors.Join(err, m.close(ctx))
	}
	return m, nil
}

// session returns an ssh command that runs a script on a machine. It never prompts for a password, and uses the user's
// SSH configuration only to connect.
//
// The remote login shell may be any shell, and csh allows neither newlines nor exclamation marks between single quotes.
// A script therefore must not contain exclamation marks, and must stay valid when its lines are joined.
func session(name, script string, said io.Writer) *exec.Cmd {
	ssh := exec.Command("ssh", "-T", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=10",
		"-o", "RemoteCommand=none", "-o", "ClearAllForwardings=yes", name,
		"sh -c '"+strings.ReplaceAll(script, "\n", " ")+"'")
	ssh.Stderr, ssh.SysProcAttr = said, process.OwnGroup()
	return ssh
}

// streams combines the agent's standard output and input.
type streams struct {
	io.Reader
	io.WriteCloser
}

// greet reads the machine's output until its agent is ready. It calls wanted if the machine needs a copy of coup.
func (m *machine) greet(lines *bufio.Reader, wanted func(system, processor string) error) error {
	for {
		line, err := lines.ReadString('\n')
		if err != nil {
			return err
		}
		line = strings.TrimSpace(line)
		if line == lineReady {
			return nil
		}
		if why, refused := strings.CutPrefix(line, lineRefusal); refused {
			return refusal(why)
		}
		if of, asked := strings.CutPrefix(line, lineWanted); asked {
			system, processor, _ := strings.Cut(of, " ")
			if err := wanted(system, processor); err != nil {
				return refusal(err.Error())
			}
		}
	}
}

// A refusal is the reason why a reachable machine cannot be used.
type refusal string

func (r refusal) Error() string { return string(r) }

// explain returns an error that says why a machine cannot be used, and what to do about it.
func (m *machine) explain(err, exit error) error {
	if why, ok := errors.AsType[refusal](err); ok {
		return why
	}
	said := m.said.String()
	switch {
	case strings.Contains(said, "Host key verification failed"):
		return fmt.Errorf(
			"its host key is not known here, or has changed: run `ssh %s` once, and compare the key before you accept it",
			m.name)
	case strings.Contains(said, "Permission denied"):
		return fmt.Errorf("ssh cannot log in (%s): `ssh %s true` must work without a password", said, m.name)
	case said != "":
		return fmt.Errorf("%s: make `ssh %s true` work first", said, m.name)
	}
	return fmt.Errorf("ssh exited before coup started there (%v): make `ssh %s true` work first", exit, m.name)
}

// architectures maps the output of uname -m to GOARCH values.
var architectures = map[string]string{"x86_64": "amd64", "aarch64": "arm64", "i686": "386", "armv7l": "arm",
	"riscv64": "riscv64", "ppc64le": "ppc64le", "s390x": "s390x"}

// sendExecutable sends the coup executable, preceded by its length.
func sendExecutable(to io.Writer, self, system, processor string) error {
	if system != "Linux" {
		return fmt.Errorf("it runs %s, and nodes need Linux", system)
	}
	path, err := programFor(self, architectures[processor])
	if err != nil {
		return err
	}
	program, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(to, "%d\n%s", len(program), program)
	return err
}

// close ends the session and waits until the machine has cleaned up.
func (m *machine) close(ctx context.Context) error {
	go m.far.Close() // Close waits for the other end without a timeout
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	select {
	case <-m.ended:
		return nil
	case <-ctx.Done():
		_ = m.ssh.Process.Kill()
		return fmt.Errorf("%s: coup did not exit there in time: run `coup clean --hosts %s` to remove the leftovers", m.name, m.name)
	}
}

// A forwardedPort is a local port that is forwarded to one of the node's ports. It is closed while the node is dead, so
// that a client's connection is refused, as by any dead node, and the client knows that its request had no effect.
type forwardedPort struct {
	port int // the node's port
	at   string
	open net.Listener // nil while it is closed
}

// forward opens a door, at its previous address if possible.
func (m *machine) forward(d *forwardedPort) error {
	near, err := net.Listen("tcp", d.at)
	if err != nil {
		near, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		return err
	}
	d.at, d.open = near.Addr().String(), near
	go relay.Forward(near, uint16(d.port), func() (*relay.Tunnel, error) { return m.far, nil })
	return nil
}

func (d *forwardedPort) close() {
	if d.open != nil {
		_ = d.open.Close()
		d.open = nil
	}
}

// A tail keeps the last 4 KiB written to it.
type tail struct {
	mu   sync.Mutex
	text []byte
}

func (t *tail) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, b...)
	t.text = t.text[max(0, len(t.text)-4096):]
	return len(b), nil
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return cluster.SummarizeOutput(string(bytes.TrimSpace(t.text)))
}
