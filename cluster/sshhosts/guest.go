//go:build linux

package sshhosts

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"coup/cluster"
	"coup/cluster/faultnode"
	"coup/cluster/tree"
	"coup/internal/process"
)

// An occupant is a machine's node: either one that coup started, or a guest.
type occupant interface {
	State(context.Context) (cluster.ProcessState, error)
	Kill(context.Context) error
	Stop(context.Context) error
	Pause(context.Context) error
	Resume(context.Context) error
	Dead() bool
	Gone() bool // no process is left, so it can be started again
	Runs(context.Context) (digest string, err error)
	Processes() ([]tree.Process, error)
}

// A guest is a node that coup did not start: a systemd unit, a set of containers, or a process with a PID file.
type guest struct {
	cluster.Attachment
	since time.Time // when coup attached to it

	mu    sync.Mutex // held while coup kills or starts it
	ended bool       // coup has killed it
}

var _, _ occupant = (*guest)(nil), (*faultnode.Node)(nil)

// guestFile stores the Attachment, so that any process that cleans up can restore the guest.
const guestFile = "guest"

// commandTimeout is the timeout for system commands such as systemctl and docker.
const commandTimeout = 90 * time.Second

// commandOutput runs a system command and returns its trimmed output.
func commandOutput(words ...string) (string, error) {
	var out strings.Builder
	err := runCommandTo(&out, words...)
	return strings.TrimSpace(out.String()), err
}

// runCommandTo runs a system command and writes its output to out.
func runCommandTo(out io.Writer, words ...string) error {
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	var said process.Tail
	c := exec.CommandContext(ctx, words[0], words[1:]...)
	c.Stdout, c.Stderr = out, &said
	if err := c.Run(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(words, " "), err, cluster.SummarizeOutput(said.String()))
	}
	return nil
}

// describe describes the guest for messages.
func (g *guest) describe() string {
	switch {
	case g.Unit != "":
		return "the unit " + g.Unit
	case g.PIDFile != "":
		return "what " + g.PIDFile + " names"
	case g.Project != "":
		return strings.TrimSpace("the project " + g.Project + " " + strings.Join(g.Services, ", "))
	}
	return strings.Join(g.Containers, ", ")
}

// Processes returns all processes of the guest, the main process first.
func (g *guest) Processes() (all []tree.Process, err error) {
	var first []int
	switch {
	case g.Unit != "":
		said, err := commandOutput("systemctl", "show", "--property=MainPID,ControlGroup", g.Unit)
		if err != nil {
			return nil, err
		}
		properties := map[string]string{}
		for line := range strings.Lines(said) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			properties[key] = value
		}
		main, err := strconv.Atoi(properties["MainPID"])
		if err != nil {
			return nil, fmt.Errorf("systemctl reports no state for %s: %q", g.Unit, said)
		}
		if group := properties["ControlGroup"]; group != "" {
			if all, err = tree.InGroup(group); err != nil {
				return nil, err
			}
			slices.SortStableFunc(all, func(x, y tree.Process) int { return cmp.Compare(rank(x, main), rank(y, main)) })
		}
		if len(all) > 0 {
			return all, nil
		}
		first = []int{main}
	case g.PIDFile != "":
		pid, err := pidIn(g.PIDFile)
		if err != nil {
			return nil, err
		}
		first = []int{pid}
	default:
		all, err := g.containers()
		if err != nil {
			return nil, err
		}
		for _, c := range all {
			first = append(first, c.State.Pid)
		}
	}
	for _, pid := range first {
		if pid == 0 {
			continue
		}
		below, err := tree.Below(pid)
		if err != nil {
			return nil, err
		}
		all = append(all, below...)
	}
	return all, nil
}

// rank orders the main process first, and the others by PID.
func rank(p tree.Process, main int) int {
	pid, _ := strconv.Atoi(filepath.Base(p.Dir))
	if pid == main {
		return 0
	}
	return pid
}

// pidIn returns the PID in a file, or 0 if that process is gone. A process that started after the file was written has
// merely reused the PID.
func pidIn(file string) (int, error) {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	first, _, _ := strings.Cut(strings.TrimSpace(string(text)), "\n") // some servers write further lines
	pid, err := strconv.Atoi(strings.TrimSpace(first))
	if err != nil || pid < 2 {
		return 0, fmt.Errorf("%s has no pid: %q", file, first)
	}
	info, err := os.Stat(file)
	if err != nil {
		return 0, err
	}
	began, err := tree.Began(pid)
	if errors.Is(err, os.ErrProcessDone) || errors.Is(err, fs.ErrNotExist) || err == nil &&
		began.After(info.ModTime().Add(time.Second)) {
		return 0, nil
	}
	return pid, err
}

