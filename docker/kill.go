package docker

import (
	"context"
	"errors"
	"os"
	"time"

	"coup/cluster"
	"coup/cluster/disk"
	"coup/cluster/rpc"
	"coup/internal/process"
)

// Kill sends SIGKILL and waits for the container to exit. With the disk server, it also simulates a power loss that
// discards unsynced data. Half of the time, some of that data survives.
func (b *instance) Kill(ctx context.Context) error {
	if b.volumes == nil {
		return b.cutPower(ctx, nil)
	}
	if chance := disk.Chance(b.volumes.Seed, b.volumes.name, b.starts); chance != nil {
		return b.cutPower(ctx, new(chance.Uint64()))
	}
	return b.cutPower(ctx, nil)
}

// cutPower kills the container and discards its unsynced data. If seed is not nil, it selects data that survives.
func (b *instance) cutPower(ctx context.Context, seed *uint64) error {
	err := b.kill(ctx)
	if b.volumes == nil || b.volumes.away {
		return err
	}
	if err != nil && !errors.Is(err, os.ErrProcessDone) || !b.volumes.LoseUnsynced {
		return err
	}
	lost, failed := rpc.Call[cluster.LostData](ctx, b.volumes.agent, "Lose", b.volumes.name, seed)
	lost.UnseenSyncs = lost.UnseenSyncs && mayNeedSyncs(*b.volumes.Options) && !b.volumes.seesSyncs
	b.volumes.lost = &lost
	return errors.Join(err, cluster.LossError(failed))
}

// kill sends SIGKILL and waits for the container to exit. It returns os.ErrProcessDone if it had already exited.
func (b *instance) kill(ctx context.Context) error {
	if b.over() {
		return os.ErrProcessDone
	}
	served := b.volumes != nil && !b.volumes.away
	b.life.killed.Store(true)
	if b.created && b.life.pid != 0 && killLocally(b.life.pid, b.id) {
		var err error
		if served {
			err = b.volumes.agent.Order(ctx, "Release", b.volumes.name)
		}
		return errors.Join(err, b.awaitExit(ctx, "KILL"))
	}
	throughDaemon := func() error { return b.end(ctx, &b.life.killed, "KILL") }
	if served {
		return b.volumes.killAndRelease(ctx, b, throughDaemon)
	}
	return throughDaemon()
}

// killAndRelease calls kill and, once the signal has been sent, makes the disk release its blocked calls. A process
// that is blocked on the disk could not die otherwise.
func (s *volumes) killAndRelease(ctx context.Context, b *instance, kill func() error) error {
	watching, stop := context.WithCancel(ctx)
	released, begun := make(chan error), time.Now()
	go func() {
		for sent := false; !sent; {
			if _, sent = eventOf(watching, b.engine, b.id, "kill", begun); !sent && process.Sleep(watching, time.Second/10) != nil {
				break
			}
		}
		released <- s.agent.Order(ctx, "Release", s.name)
	}()
	err := kill()
	stop()
	return errors.Join(err, <-released)
}
