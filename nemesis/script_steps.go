package nemesis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"coup/cluster"
	"coup/nemesis/liveness"
	"coup/nemesis/script"
	"coup/nemesis/strategy"
)

// A primitive carries out one form of step. An error ends the script, whose injection then tests nothing. A step does
// nothing to a node that is already as the step would leave it, so any part of a script can be played.
type primitive struct {
	take  func(p *player, ctx context.Context, s selected) error
	needs []Ability
}

// primitives has an entry for each of script.Forms.
var primitives = map[script.Form]primitive{
	script.Choose:    {func(*player, context.Context, selected) error { return nil }, nil},
	script.Isolate:   {(*player).isolate, []Ability{ToCut}},
	script.Partition: {(*player).partition, []Ability{ToCut}},
	script.Cut:       {(*player).cut, []Ability{ToCut}},
	script.Drop:      {(*player).drop, []Ability{ToCut}},
	script.HealAll:   {(*player).reconnect, nil},
	script.Heal:      {(*player).reconnect, nil},

	script.StopClients:  {(*player).stopClients, []Ability{toWait}},
	script.StartClients: {func(p *player, _ context.Context, _ selected) error { p.startClients(); return nil }, nil},
	script.SetLoad:      {(*player).setLoad, nil},
	script.Flood:        {(*player).flood, []Ability{toWait}},
	script.Fill:         {(*player).fill, []Ability{toWait}},

	script.Crash:  {(*player).crash, []Ability{Restarted.possible}},
	script.Start:  {(*player).restart, nil},
	script.Pause:  {(*player).pause, []Ability{ToFreeze}},
	script.Resume: {(*player).unpause, nil},

	script.Remove:  {(*player).remove, []Ability{toRemoveMember}},
	script.Add:     {(*player).add, []Ability{toRemoveMember}},
	script.Hold:    {(*player).hold, []Ability{toIntercept}},
	script.Release: {(*player).release, nil},

	script.Wait:         {(*player).wait, nil},
	script.At:           {(*player).at, nil},
	script.AwaitLeader:  {(*player).awaitOtherLeader, []Ability{toReportLeader}},
	script.AwaitLeads:   {(*player).awaitLeads, []Ability{toReportLeader}},
	script.AwaitCatchUp: {(*player).awaitCatchUp, nil},
	script.AwaitWrites:  {(*player).awaitWrites, nil},

	script.RequireWrite:   {(*player).requireWrite, []Ability{toWait}},
	script.RequireCatchUp: {(*player).requireCatchUp, []Ability{toWait, toReportLeader}},
}

// disturb notes that a step changes the cluster. Nodes may need as long to reconnect as they were apart.
func (p *player) disturb() {
	p.lastChange = p.now()
	p.firstChange = cmp.Or(p.firstChange, p.lastChange)
}

func (p *player) isolate(ctx context.Context, s selected) error {
	return p.separate(ctx, s.nodes, isolated(p.nodes, s.nodes))
}

func (p *player) partition(ctx context.Context, s selected) error {
	return p.separate(ctx, s.nodes, Between(s.nodes, Without(p.nodes, s.nodes...)))
}

func (p *player) cut(ctx context.Context, s selected) error {
	return p.separate(ctx, s.nodes, Between(s.nodes, s.others))
}

func (p *player) drop(ctx context.Context, s selected) error {
	return p.separate(ctx, s.nodes, towards(s.nodes, s.others))
}

// separate cuts links. Their proof runs in the background, so that the next step follows at once.
func (p *player) separate(ctx context.Context, targets []string, links []cluster.Link) error {
	if len(links) == 0 {
		return errors.New("no other node is left")
	}
	p.disturb()
	_, links = extendToServices(p.scene.Cluster, targets, links)
	p.cuts = append(p.cuts, p.cutLinks(context.WithoutCancel(ctx), scriptActor, targets, links))
	return nil
}

// reconnect ends the partitions that have a selected node among their targets, or all if the step selects none.
func (p *player) reconnect(ctx context.Context, s selected) error {
	p.cuts = slices.DeleteFunc(p.cuts, func(c *roundCut) bool {
		<-c.proven
		if len(s.nodes) > 0 && len(Without(s.nodes, c.Install.Targets...)) == len(s.nodes) {
			return false
		}
		p.restoreLinks(ctx, c)
		p.disturb()
		return true
	})
	return nil
}

// atOnce calls do for several nodes at the same time, while no other part of the round uses their processes.
func (p *player) atOnce(nodes []string, do func(node string) error) error {
	return p.By.Each(nodes, func(node string) error {
		defer p.processes[node].claim()()
		return do(node)
	})
}

