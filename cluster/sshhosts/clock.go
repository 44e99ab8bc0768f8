package sshhosts

import (
	"context"
	"time"

	"coup/cluster"
	"coup/cluster/nodes"
	"coup/cluster/rpc"
)

// readings is the number of times that a machine's clock is read. The fastest round trip gives the best estimate.
const readings = 5

// setClock makes the machine timestamp its probes by the local clock, by sending it the offset between the two.
func (m *machine) setClock(ctx context.Context) error {
	var ahead, quickest time.Duration
	for i := range readings {
		asked := time.Now()
		there, err := rpc.Call[time.Time](ctx, m.agent, "Clock")
		if err != nil {
			return err
		}
		if took := time.Since(asked); i == 0 || took < quickest {
			ahead, quickest = asked.Add(took/2).Sub(there), took
		}
	}
	return m.agent.Order(ctx, "SetClock", ahead)
}

// Measure implements cluster.Degrader. Clocks drift, so it synchronizes them before each measurement of a delay.
func (l *linked) Measure(ctx context.Context, links []cluster.Link, d cluster.Disturbance,
	datagrams int) ([]cluster.Measurement, error) {
	if d == cluster.Delay {
		err := l.Every(func(n *nodes.Node[*node]) error {
			if n.Host.down {
				return nil
			}
			return n.Host.setClock(ctx)
		})
		if err != nil {
			return nil, err
		}
	}
	return l.Network.Measure(ctx, links, d, datagrams)
}
