package memory

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"coup/cluster"
	disks "coup/cluster/disk"
	"coup/cluster/nodelog"
	"coup/cluster/nodes"
	"coup/cluster/packet"
	"coup/cluster/simproc"
)

const (
	// startTimeout is how long the first start of the cluster waits for a start function to return.
	startTimeout = time.Second
	// stopTimeout is how long a node may take to end its goroutines.
	stopTimeout = 10 * time.Second
	// syncTimeout is how long a kill waits for an fsync to interrupt.
	syncTimeout = 100 * time.Millisecond
)

// A machine runs the successive processes of one node. The cluster's mutex guards the fields that change.
type machine struct {
	nodes.Host  // nil: the cluster does not offer the remaining methods
	cluster     *Cluster
	id, address string
	faults      *disks.Faults // shared by all its disks
	disk        *Disk
	copied      *Disk
	starts      int
	crash       crashPoints
	process     *process          // nil while the node is dead
	lost        *cluster.LostData // when the last process died
	stopping    <-chan struct{}   // the result of shutDown of the last process
}

func (m *machine) emptyDisk() *Disk {
	switch o := m.cluster.all.Options; {
	case o.PosixNames:
		return newDisk(posix, m.faults)
	case o.FileSystem == cluster.XFS:
		return newDisk(xfs, m.faults)
	}
	return newDisk(ext4, m.faults)
}

// Reached implements nodes.Host.
func (m *machine) Reached() cluster.Node {
	port := strconv.Itoa(cluster.TraitsOf(m.cluster).ServingPort()) // called for every operation, so it avoids fmt
	return cluster.Node{Address: m.address, ClientURL: "http://" + m.address + ":" + port}
}

// Member implements nodes.Host.
func (*machine) Member() packet.Member { return packet.Member{} }

// Folders implements nodes.Host.
func (m *machine) Folders() (data, kept string) {
	kept = filepath.Join(m.cluster.all.Options.Dir, "nodes", m.id)
	return filepath.Join(kept, "files"), kept
}

