package stores

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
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

	"coup/cluster/netns/pid1"
	"coup/cluster/powerfs"
)

// InnoDB writes pages with O_DIRECT, and a checkpoint can pass pages that were written during the fsync of their file.
// It relies on the checkpoint's own fdatasync to flush them, and does not repair them if they are torn.
func TestInnoDBSurvivesTornPowerLossesAfterCheckpoints(t *testing.T) {
	const servers, lossesEach = 4, 25
	if _, err := exec.LookPath("mariadbd"); err != nil {
		t.Skip(err)
	}
	if err := errors.Join(powerfs.Possible(), pid1.Try()); err != nil {
		t.Skip(err)
	}
	var passedUnsynced atomic.Int64
	var all sync.WaitGroup // the servers mostly wait, so there can be more of them than CPUs
	for number := range servers {
		dir := t.TempDir()
		all.Go(func() {
			s, err := newInnoDB(dir)
			for life := 0; err == nil && life <= lossesEach; life++ { // the last life checks the last loss
				if err = s.live(t.Context(), rand.New(rand.NewPCG(uint64(number), uint64(life)))); err != nil {
					err = fmt.Errorf("after %d power losses: %w", life, err)
				}
			}
			if err != nil {
				t.Errorf("server %d: %v", number, err)
				return
			}
			passedUnsynced.Add(int64(s.passedUnsynced))
		})
	}
	all.Wait()
	t.Logf("%d checkpoints passed unsynced pages", passedUnsynced.Load())
	if passedUnsynced.Load() == 0 && !t.Failed() {
		t.Skip("this version of InnoDB did not rely on the flush")
	}
}

type innoDB struct {
	data, socket string
	disk         *powerfs.Disk
	acknowledged int // the value of the counter
	// passedUnsynced counts the power losses that followed a checkpoint which had passed an unsynced page.
	passedUnsynced int
}

var innoDBFlags = []string{"--no-defaults", "--user=root", "--skip-networking", "--skip-grant-tables",
	"--innodb-flush-method=O_DIRECT", "--innodb-buffer-pool-size=16M", "--innodb-log-file-size=8M",
	"--innodb-max-dirty-pages-pct=0.001", "--innodb-max-dirty-pages-pct-lwm=0.001", "--innodb-undo-tablespaces=3"}

func newInnoDB(dir string) (s *innoDB, err error) {
	s = &innoDB{data: filepath.Join(dir, "data"), socket: filepath.Join(dir, "socket")}
	install := exec.Command("mariadbd", append(innoDBFlags, "--datadir="+s.data, "--tmpdir="+dir, "--bootstrap")...)
	install.Stdin = strings.NewReader(`CREATE DATABASE d;
		USE d;
		CREATE TABLE counter (n INT);
		INSERT INTO counter VALUES (0);
		CREATE TABLE t (k INT PRIMARY KEY, v VARCHAR(900));
		INSERT INTO t SELECT seq, 'x' FROM seq_0_to_999;
`)
	if err := os.Mkdir(s.data, 0o755); err != nil {
		return nil, err
	}
	if out, err := install.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w: %s", err, out)
	}
	s.disk, err = powerfs.New(s.data, s.data+".trash", powerfs.Ext4, nil)
	return s, err
}

func (s *innoDB) client(ctx context.Context, statements string) *exec.Cmd {
	command := exec.CommandContext(ctx, "mariadb", "--no-defaults", "--socket="+s.socket, "--skip-column-names",
		"--unbuffered", "--delimiter=//", "d")
	command.Stdin = strings.NewReader(statements)
	return command
}

// lsn returns the log sequence number at an offset of a file.
func (s *innoDB) lsn(name string, offset int64) uint64 {
	var number [8]byte
	if file, err := os.Open(filepath.Join(s.data, name)); err == nil {
		_, _ = file.ReadAt(number[:], offset) // if it fails, no checkpoint is noticed
		_ = file.Close()
	}
	return binary.BigEndian.Uint64(number[:])
}

const redoLog = "ib_logfile0"

func (s *innoDB) checkpoint() uint64 { return max(s.lsn(redoLog, 4096), s.lsn(redoLog, 8192)) }

// passes reports whether a checkpoint is later than one of the pages that were written since their file's last fsync.
func (s *innoDB) passes(checkpoint uint64, unsynced map[string][]int64) bool {
	const lsnInPage = 16
	for name, offsets := range unsynced {
		for _, offset := range offsets {
			// The system tablespace has the doublewrite copies, and the temporary one is not recovered.
			if lsn := s.lsn(name, offset+lsnInPage); name != "ibdata1" && name != "ibtmp1" && lsn > 0 && lsn < checkpoint {
				return true
			}
		}
	}
	return false
}