// checkStrikable returns an error unless the nodes run and respond. The run must judge one that has exited or hangs,
// before a restart cures it.
func (p *player) checkStrikable(ctx context.Context, nodes []string) error {
	for _, node := range nodes {
		switch {
		case p.isKilled(node):
			return fmt.Errorf("%s has crashed", node)
		case p.paused[node] != nil:
			return fmt.Errorf("%s is paused", node)
		case !p.isRunning(ctx, node):
			return fmt.Errorf("%s has exited", node)
		case len(p.cuts) == 0 && p.mayHang(node):
			return fmt.Errorf("%s has stopped responding", node)
		}
	}
	return nil
}

func (p *player) crash(ctx context.Context, s selected) error {
	nodes := slices.DeleteFunc(slices.Clone(s.nodes), p.isKilled)
	if err := p.checkStrikable(ctx, nodes); err != nil {
		return err
	}
	p.disturb()
	err := p.atOnce(nodes, func(node string) error { return p.killNode(ctx, p.begin(scriptActor, "kill-node", node)) })
	p.fail(err)
	return err
}

func (p *player) restart(ctx context.Context, s selected) error {
	defer p.disturb()
	return p.atOnce(s.nodes, func(node string) error {
		if p.isKilled(node) && !p.restartNode(ctx, node) {
			return fmt.Errorf("%s did not start", node)
		}
		return nil
	})
}

func (p *player) pause(ctx context.Context, s selected) error {
	nodes := slices.DeleteFunc(slices.Clone(s.nodes), func(node string) bool { return p.paused[node] != nil })
	if err := p.checkStrikable(ctx, nodes); err != nil {
		return err
	}
	p.disturb()
	for _, node := range nodes {
		p.paused[node] = p.begin(scriptActor, "pause", node)
	}
	return p.atOnce(nodes, func(node string) error {
		paused, o := Freezing.Hit(ctx, p.scene.Cluster, []string{node})
		p.prove(p.paused[node], o, nil)
		if paused != nil {
			p.processes[node].pending = []Installed{paused}
		}
		if o.Result != ResultInstalled {
			return errors.New(o.Reason)
		}
		return nil
	})
}

func (p *player) unpause(ctx context.Context, s selected) error {
	defer p.disturb()
	nodes := slices.DeleteFunc(slices.Clone(s.nodes), func(node string) bool { return p.paused[node] == nil })
	err := p.atOnce(nodes, func(node string) error {
		process := p.processes[node]
		paused := process.pending[0]
		process.pending = nil
		p.undoOrDefer(ctx, p.paused[node], paused)
		return nil
	})
	for _, node := range nodes {
		delete(p.paused, node)
	}
	return err
}

func (p *player) isHolding() bool { return p.holding != nil && p.holding.Heal.Result != ResultHealed }

func (p *player) hold(ctx context.Context, s selected) error {
	if p.isHolding() {
		return errors.New("other messages are still held")
	}
	p.disturb()
	node := s.nodes[0]
	err := p.setTraps(ctx, scriptActor, node, trapsAround(p.scene, node))
	p.fail(err)
	return err
}

func (p *player) release(ctx context.Context, _ selected) error {
	defer p.disturb()
	if p.isHolding() && !p.releaseConnected(ctx) {
		return errors.New("held messages cannot cross a partition: heal it first")
	}
	return nil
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
	p.resumeClients = p.suspendClients(ctx, scriptActor)
	if p.resumeClients == nil {
		return errors.New("the clients of this workload cannot be stopped")
	}
	return nil
}

func (p *player) startClients() {
	if p.resumeClients != nil {
		p.resumeClients()
		p.resumeClients = nil
	}
}

// writer returns what sends the writes of a fault, which are not part of the history.
func (s *Scene) writer() (liveness.Writer, error) {
	if writer, writes := s.View.(liveness.Writer); writes && writer.CanFlood() {
		return writer, nil
	}
	return nil, errors.New("it needs the workload registers, with values of up to 1 KiB")
}

func (p *player) flood(ctx context.Context, s selected) error {
	writer, err := p.scene.writer()
	if err != nil {
		return err
	}
	p.flooded = writer.Flood(ctx, s.nodes[0])
	return nil
}

// fill sends fewer writes than the latest flood. Too few bring no snapshot, and too many outgrow a flood of which only
// a part has reached the log.
func (p *player) fill(ctx context.Context, s selected) error {
	writer, err := p.scene.writer()
	if err != nil {
		return err
	}
	eighths := []int{5, 5, 3}[p.scene.Rand.IntN(3)]
	writer.Fill(ctx, s.nodes[0], p.flooded*eighths/8)
	return nil
}