// Start implements nodes.Host. Like the start of a real process, it does not wait for the node to initialize.
func (m *machine) Start(_ context.Context, launch cluster.Launch) error {
	m.awaitStop()
	if err := os.MkdirAll(launch.Data, 0o755); err != nil {
		return err
	}
	log, err := nodelog.Open(launch.Kept, "node.log", 0)
	if err != nil {
		return err
	}
	m.watchNextProcess(log.Name())
	c := m.cluster
	p := &process{machine: m, launch: launch, began: time.Now(), clock: newClock(), log: log,
		logStart: disks.End(log.Name()), started: make(chan struct{}), stopped: make(chan struct{})}
	p.goroutines = simproc.New(p.crash)
	c.mu.Lock()
	c.pids++
	p.disk, p.pid, p.restarts = m.disk, c.pids, m.starts
	m.process, m.lost, m.starts = p, nil, m.starts+1
	log.SetStart(m.starts)
	p.disk.maxSyncTime, p.disk.random = c.maxSyncTime, rand.New(rand.NewPCG(c.all.Options.Seed, 2+uint64(p.pid)))
	p.disk.outage, p.disk.flushTime = atAnyTime, disks.FlushTime
	p.disk.tear = func(seed uint64) {
		p.disk.setOutage(duringSync)
		p.end(true, rand.New(rand.NewPCG(seed, 0)))
	}
	p.disk.hook = p.callDiskHook
	c.mu.Unlock()
	go p.run(c.start)
	if p.restarts > 0 || launch.Begins != cluster.Bootstrap {
		return nil
	}
	select {
	case <-p.started:
	case <-time.After(startTimeout):
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return p.exitErr
}

// awaitStop waits until the goroutines of the last process have ended, or have taken too long.
func (m *machine) awaitStop() {
	m.cluster.mu.Lock()
	stopping := m.stopping
	m.cluster.mu.Unlock()
	if stopping != nil {
		<-stopping
	}
}

// running returns the current process, or nil if the node is dead.
func (m *machine) running() *process {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	return m.process
}

// State implements nodes.Host.
func (m *machine) State(context.Context) (cluster.ProcessState, error) {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	switch p := m.process; {
	case p == nil:
		return cluster.ProcessState{State: "dead", Lost: m.lost}, nil
	case p.paused.Load():
		return cluster.ProcessState{State: "paused", PID: p.pid, Processes: 1}, nil
	default:
		return cluster.ProcessState{State: "running", PID: p.pid, Processes: 1}, nil
	}
}

func (m *machine) setPaused(paused bool) error {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	if m.process == nil {
		return os.ErrProcessDone
	}
	m.process.setPaused(paused)
	return nil
}

// Kill implements nodes.Host. If the node syncs something soon, the power fails as that fsync begins.
func (m *machine) Kill(context.Context) error {
	p := m.running()
	if p == nil {
		m.cluster.mu.Lock()
		defer m.cluster.mu.Unlock()
		if !m.crash.applied {
			m.losePower(disks.Chance(m.cluster.all.Options.Seed, m.id, m.starts))
		}
		m.crash.applied = false
		return os.ErrProcessDone
	}
	killed := make(chan struct{})
	p.disk.atNextSync(func() {
		p.disk.setOutage(beforeSync)
		p.powerOff()
		close(killed)
	})
	select {
	case <-killed:
	case <-time.After(syncTimeout):
	}
	p.powerOff()
	return nil
}

// Stop implements nodes.Host. The node's stop function runs while it still has its network and its disk.
func (m *machine) Stop(context.Context) error {
	p := m.running()
	if p == nil || m.setPaused(false) != nil {
		return os.ErrProcessDone
	}
	p.graceful.Store(true)
	<-p.shutDown()
	p.end(false, nil)
	return nil
}

// powerOff cuts the power. As for a real node, half of all power losses destroy everything that was not synced.
func (p *process) powerOff() {
	p.end(true, disks.Chance(p.machine.cluster.all.Options.Seed, p.machine.id, p.restarts))
}

// end terminates the process unless it is dead already.
func (p *process) end(powerLoss bool, random *rand.Rand) {
	p.machine.cluster.mu.Lock()
	defer p.machine.cluster.mu.Unlock()
	if !p.dead.Load() {
		p.terminate(powerLoss, random)
	}
}

// terminate takes the network, the disk and the log away from the process, and then asks it to end its goroutines,
// which nobody else can do. After a power loss, random chooses which unsynced data survives. The cluster's mutex must
// be held.
func (p *process) terminate(powerLoss bool, random *rand.Rand) {
	m, c := p.machine, p.machine.cluster
	p.dead.Store(true)
	// The node may be running in parallel. It must not send a response for an fsync that came too late for the copy of
	// the disk, so the network goes first.
	c.net.kill(m.address)
	p.disk.detach()
	if m.disk = p.disk; powerLoss {
		m.losePower(random)
	} else {
		m.disk, m.lost = p.disk.afterExit(), &cluster.LostData{}
		m.disk.faults = m.faults
	}
	_ = p.log.Close() // it is not buffered
	p.setPaused(false)
	m.process, m.stopping = nil, p.shutDown()
	m.faults.Break(cluster.DiskFaults{}) // releases fsyncs that are stalled
}

// losePower replaces the disk with what a power loss leaves of it. The cluster's mutex must be held.
func (m *machine) losePower(random *rand.Rand) {
	if !m.cluster.all.Options.LoseUnsynced {
		m.disk.syncAll()
	}
	left, lost := m.disk.AfterPowerLoss(random)
	if m.lost != nil { // the node was dead already
		lost.Add(*m.lost)
	}
	left.faults, m.disk, m.lost = m.faults, left, &lost
}

// Collect implements nodes.Host. Logs are already in the run's directory.
func (m *machine) Collect(_ context.Context, dir string, data bool) error {
	if !data {
		return nil
	}
	return m.disk.copyTo(filepath.Join(dir, "disk"))
}

// Leave implements nodes.Host.
func (m *machine) Leave(_ context.Context, wipe bool) error {
	if !wipe {
		return nil
	}
	m.disk = m.emptyDisk()
	return m.wipe()
}

// wipe removes the node's data directory on the real file system.
func (m *machine) wipe() error {
	data, _ := m.Folders()
	return os.RemoveAll(data)
}

// Files implements nodes.Host. It returns only the files on the simulated disk.
func (m *machine) Files(context.Context) (map[string][]byte, error) { return m.disk.files(), nil }

// Sizes implements nodes.Host.
func (m *machine) Sizes(context.Context) (map[string]int64, error) {
	sizes := map[string]int64{}
	for name, content := range m.disk.files() {
		sizes[name] = int64(len(content))
	}
	return sizes, nil
}

// File implements nodes.Host.
func (m *machine) File(_ context.Context, file string) ([]byte, error) {
	return m.disk.files()[file], nil
}

// Overwrite implements nodes.Host.
func (m *machine) Overwrite(_ context.Context, file string, content []byte) error {
	return m.disk.put(map[string][]byte{file: content})
}

// SetBack implements nodes.Host.
func (m *machine) SetBack(_ context.Context, files map[string][]byte) error {
	m.disk = m.emptyDisk()
	return errors.Join(m.disk.put(files), m.wipe())
}

// Copy implements nodes.Host.
func (m *machine) Copy(context.Context) error {
	m.copied = m.disk.afterExit()
	m.copied.syncAll()
	data, _ := m.Folders()
	return disks.Copy(data+".copy", data)
}

// PutBack implements nodes.Host.
func (m *machine) PutBack(context.Context) error {
	m.disk = m.copied
	data, _ := m.Folders()
	return errors.Join(m.wipe(), os.Rename(data+".copy", data))
}