// cutAfterCheckpoint slows down all fsyncs, and waits for a checkpoint that passes an unsynced page, or else for a few
// others. Once that is durable, it blocks all calls, and closes the channel that it returns.
func (s *innoDB) cutAfterCheckpoint() <-chan struct{} {
	var mu sync.Mutex
	reached, last, left, unsynced := make(chan struct{}), s.checkpoint(), 3, map[string][]int64{}
	s.disk.SetHook(func(power context.Context, call powerfs.Call) syscall.Errno {
		syncs := call.Op == powerfs.OpFsync || call.Op == powerfs.OpFdatasync
		if syncs {
			time.Sleep(20*time.Millisecond + rand.N(200*time.Millisecond))
		}
		mu.Lock()
		switch {
		case left <= 0:
		case call.Path != redoLog && syncs:
			delete(unsynced, call.Path)
		case call.Path != redoLog && call.Op == powerfs.OpWrite:
			unsynced[call.Path] = append(unsynced[call.Path], call.Offset)
		case syncs && s.checkpoint() != last:
			if last, left = s.checkpoint(), left-1; s.passes(last, unsynced) {
				s.passedUnsynced, left = s.passedUnsynced+1, 0
			}
			if left <= 0 {
				s.disk.TearSync(call)
				time.AfterFunc(50*time.Millisecond, func() { close(reached) }) // lets this sync complete
			}
			mu.Unlock()
			return 0
		}
		blocked := left <= 0
		mu.Unlock()
		if blocked {
			<-power.Done()
			return syscall.EIO
		}
		return 0
	})
	return reached
}

// live starts the server, checks its data, and writes until the power fails.
func (s *innoDB) live(ctx context.Context, random *rand.Rand) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	device, err := os.OpenFile(powerfs.Device, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	var log bytes.Buffer
	server := exec.Command("mariadbd", append(innoDBFlags, "--datadir="+s.data, "--socket="+s.socket,
		"--tmpdir="+filepath.Dir(s.data))...)
	server.Stderr = &log
	s.disk.SetHook(nil)
	node, err := pid1.Start(server, 0, &pid1.Mount{Over: s.data, Device: device, Options: powerfs.MountOptions,
		Serve: func() error { return s.disk.Serve(device) }})
	if err != nil {
		return err
	}
	running, exited := context.WithCancel(ctx)
	var background sync.WaitGroup
	background.Go(func() { node.Wait(); exited() })
	err = s.checkAndWrite(running, &background)
	node.KillAll(context.Background())
	s.disk.Release()
	background.Wait()
	_, lossErr := s.disk.Lose(context.Background(), random)
	if err != nil {
		err = fmt.Errorf("%w\n%s", err, log.Bytes()[max(0, log.Len()-2000):])
	}
	return errors.Join(err, lossErr)
}

func (s *innoDB) checkAndWrite(ctx context.Context, background *sync.WaitGroup) error {
	for s.client(ctx, "").Run() != nil {
		if ctx.Err() != nil {
			return errors.New("the server does not start")
		}
		time.Sleep(200 * time.Millisecond)
	}
	out, err := s.client(ctx, "CHECK TABLE t EXTENDED// SELECT n FROM counter//").CombinedOutput()
	var counter int
	if _, scanErr := fmt.Sscanf(string(out), "d.t check status OK\n%d", &counter); err != nil || scanErr != nil ||
		counter < s.acknowledged {
		return fmt.Errorf("want an intact table and a counter of at least %d, got: %s", s.acknowledged, out)
	}
	writer := s.client(ctx, `BEGIN NOT ATOMIC LOOP
		SET @k = FLOOR(RAND() * 1000);
		START TRANSACTION;
		UPDATE t SET v = REPEAT(MD5(RAND()), 20) WHERE k BETWEEN @k AND @k + 5;
		UPDATE counter SET n = n + 1;
		COMMIT;
		SELECT n FROM counter;
		DO SLEEP(0.002);
	END LOOP; END//`)
	acknowledgments, err := writer.StdoutPipe()
	if err := errors.Join(err, writer.Start()); err != nil {
		return err
	}
	background.Go(func() {
		for lines := bufio.NewScanner(acknowledgments); lines.Scan(); {
			n, _ := strconv.Atoi(lines.Text())
			s.acknowledged = max(s.acknowledged, n)
		}
		_ = writer.Wait() // it fails when the server dies
	})
	select {
	case <-s.cutAfterCheckpoint():
		return nil
	case <-ctx.Done():
		return errors.New("the server has exited, or makes no checkpoint")
	}
}
