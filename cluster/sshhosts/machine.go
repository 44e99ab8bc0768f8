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

// AgentCommand is the hidden command by which coup runs on a machine.
const AgentCommand = "host-agent"

// What a machine says before its agent serves, each in a line of its own. Other lines come from its start scripts.
const (
	lineWanted  = "coup is wanted for "
	lineReady   = "coup is ready"
	lineRefusal = "coup refuses: "
	lineRemoved = "coup removes: "
)

// What is beside the copy of coup.
const (
	runFolder    = "run"
	copiesFolder = "copies" // programs of nodes, by what they hold
)

// A script that a machine runs begins with where coup's folder is there. See session for what no script may have.
const inFolder = `if [ "$(id -u)" = 0 ]; then d=/var/lib/coup; else d="${XDG_CACHE_HOME:-$HOME/.cache}/coup"; fi;
`

// begin runs coup on a machine. It waits for a copy of coup if there is none. %[1]s is the copy's name.
const begin = inFolder + `
p="$d/%[1]s";
[ -x "$p" ] || {
  mkdir -p "$d" && rm -f "$d"/coup-* && echo "` + lineWanted + `$(uname -s) $(uname -m)" && read -r size &&
  head -c "$size" >"$p.$$" && [ "$(wc -c <"$p.$$")" -eq "$size" ] && chmod 755 "$p.$$" && mv "$p.$$" "$p"; } ||
  { rm -f "$p.$$"; exit 1; };
exec "$p" ` + AgentCommand + `%[2]s`

// resumeRole has the agent go on with the run whose folder is there.
const resumeRole = "resume"

// machine is one that ssh has reached, and on which coup runs.
type machine struct {
	name    string // as the user wrote it
	about   about
	agent   rpc.Agent
	far     *relay.Tunnel
	ssh     *exec.Cmd
	said    *tail       // what ssh complained of
	leaving atomic.Bool // coup has the machine restart, or has ended the session
	ended   chan struct{}
}

// patience is how long a machine may take to answer, and copying how long to take a copy of coup.
const (
	patience = 30 * time.Second
	copying  = 10 * time.Minute
)

// reach runs coup on a machine. copied is told that a copy is made, which takes a moment.
func reach(ctx context.Context, name string, resume bool, copied func()) (m *machine, err error) {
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
	m.ssh = session(name, fmt.Sprintf(begin, "coup-"+digest[:16], role), m.said)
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
		return give(in, self, system, processor)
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
	m.about, err = rpc.Call[about](ctx, m.agent, "About")
	if err != nil {
		return nil, errors.Join(err, m.close(ctx))
	}
	return m, nil
}

// session is ssh, about to run a script on a machine. It asks for no password, and takes of the user's configuration
// what says how to get there. The login shell there may be any. Between single quotes csh lets neither lines end nor
// exclamation marks stand: so the script is made one line, and must bear that.
func session(name, script string, said io.Writer) *exec.Cmd {
	ssh := exec.Command("ssh", "-T", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=10",
		"-o", "RemoteCommand=none", "-o", "ClearAllForwardings=yes", name,
		"sh -c '"+strings.ReplaceAll(script, "\n", " ")+"'")
	ssh.Stderr, ssh.SysProcAttr = said, process.OwnGroup()
	return ssh
}

// streams are those of the agent.
type streams struct {
	io.Reader
	io.WriteCloser
}

// greet reads what the machine says until its agent serves.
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

// refusal is why a machine that was reached cannot be used.
type refusal string

func (r refusal) Error() string { return string(r) }

// explain says why a machine cannot be used, and what to do.
func (m *machine) explain(err, exit error) error {
	var why refusal
	if errors.As(err, &why) {
		return why
	}
	said := m.said.String()
	switch {
	case strings.Contains(said, "Host key verification failed"):
		return fmt.Errorf(
			"its host key is not known here, or has changed: run `ssh %s` once, and compare the key before you accept it",
			m.name)
	case strings.Contains(said, "Permission denied"):
		return fmt.Errorf("ssh may not log in (%s): `ssh %s true` must work without a password", said, m.name)
	case said != "":
		return fmt.Errorf("%s: make `ssh %s true` work first", said, m.name)
	}
	return fmt.Errorf("ssh ended before coup ran there (%v): make `ssh %s true` work first", exit, m.name)
}

// processors are those that uname names, as Go does.
var processors = map[string]string{"x86_64": "amd64", "aarch64": "arm64", "i686": "386", "armv7l": "arm",
	"riscv64": "riscv64", "ppc64le": "ppc64le", "s390x": "s390x"}

// give sends the program coup, with its length before it.
func give(to io.Writer, self, system, processor string) error {
	if system != "Linux" {
		return fmt.Errorf("it runs %s, and nodes need Linux", system)
	}
	path, err := programFor(self, processors[processor])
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

// close ends the session, and waits until the machine is clean.
func (m *machine) close(ctx context.Context) error {
	go m.far.Close() // which waits for the other end, however long that takes
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	select {
	case <-m.ended:
		return nil
	case <-ctx.Done():
		_ = m.ssh.Process.Kill()
		return fmt.Errorf("%s: coup did not end there in time: `coup clean --hosts %s` removes what it left", m.name, m.name)
	}
}

// door is a port here by which clients reach one of the node. It is closed while the node is dead: who dials then is
// refused, as by any dead node, and knows that nothing was done.
type door struct {
	port int // of the node
	at   string
	open net.Listener // nil while it is closed
}

// unlock opens a door, if it can at the address that it had before.
func (m *machine) unlock(d *door) error {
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

func (d *door) lock() {
	if d.open != nil {
		_ = d.open.Close()
		d.open = nil
	}
}

// tail keeps the end of what is written to it.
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
	return cluster.LastWords(string(bytes.TrimSpace(t.text)))
}
