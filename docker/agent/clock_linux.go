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

// clockServer skews the clocks of the container whose PID namespace it shares.
type clockServer struct{ clock *vdso.Clock }

// keepTime serves a clockServer until coup disconnects, and then restores all clocks.
func keepTime(ctx context.Context) error {
	k := clockServer{&vdso.Clock{Processes: nodeProcesses}}
	mux := http.NewServeMux()
	rpc.Serve(mux, k)
	defer k.clock.Close()
	return relay.ServeHTTP(ctx, mux)
}

// Set replaces the active clock fault.
func (k clockServer) Set(_ context.Context, f cluster.ClockFaults) error {
	return k.clock.Set(vdso.Fault{Jump: f.Jump, Rate: f.Rate, Strobe: f.Strobe, Period: f.Period})
}

// Look reads the clock as the container's PID 1 sees it.
func (k clockServer) Look(context.Context) (s Sight, err error) {
	s.Seen, s.True, err = vdso.Seen("/proc/1")
	return s, err
}

// nodeProcesses returns the /proc directories of all processes other than clock helpers.
func nodeProcesses() (all []string, err error) {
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
