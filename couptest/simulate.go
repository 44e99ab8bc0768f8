package couptest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"coup/checker"
	"coup/cluster"
	"coup/cluster/memory"
	"coup/host"
	"coup/internal/exact"
	"coup/internal/process"
	"coup/internal/report"
	"coup/systems"
)

// Simulate does one run after another, each with the next seed, until the plan's Budget is used up. The first that does
// not pass fails the test. Nodes are goroutines of the test, which start starts, and time is virtual: a run of half a
// minute takes a fraction of a second. A node that is killed loses what it had not synced.
//
// The plan is that of Test. Clients reach nodes by http.DefaultClient or by systems.Dial, with the context that they
// get.
func Simulate(t *testing.T, p Plan, start host.Start) {
	t.Helper()
	p.Rate = cmp.Or(p.Rate, 50)
	if ordered != nil {
		p.obey(t, start)
		return
	}
	p.Seed = cmp.Or(p.Seed, rand.Uint64N(1e9)+1)
	begun, used, runs, operations, inconclusive, left, why := time.Now(), process.Time(), 0, 0, 0, 0, ""
	for ; runs == 0 || time.Since(begun) < cmp.Or(p.Budget, 10*time.Second); p.Seed++ {
		done, ended := p.simulate(t, start)
		if done.Error != "" || done.Verdict != checker.Pass && done.Verdict != checker.Inconclusive {
			done.judge(t)
			t.Logf("to find runs that fail again each time: coup sweep %s -run '^%s$'", tested(), t.Name())
			return
		}
		runs, operations = runs+1, operations+done.Operations
		if done.Verdict == checker.Inconclusive {
			inconclusive++
			why = fmt.Sprintf("such as seed %d: %s", done.Seed, done.Reasons[0].Text)
		}
		if !ended {
			left++
		}
	}
	text := fmt.Sprintf("%d runs with %d operations, %s", runs, operations, exact.Speed(runs, process.Time()-used))
	if left > 0 {
		text += fmt.Sprintf("; in %d of them goroutines went on after their node was stopped, begun by %s", left,
			strings.Join(simulated(func(string) bool { return true }), ", "))
	}
	if 2*inconclusive > runs {
		t.Errorf("%s: %d of them are inconclusive, %s", text, inconclusive, why)
	}
	t.Logf("%s: %d passed, and %d are inconclusive", text, runs-inconclusive, inconclusive)
}

// ordered is the run that this program was started for; nil if it was started as any other.
var ordered = exact.Ordered()

// obey does that run and tells the outcome, unless an earlier test has.
func (p Plan) obey(t *testing.T, start host.Start) {
	if _, err := os.Stat(ordered.Tell); err == nil {
		t.SkipNow()
	}
	cryptotest.SetGlobalRandom(t, ordered.Seed)
	p.Seed, p.Results = ordered.Seed, ordered.Results
	done, _ := p.simulate(t, start)
	text, err := json.Marshal(done.Outcome)
	if err == nil {
		err = os.WriteFile(ordered.Tell, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// tested is the package whose tests this program has.
func tested() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		return strings.TrimSuffix(info.Path, ".test")
	}
	return "."
}

// simulate does the run of one seed. ended is false if goroutines of its nodes are left, which wait for ever.
func (p Plan) simulate(t *testing.T, start host.Start) (done outcome, ended bool) {
	routeClients()
	results := cmp.Or(p.Results, defaultResults())
	err := os.MkdirAll(results, 0o755)
	if len(p.Containers) > 0 {
		err = errors.New("coup.Simulate: nodes are functions: leave Containers out of the plan")
	}
	if err == nil {
		p.Results, err = os.MkdirTemp(results, ".simulated-*")
	}
	if err != nil {
		return outcome{Outcome: exact.Outcome{Seed: p.Seed, Error: err.Error()}}, true
	}
	defer os.RemoveAll(p.Results)
	defer func() {
		if e := recover(); e != nil {
			// The process of a node would have ended with all its goroutines.
			if !strings.HasPrefix(fmt.Sprint(e), "deadlock: main bubble goroutine has exited") {
				panic(e)
			}
		}
		if done.Verdict == checker.Pass || done.Verdict == checker.Inconclusive {
			done.Report = "" // its folder is not kept
		} else if done.Report != "" {
			done.keep(results)
		}
	}()
	var clock pulse
	defer clock.watch()()
	synctest.Test(t, func(t *testing.T) {
		go clock.beat(t)
		clients := &route{}
		clients.http.DialContext = clients.dial
		slowest := time.Duration(0)
		if ordered != nil {
			slowest = 10 * time.Millisecond
		}
		at := place{name: memory.Name, order: ordered,
			dryRun: func(_ context.Context, nodes int, runs cluster.Software) cluster.Cluster {
				return memory.New(cluster.Options{Nodes: nodes, Software: runs}, slowest, nil)
			},
			program: func(context.Context, string) (string, error) {
				if ordered == nil {
					return "", nil
				}
				return os.Executable() // which is kept with a run that fails
			},
			start: func(ctx context.Context, o cluster.Options) (cluster.Cluster, error) {
				clients.to = memory.New(o, slowest, start)
				return clients.to, clients.to.Start(ctx)
			}}
		done = p.runAt(context.WithValue(systems.WithDial(t.Context(), clients.dial), routeKey{}, clients), at)
		if told, err := os.ReadFile(filepath.Join(filepath.Dir(done.Report), "history.jsonl")); err == nil {
			done.Trace = crc64.Checksum(told, crc64.MakeTable(crc64.ECMA))
		}
		clients.http.CloseIdleConnections()
		if done.Error == "" && !clients.to.Asked() {
			done.Error = "no client has reached a node: clients must use http.DefaultClient or systems.Dial, " +
				"with the context that they get"
		}
		time.Sleep(time.Minute) // what closes connections takes its time
	})
	return done, true
}

// keep moves the folder of a run to the others of the results.
func (o *outcome) keep(results string) {
	runs := filepath.Join(results, "runs")
	dir, err := report.MakeFolder(filepath.Join(runs, "simulated"), time.Now())
	if err == nil {
		err = os.RemoveAll(dir)
	}
	if err == nil {
		err = os.Rename(filepath.Dir(o.Report), dir)
	}
	if o.Report = filepath.Join(dir, "report.html"); err != nil {
		o.Report = "not kept: " + err.Error()
		return
	}
	report.PointTo(runs, dir)
}

// route is how the clients of a run reach its nodes.
type route struct {
	to   *memory.Cluster
	http http.Transport
}

type routeKey struct{}

func (r *route) dial(ctx context.Context, network, address string) (net.Conn, error) {
	return r.to.Dial(ctx, network, address)
}

// RoundTrip implements http.RoundTripper for all requests that http.DefaultTransport is given.
func (*route) RoundTrip(request *http.Request) (*http.Response, error) {
	if r, simulated := request.Context().Value(routeKey{}).(*route); simulated {
		return r.http.RoundTrip(request)
	}
	return nil, http.ErrSkipAltProtocol
}

var routeClients = sync.OnceFunc(func() {
	if all, usual := http.DefaultTransport.(*http.Transport); usual {
		all.RegisterProtocol("http", &route{})
	}
})
