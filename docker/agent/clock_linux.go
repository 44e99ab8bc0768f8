package agent

import (
	"bytes"
	"context"
	"net/http"
	"os"
	"path/filepath"

	"coup/cluster"
	"coup/cluster/relay"
	"coup/cluster/rpc"
	"coup/cluster/vdso"
)

// timekeeper skews the clocks of the container whose PID namespace it shares.
type timekeeper struct{ clock *vdso.Clock }

// keepTime serves a timekeeper until coup disconnects, and then restores all clocks.
func keepTime(ctx context.Context) error {
	k := timekeeper{&vdso.Clock{Processes: strangers}}
	mux := http.NewServeMux()
	rpc.Serve(mux, k)
	defer k.clock.Close()
	return relay.ServeHTTP(ctx, mux)
}

// Set replaces the active clock fault.
func (k timekeeper) Set(_ context.Context, f cluster.ClockFaults) error {
	return k.clock.Set(vdso.Fault{Jump: f.Jump, Rate: f.Rate, Strobe: f.Strobe, Period: f.Period})
}

// Look reads the clock as the container's PID 1 sees it.
func (k timekeeper) Look(context.Context) (s Sight, err error) {
	s.Seen, s.True, err = vdso.Seen("/proc/1")
	return s, err
}

// strangers returns the /proc directories of all processes other than timekeepers.
func strangers() (all []string, err error) {
	own, err := os.ReadFile("/proc/self/cmdline")
	if err != nil {
		return nil, err
	}
	dirs, err := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		if its, gone := os.ReadFile(filepath.Join(dir, "cmdline")); gone == nil && !bytes.Equal(its, own) {
			all = append(all, dir)
		}
	}
	return all, err
}