// containerInfo holds the output of `docker inspect` for a container.
type containerInfo struct {
	ID    string `json:"Id"`
	Name  string
	State struct {
		Pid     int
		Running bool
	}
	HostConfig struct {
		NetworkMode string
		AutoRemove  bool
	}
}

// containers returns the containers that make up the node.
func (g *guest) containers() (all []containerInfo, err error) {
	names := g.Containers
	if g.Project != "" {
		services := g.Services
		if len(services) == 0 {
			services = []string{""} // matches all services
		}
		for _, service := range services {
			words := []string{"docker", "ps", "--all", "--quiet", "--filter", "label=com.docker.compose.project=" + g.Project,
				"--filter", "label=com.docker.compose.oneoff=False"}
			if service != "" {
				words = append(words, "--filter", "label=com.docker.compose.service="+service)
			}
			ids, err := commandOutput(words...)
			if err != nil {
				return nil, err
			}
			names = append(names, strings.Fields(ids)...)
		}
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("no container belongs to %s: start it there with `docker compose -p %s up -d`", g.describe(), g.Project)
	}
	said, err := commandOutput(slices.Concat([]string{"docker", "inspect", "--type", "container"}, names)...)
	if err != nil {
		return nil, err
	}
	return all, json.Unmarshal([]byte(said), &all)
}

// each runs the docker subcommand do for every running container, or for every stopped one if running is false.
func (g *guest) each(running bool, do string) error {
	all, err := g.containers()
	for _, c := range all {
		if c.State.Running == running {
			_, failed := commandOutput("docker", do, c.ID)
			err = errors.Join(err, failed)
		}
	}
	return err
}

// check returns an error if faults cannot be injected into the guest.
func (g *guest) check() error {
	if g.Unit == "" && g.PIDFile == "" {
		all, err := g.containers()
		if err != nil {
			return err
		}
		for _, c := range all {
			if c.HostConfig.NetworkMode != "host" {
				return fmt.Errorf(
					"the container %s has its own network, so partitioning this machine would not affect it: give it network_mode: host",
					strings.TrimPrefix(c.Name, "/"))
			}
			if c.HostConfig.AutoRemove {
				return fmt.Errorf("the Docker daemon removes the container %s as soon as it exits: start it without --rm",
					strings.TrimPrefix(c.Name, "/"))
			}
		}
	}
	all, err := g.Processes()
	if err == nil && len(all) == 0 {
		err = fmt.Errorf("%s is not running: start it first", g.describe())
	}
	return err
}

func (g *guest) Gone() bool {
	all, err := g.Processes()
	return err == nil && len(all) == 0
}

func (g *guest) Dead() bool { return g.Gone() }

func (g *guest) State(context.Context) (cluster.ProcessState, error) {
	all, err := g.Processes()
	if err != nil || len(all) == 0 {
		return cluster.ProcessState{State: tree.Dead}, err
	}
	now := cluster.ProcessState{State: tree.Paused, Processes: len(all)}
	now.PID, err = strconv.Atoi(filepath.Base(all[0].Dir))
	if slices.ContainsFunc(all, func(p tree.Process) bool { return !p.Stopped }) {
		now.State = tree.Running
	}
	return now, err
}

// signal sends s to all processes repeatedly, until shows accepts their state.
func (g *guest) signal(ctx context.Context, s syscall.Signal, shows func([]tree.Process) bool) error {
	for {
		all, err := g.Processes()
		if err != nil || shows(all) {
			return err
		}
		if ctx.Err() != nil {
			return fmt.Errorf("%s was sent the signal %q, but did not react: %w", g.describe(), s, ctx.Err())
		}
		for _, p := range all {
			if pid, err := strconv.Atoi(filepath.Base(p.Dir)); err == nil {
				_ = syscall.Kill(pid, s)
			}
		}
		time.Sleep(5 * time.Millisecond)
	}
}

func none(all []tree.Process) bool { return len(all) == 0 }

