package player

import (
	"context"
	"errors"
	"slices"
	"time"

	"coup/nemesis"
	"coup/nemesis/liveness"
	"coup/nemesis/strategy"
)

// This file has the steps that change what clients do.

// burstPatience is how long a burst goes on while no write succeeds. It would only add unknown outcomes.
const burstPatience = 400 * time.Millisecond

// Load returns how the clients should work now.
func (p *player) Load() strategy.Load {
	w := p.watcher.Watch()
	writes := slices.ContainsFunc(w.Nodes, func(n nemesis.WatchedNode) bool { return w.Now-n.Wrote < burstPatience })
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.load == strategy.Burst && !writes {
		return strategy.Steady
	}
	return p.load
}

func (p *player) setLoad(_ context.Context, s selected) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.load = strategy.Load(s.Load)
	return nil
}

func (p *player) stopClients(ctx context.Context, _ selected) error {
	if p.resumeClients != nil {
		return nil
	}
	errUnstoppable := errors.New("the clients of this workload cannot be stopped")
	clients, directs := p.scene.View.(nemesis.WorkloadController)
	if !directs {
		return errUnstoppable
	}
	if notifier, notifies := p.scene.View.(nemesis.WorkloadNotifier); notifies && p.callsWorkload() {
		notifier.AnnounceStop(ctx) // any other operation should find writes that are as recent as possible
	}
	a := p.beginNamed(nemesis.StopClients)
	restart := clients.StopClients(ctx)
	if restart == nil {
		a.Install.Result = nemesis.ResultSkipped
		return errUnstoppable
	}
	p.resumeClients = func() {
		p.undo(a, func() nemesis.Outcome {
			restart()
			return nemesis.Outcome{Result: nemesis.ResultHealed}
		})
		p.disturb()
	}
	return nil
}

func (p *player) resumeLoad(context.Context, selected) error {
	p.startClients()
	return nil
}

func (p *player) startClients() {
	if p.resumeClients != nil {
		p.resumeClients()
		p.resumeClients = nil
	}
}

func (p *player) flood(ctx context.Context, s selected) error {
	writer, err := liveness.WriterOf(p.scene)
	if err != nil {
		return err
	}
	p.flooded = writer.Flood(ctx, s.nodes[0])
	return nil
}

// fill sends fewer writes than the latest flood. Too few bring no snapshot, and too many outgrow a flood of which only
// a part has reached the log.
func (p *player) fill(ctx context.Context, s selected) error {
	writer, err := liveness.WriterOf(p.scene)
	if err != nil {
		return err
	}
	eighths := []int{5, 5, 3}[p.scene.Rand.IntN(3)]
	writer.Fill(ctx, s.nodes[0], p.flooded*eighths/8)
	return nil
}

// largeWritesTime bounds a step that writes large values.
const largeWritesTime = 2 * time.Second

func (p *player) writeLarge(ctx context.Context, s selected) error {
	writer, err := liveness.WriterOf(p.scene)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, largeWritesTime)
	defer cancel()
	for left := s.Count; left > 0 && ctx.Err() == nil; {
		sent := writer.FloodBytes(ctx, s.nodes[0])
		if sent == 0 {
			return errors.New("the client does not declare large-values")
		}
		left -= sent
	}
	return nil
}
