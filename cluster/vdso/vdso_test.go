//go:build linux && amd64

package vdso

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const tellTime = "COUP_VDSO_TEST"

func TestMain(m *testing.M) {
	if os.Getenv(tellTime) == "" {
		os.Exit(m.Run())
	}
	allowTracing()
	switch role := os.Getenv(tellTime); role {
	case "exec":
		panic(syscall.Exec(os.Args[1], os.Args[1:], os.Environ()))
	case "1":
	default:
		subjects[role]()
		return
	}
	begun := time.Now()
	for asked := bufio.NewScanner(os.Stdin); asked.Scan(); {
		now := time.Now()
		fmt.Println(now.UnixNano(), int64(now.Sub(begun)))
	}
}

// A program is another process that reports the time.
type program struct {
	ask  func() (day time.Time, mono time.Duration)
	proc string
	pid  int
}

func start(t *testing.T) program { return run(t, exec.Command("/proc/self/exe")) }

func run(t *testing.T, c *exec.Cmd) program {
	if c.Env == nil {
		c.Env = append(os.Environ(), tellTime+"=1")
	}
	in, err := c.StdinPipe()
	require.NoError(t, err)
	out, err := c.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, c.Start())
	t.Cleanup(func() {
		require.NoError(t, in.Close())
		require.NoError(t, c.Wait())
	})
	p := program{proc: procDir(c.Process.Pid), pid: c.Process.Pid, ask: func() (time.Time, time.Duration) {
		var day, mono int64
		_, err := fmt.Fprintln(in)
		require.NoError(t, err)
		_, err = fmt.Fscan(out, &day, &mono)
		require.NoError(t, err)
		return time.Unix(0, day), time.Duration(mono)
	}}
	p.ask() // wait until it has started
	return p
}

// ahead returns how far the program's wall clock is ahead, rounded to seconds.
func (p program) ahead() time.Duration {
	day, _ := p.ask()
	return time.Until(day).Round(time.Second)
}

func clockOf(t *testing.T, programs ...program) *Clock {
	require.NoError(t, Possible()) // linux/amd64 is supported, so this must not be a skip
	c := &Clock{Processes: func() (all []string, _ error) {
		for _, p := range programs {
			all = append(all, p.proc)
		}
		return all, nil
	}}
	t.Cleanup(c.Close)
	return c
}

// Catches a wall clock that does not jump, a monotonic clock that jumps with it, and a clock that is not restored.
func TestAJumpIsOfTheTimeOfDay(t *testing.T) {
	wrong, right := start(t), start(t)
	c := clockOf(t, wrong)
	_, before := wrong.ask()
	for _, jump := range []time.Duration{time.Hour, -20 * time.Second, 0} {
		require.NoError(t, c.Set(Fault{Jump: jump}))
		require.Equal(t, jump, wrong.ahead())
		require.Zero(t, right.ahead())
	}
	_, after := wrong.ask()
	require.Less(t, after-before, time.Hour)
	require.Greater(t, after, before)
}

// Catches a clock that runs at a different rate than requested, and one that goes backward when it is restored.
func TestRateOfBothClocks(t *testing.T) {
	p := start(t)
	c := clockOf(t, p)
	for _, rate := range []float64{100, 0.01} {
		require.NoError(t, c.Set(Fault{Rate: rate}))
		asked := time.Now()
		day, mono := p.ask()
		heard := time.Now()
		for time.Since(heard) < 100*time.Millisecond { // let at least this much time pass
			p.ask()
		}
		least := time.Since(heard)
		nextDay, nextMono := p.ask()
		most := time.Since(asked)
		for _, counted := range []time.Duration{nextDay.Sub(day), nextMono - mono} {
			require.GreaterOrEqual(t, float64(counted), rate*float64(least)-1e6)
			require.LessOrEqual(t, float64(counted), rate*float64(most)+1e6)
		}
	}
	_, before := p.ask()
	require.NoError(t, c.Set(Fault{}))
	_, after := p.ask()
	require.GreaterOrEqual(t, after, before)
	require.Zero(t, p.ahead())
}

// Catches a strobe that never shifts the clock, or never shifts it back.
func TestStrobe(t *testing.T) {
	p := start(t)
	c := clockOf(t, p)
	require.NoError(t, c.Set(Fault{Strobe: time.Minute, Period: 10 * time.Millisecond}))
	for seen := map[time.Duration]bool{}; len(seen) < 2; {
		seen[p.ahead()] = true
		require.Subset(t, []time.Duration{0, time.Minute}, keys(seen))
	}
}

func keys(seen map[time.Duration]bool) (all []time.Duration) {
	for k := range seen {
		all = append(all, k)
	}
	return all
}

// Catches a process that starts during the fault and sees the real time.
func TestNewNodesGetTheSameSettings(t *testing.T) {
	programs := []program{start(t)}
	c := clockOf(t, programs...)
	started := make(chan program, 1)
	all := c.Processes
	c.Processes = func() ([]string, error) {
		known, err := all()
		select {
		case p := <-started:
			started <- p
			known = append(known, p.proc)
		default:
		}
		return known, err
	}
	require.NoError(t, c.Set(Fault{Jump: time.Hour}))
	later := start(t)
	started <- later
	require.Eventually(t, func() bool { return later.ahead() == time.Hour }, time.Minute, time.Millisecond)
}

// Catches a fault that misses the other functions that C programs use to read the time: gettimeofday and time.
func TestProgramsOfTheCLibrary(t *testing.T) {
	p := script(t, `while read; do r=${EPOCHREALTIME/[.,]/}; echo ${r}000 ${EPOCHSECONDS}000000000; done`)
	c := clockOf(t, p)
	for _, jump := range []time.Duration{time.Hour, 0} {
		require.NoError(t, c.Set(Fault{Jump: jump}))
		micro, second := p.ask()
		require.Equal(t, jump, time.Until(micro).Round(time.Second))
		require.InDelta(t, micro.Unix(), second.Seconds(), 1)
	}
}