// Kill implements occupant. It keeps systemd and Docker from restarting the guest before coup does.
func (g *guest) Kill(ctx context.Context) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.ended = true
	if g.Unit == "" && g.PIDFile == "" {
		if err := g.each(true, "kill"); err != nil { // this also suspends the restart policy
			return err
		}
		return g.signal(ctx, syscall.SIGKILL, none)
	}
	err := g.signal(ctx, syscall.SIGKILL, none)
	if g.Unit != "" && err == nil {
		// Without ignore-dependencies, units that require this one would be stopped too, and never restarted.
		if _, err = commandOutput("systemctl", "stop", "--job-mode=ignore-dependencies", g.Unit); err == nil {
			err = g.signal(ctx, syscall.SIGKILL, none)
		}
	}
	return err
}

func (g *guest) Stop(context.Context) error {
	return errors.New("coup can only kill a server that it did not start")
}

func (g *guest) Pause(ctx context.Context) error {
	return g.signal(ctx, syscall.SIGSTOP, func(all []tree.Process) bool {
		return !slices.ContainsFunc(all, func(p tree.Process) bool { return !p.Stopped })
	})
}

func (g *guest) Resume(ctx context.Context) error {
	return g.signal(ctx, syscall.SIGCONT, func(all []tree.Process) bool {
		return !slices.ContainsFunc(all, func(p tree.Process) bool { return p.Stopped })
	})
}

func (g *guest) Runs(context.Context) (string, error) {
	return "", errors.New("its executable is unknown")
}

// begin restarts the guest the way its machine normally starts it.
func (g *guest) begin() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	var err error
	switch {
	case g.Unit != "":
		_, _ = commandOutput("systemctl", "reset-failed", g.Unit)          // clear systemd's start rate limit
		_, err = commandOutput("systemctl", "start", "--no-block", g.Unit) // starting may wait for other nodes
	case g.PIDFile != "":
		err = g.run()
	default:
		err = g.each(false, "start")
	}
	for deadline := time.Now().Add(startTimeout); err == nil && g.Gone(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			err = fmt.Errorf("%s was started, but is not running", g.describe())
		}
	}
	g.ended = err != nil
	return err
}

// keepLog saves the guest's log since the start of the run to a file, if the machine has such a log. After a long soak
// test it saves only the end.
func (g *guest) keepLog(path string) error {
	const most = "500000" // lines
	words := []string{"journalctl", "--no-pager", "--output=cat", "--lines=" + most,
		"--since=@" + fmt.Sprint(g.since.Unix()), "--unit=" + g.Unit}
	switch {
	case g.PIDFile != "":
		return nil
	case g.Unit == "":
		all, err := g.containers()
		if err != nil {
			return err
		}
		words = []string{"sh", "-c", `for c; do docker logs --tail ` + most + ` --since "$0" "$c" 2>&1; done`,
			fmt.Sprint(g.since.Unix())}
		for _, c := range all {
			words = append(words, c.ID)
		}
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(runCommandTo(file, words...), file.Close())
}

// startTimeout is how long a started guest may take to have a process.
const startTimeout = 10 * time.Second

// run runs the guest's start command. That may be the server itself, which then outlives this process.
func (g *guest) run() error {
	c := exec.Command(g.Start[0], g.Start[1:]...)
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := c.Start(); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- c.Wait() }()
	for deadline := time.Now().Add(startTimeout); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		select {
		case err := <-ended:
			if err != nil {
				return fmt.Errorf("%s: %w", strings.Join(g.Start, " "), err)
			}
			return nil
		default:
			if !g.Gone() {
				return nil
			}
		}
	}
	return fmt.Errorf("%s was run, but %s has no process", strings.Join(g.Start, " "), g.PIDFile)
}

// watchInterval is the interval of checking whether the guest is alive.
const watchInterval = 200 * time.Millisecond

// watch calls died for each exit that coup did not cause. It never returns.
func (g *guest) watch(died func()) {
	for main := 0; ; time.Sleep(watchInterval) {
		g.mu.Lock()
		switch {
		case g.ended:
			main = 0
		case main == 0 || unix.Kill(main, 0) != nil:
			if main != 0 {
				died()
			}
			now, _ := g.State(context.Background())
			main = now.PID
		}
		g.mu.Unlock()
	}
}

// leaveGuest ensures that the guest of a run, if there is one, is running and not paused.
func leaveGuest(directory string) error {
	text, err := os.ReadFile(filepath.Join(directory, guestFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	g := &guest{}
	if err == nil {
		err = json.Unmarshal(text, &g.Attachment)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	err = g.Resume(ctx)
	if g.Gone() {
		err = errors.Join(err, g.begin())
	}
	return err
}
