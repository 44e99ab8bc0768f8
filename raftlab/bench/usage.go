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

// measurement is what was asked of a cluster for some time, and what that took. Those of several rounds can be added.
type measurement struct {
	latency  *hdrhistogram.Histogram // of what succeeded, in microseconds
	took     time.Duration
	cpu      time.Duration // of all nodes together
	asking   time.Duration // processor time of the clients, which share this process
	rss, own int64         // bytes of the largest node: at most, and at the end without the files that it maps
}

// Latencies are kept from a microsecond to a minute, to three digits.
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

// cpuEach is the nodes' processor time for one operation, in microseconds; askingEach is the clients'.
func (m *measurement) cpuEach() float64    { return m.each(m.cpu) }
func (m *measurement) askingEach() float64 { return m.each(m.asking) }

func (m *measurement) each(d time.Duration) float64 {
	return float64(d.Microseconds()) / float64(m.latency.TotalCount())
}

// quantile is in milliseconds.
func (m *measurement) quantile(q float64) float64 { return float64(m.latency.ValueAtQuantile(q)) / 1e3 }

// measure has something done, and measures it.
func (c *running) measure(ctx context.Context, do func(*measurement) error) (m measurement, err error) {
	for _, n := range c.Nodes() {
		pid, failure := c.pid(ctx, n.ID)
		// From then on the kernel keeps the most memory anew.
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

// used is what the nodes and their clients have used so far.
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

// timeOf is what a process has used so far, in user and in kernel mode.
func timeOf(pid int) (time.Duration, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return 0, err
	}
	used, err := p.Stat()
	return time.Duration(used.CPUTime() * float64(time.Second)), err
}

// memoryOf has a process's memory in bytes: VmRSS with the files that it maps, RssAnon without, and VmHWM, the most of
// the former since measure began.
func memoryOf(pid int) (procfs.ProcStatus, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return procfs.ProcStatus{}, err
	}
	return p.NewStatus()
}

// memory is that of a node.
func (c *running) memory(ctx context.Context, node string) (procfs.ProcStatus, error) {
	pid, err := c.pid(ctx, node)
	if err != nil {
		return procfs.ProcStatus{}, err
	}
	return memoryOf(pid)
}
