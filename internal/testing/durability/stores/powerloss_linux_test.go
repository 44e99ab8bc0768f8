package stores

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"coup/cluster"
	"coup/cluster/netns/pid1"
	"coup/cluster/powerfs"
)

var (
	powerLosses = 200
	fileSystem  = cluster.Ext4
)

func init() {
	flag.IntVar(&powerLosses, "losses", powerLosses, "number of power losses for each store")
	flag.StringVar(&fileSystem, "file-system", fileSystem, "ext4 or xfs")
}

const (
	keys = 32
	// writerVariable makes the test binary a writer. Its arguments are those of write.
	writerVariable = "COUP_STORES_WRITER"
)

func TestMain(m *testing.M) {
	if os.Getenv(writerVariable) == "" {
		os.Exit(m.Run())
	}
	acknowledged, err := strconv.Atoi(os.Args[4])
	if err == nil {
		err = write(os.Args[1], os.Args[2], os.Args[3] == "true", acknowledged)
	}
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

// value returns the value of write number i, which goes to key i%keys. Writes count from 0.
func value(i int) string {
	if i < 0 {
		return ""
	}
	return strings.Repeat(fmt.Sprint(i, "x"), 1+i*i%997)
}

// write checks that a store has the first writes, and then continues them until the power fails. It prints one byte
// when the store has recovered, and one for each write that the store acknowledges.
func write(engine, dir string, sync bool, acknowledged int) error {
	s, err := engines[engine](dir, sync)
	if err != nil {
		return fmt.Errorf("open: %w", err)
	}
	for i := acknowledged - keys; i < acknowledged; i++ {
		got, err := s.get((i + keys) % keys)
		if err != nil {
			return err
		}
		if inFlight := i+keys == acknowledged && got == value(acknowledged); got != value(i) && !inFlight {
			return fmt.Errorf("write %d of %d is lost: found %.20q", i, acknowledged, got)
		}
	}
	for i := acknowledged; err == nil; i++ {
		fmt.Print(".")
		err = s.put(i%keys, value(i))
	}
	return err
}

// A subject is a store on a disk.
type subject struct {
	engine, dir  string
	sync         bool
	disk         *powerfs.Disk
	acknowledged int
}

// A storeError is a failure of the store, as opposed to one of the test.
type storeError struct{ error }

// counter counts the bytes that a writer prints.
type counter struct{ atomic.Int64 }

func (c *counter) Write(p []byte) (int, error) {
	c.Add(int64(len(p)))
	return len(p), nil
}

// live starts a writer and cuts its power before a random call to the disk. One time in four, that may happen while the
// store recovers. A negative life sets the store up, and loses nothing.
func (s *subject) live(ctx context.Context, life int) error {
	random := rand.New(rand.NewPCG(uint64(life), 0))
	var printed counter
	var calls atomic.Int64
	calls.Store(1 + random.Int64N(80))
	early := random.IntN(4) == 0 && life >= 0 && life < powerLosses
	tears := random.IntN(2) == 0
	reached := make(chan struct{})
	cut := sync.OnceFunc(func() { close(reached) })
	s.disk.SetHook(func(power context.Context, call powerfs.Call) syscall.Errno {
		if !early && printed.Load() == 0 || calls.Add(-1) > 0 {
			return 0
		}
		if tears && call.Dirty {
			s.disk.TearSync(call)
		}
		cut()
		<-power.Done()
		return syscall.EIO
	})

	device, err := os.OpenFile(powerfs.Device, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	var log bytes.Buffer
	writer := exec.Command("/proc/self/exe", s.engine, s.dir, fmt.Sprint(s.sync || life < 0),
		fmt.Sprint(s.acknowledged))
	writer.Env, writer.Stdout, writer.Stderr = append(os.Environ(), writerVariable+"=1"), &printed, &log
	node, err := pid1.Start(writer, 0, &pid1.Mount{Over: s.dir, Device: device, Options: powerfs.MountOptions,
		Serve: func() error { return s.disk.Serve(device) }})
	if err != nil {
		return err
	}
	exited := make(chan bool, 1)
	go func() {
		_, byItself := node.Wait()
		exited <- byItself
		cut()
	}()
	select {
	case <-reached:
	case <-time.After(2 * time.Minute):
		err = errors.New("the writer hangs")
	}
	node.KillAll(ctx)
	s.disk.Release()
	if <-exited {
		err = storeError{errors.New(log.String())}
	}
	s.acknowledged += max(0, int(printed.Load())-1)
	if life < 0 {
		return errors.Join(err, s.disk.Keep(ctx))
	}
	if random.IntN(3) == 0 {
		random = nil
	}
	_, lossErr := s.disk.Lose(ctx, random)
	return errors.Join(err, lossErr)
}

// run puts a store through the power losses, and returns how many it has survived.
func run(t *testing.T, engine string, sync bool) (int, error) {
	s := &subject{engine: engine, dir: filepath.Join(t.TempDir(), "data"), sync: sync}
	var err error
	s.disk, err = powerfs.New(s.dir, s.dir+".trash", powerfs.RulesOf(fileSystem, false), nil)
	if err := errors.Join(err, os.Mkdir(s.dir, 0o755), s.live(t.Context(), -1)); err != nil {
		t.Fatal("set up: ", err)
	}
	for life := range powerLosses + 1 { // the last start checks the last loss
		if err := s.live(t.Context(), life); err != nil {
			return life, err
		}
	}
	t.Logf("%d power losses, %d acknowledged writes", powerLosses, s.acknowledged)
	return powerLosses, nil
}

func TestStores(t *testing.T) {
	for engine := range engines {
		t.Run(engine, func(t *testing.T) {
			if losses, err := run(t, engine, true); err != nil {
				t.Errorf("after %d power losses: %v", losses, err)
			}
			losses, err := run(t, engine, false)
			if !errors.As(err, &storeError{}) || losses == 0 {
				t.Fatalf("with syncing off, want data loss or corruption, got: %v", err)
			}
			t.Logf("with syncing off, after %d power losses: %v", losses, err)
		})
	}
}
