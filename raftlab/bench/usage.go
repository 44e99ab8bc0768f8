package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/prometheus/procfs"
)

// A measurement holds the latencies and resource usage of one period. Measurements from several rounds can be added
// together.
type measurement struct {
	latency  *hdrhistogram.Histogram // successful operations, in microseconds
	took     time.Duration
	cpu      time.Duration // total CPU time of all nodes
	asking   time.Duration // CPU time of the clients, which run in this process
	rss, own int64         // bytes in the largest node: peak RSS; final anonymous RSS
}

// newHistogram returns a histogram for latencies from one microsecond to one minute, with three significant digits.
func newHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(1, int64(time.Minute/time.Microsecond), 3)
}

func (m *measurement) add(other measurement) {
	if m.latency == nil {
		m.latency = newHistogram()
	}
	m.latency.Merge(other.latency)
	m.took += other.took
	m.cpu += other.cpu
	m.asking += other.asking
	m.rss, m.own = max(m.rss, other.rss), max(m.own, other.own)
}

func (m *measurement) perSecond() float64 { return float64(m.latency.TotalCount()) / m.took.Seconds() }

// cpuEach returns the nodes' CPU time per operation, in microseconds; askingEach returns the clients'.
func (m *measurement) cpuEach() float64    { return m.each(m.cpu) }
func (m *measurement) askingEach() float64 { return m.each(m.asking) }

func (m *measurement) each(d time.Duration) float64 {
	return float64(d.Microseconds()) / float64(m.latency.TotalCount())
}

// quantile returns the q-th percentile of the latency, in milliseconds.
func (m *measurement) quantile(q float64) float64 { return float64(m.latency.ValueAtQuantile(q)) / 1e3 }

// measure calls do and measures the time and resources used meanwhile.
func (c *running) measure(ctx context.Context, do func(*measurement) error) (m measurement, err error) {
	for _, n := range c.Nodes() {
		pid, failure := c.pid(ctx, n.ID)
		// Reset the kernel's record of the peak RSS.
		err = errors.Join(err, failure, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0))
	}
	before, failure := c.used(ctx)
	if err = errors.Join(err, failure); err != nil {
		return m, err
	}
	m.latency = newHistogram()
	begun := time.Now()
	err = do(&m)
	m.took = time.Since(begun)
	after, failure := c.used(ctx)
	m.cpu, m.asking, m.rss, m.own = after.cpu-before.cpu, after.asking-before.asking, after.rss, after.own
	return m, errors.Join(err, failure)
}

// used returns the resources that the nodes and the clients have used so far.
func (c *running) used(ctx context.Context) (m measurement, err error) {
	m.asking, err = timeOf(os.Getpid())
	for _, n := range c.Nodes() {
		pid, failure := c.pid(ctx, n.ID)
		used, unknown := timeOf(pid)
		held, untold := memoryOf(pid)
		m.cpu += used
		m.rss, m.own = max(m.rss, int64(held.VmHWM)), max(m.own, int64(held.RssAnon))
		err = errors.Join(err, failure, unknown, untold)
	}
	return m, err
}

// timeOf returns the CPU time that a process has used, in user and kernel mode.
func timeOf(pid int) (time.Duration, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return 0, err
	}
	used, err := p.Stat()
	return time.Duration(used.CPUTime() * float64(time.Second)), err
}

// memoryOf returns a process's memory usage in bytes. VmRSS includes mapped files and RssAnon does not. VmHWM is the
// peak of VmRSS since measure began.
func memoryOf(pid int) (procfs.ProcStatus, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return procfs.ProcStatus{}, err
	}
	return p.NewStatus()
}

// memory returns the memory usage of a node; see memoryOf.
func (c *running) memory(ctx context.Context, node string) (procfs.ProcStatus, error) {
	pid, err := c.pid(ctx, node)
	if err != nil {
		return procfs.ProcStatus{}, err
	}
	return memoryOf(pid)
}
