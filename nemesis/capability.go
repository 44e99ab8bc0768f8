package nemesis

import (
	"errors"
	"fmt"

	"coup/cluster"
	"coup/internal/format"
)

// An Ability checks that a cluster has a capability that a fault needs, and returns nil if it does. Otherwise the error
// names the missing capability and a remedy, worded to complete the sentence "NAME needs ...".
type Ability func(c cluster.Cluster) error

// RequiresType returns an Ability that requires the cluster to implement T.
func RequiresType[T any](to, instead string) Ability {
	return func(c cluster.Cluster) error {
		if _, ok := c.(T); ok {
			return nil
		}
		remedy := instead
		if instead == RealEnvironment && cluster.TraitsOf(c).Attached != nil {
			remedy = OwnNodes
		}
		return fmt.Errorf("%s, which the %s environment cannot do: use %s", to, c.Environment(), remedy)
	}
}

const (
	otherEnvironment = "another environment"
	RealEnvironment  = "an environment with real nodes"
	OwnNodes         = "nodes that coup starts itself, with `start` or `image` in the system file"
)

// The abilities that faults commonly require.
var (
	// These are function literals, so that Fault.uses can tell them apart.
	ToFreeze Ability = func(c cluster.Cluster) error {
		if p, ok := c.(interface{ Pausable() error }); ok {
			return p.Pausable()
		}
		return RequiresType[cluster.Pauser]("to freeze processes", otherEnvironment)(c)
	}
	ToStop Ability = func(c cluster.Cluster) error {
		return RequiresType[interface {
			cluster.Stopper
			cluster.Killer
		}]("to stop processes with SIGTERM", RealEnvironment)(c)
	}
	ToCut Ability = func(c cluster.Cluster) error {
		if limited, ok := c.(interface{ Cuttable() error }); ok {
			return limited.Cuttable()
		}
		return RequiresType[cluster.Partitioner]("to partition the network", otherEnvironment)(c)
	}

	ToDegrade    = RequiresType[cluster.Degrader]("to degrade links", otherEnvironment)
	ToGrow       = RequiresType[cluster.Grower]("to start and remove nodes", RealEnvironment)
	ToFeed       = RequiresType[cluster.ReadOnlyStarter]("to start read-only peers", RealEnvironment)
	ToWriteDisks = RequiresType[cluster.DiskAccess]("to modify the files of dead nodes", RealEnvironment)
	ToUpgrade    = RequiresType[cluster.Upgrader]("to run another binary", RealEnvironment)
	ToCommand    = RequiresType[cluster.Commander]("to run commands in nodes", RealEnvironment)
	ToHold       = RequiresType[cluster.FailpointSetter]("to suspend nodes at an event", RealEnvironment)
	ToBreak      = RequiresType[cluster.Breaker]("to inject disk, clock and message faults", RealEnvironment)

	// ToSlowSyncs requires that the environment can delay an fsync.
	ToSlowSyncs Ability = func(c cluster.Cluster) error {
		if s, limited := c.(interface{ SlowsSyncs() error }); limited {
			return s.SlowsSyncs()
		}
		return nil
	}

	// ToWait is for faults that wait in the middle of an action. In a sequential cluster, no time passes meanwhile.
	ToWait Ability = func(c cluster.Cluster) error {
		if cluster.IsSequential(c) {
			return fmt.Errorf("nodes that keep running while it waits, which the %s environment does not have: use %s",
				c.Environment(), RealEnvironment)
		}
		return nil
	}
	ToReportLeader Ability = func(c cluster.Cluster) error {
		if !cluster.TraitsOf(c).Leader {
			return errors.New("nodes that report their leader")
		}
		return nil
	}
	ToKill Ability = func(c cluster.Cluster) error {
		err := RequiresType[cluster.Killer]("to kill processes", otherEnvironment)(c)
		if f, ok := c.(interface{ Fleeting() string }); ok {
			return errors.New(f.Fleeting())
		}
		if k, ok := c.(interface{ Killable() error }); ok {
			return k.Killable()
		}
		return err
	}
	// ToOrder requires real nodes. It is for faults that send admin commands to nodes or wait for them to start.
	ToOrder Ability = func(c cluster.Cluster) error {
		if cluster.IsSequential(c) {
			return fmt.Errorf("nodes that accept admin commands and take time to start, which the %s environment does not "+
				"have: use %s",
				c.Environment(), RealEnvironment)
		}
		return nil
	}
	failpointsOf Ability = func(c cluster.Cluster) error {
		if !cluster.TraitsOf(c).Failpoints {
			return fmt.Errorf("nodes with failpoints, which %s does not have", c.(cluster.Running).Software().Name())
		}
		b, ok := c.(interface{ Breakable() error })
		if !ok {
			return fmt.Errorf("nodes with failpoints, which the %s environment does not have: use %s",
				c.Environment(), RealEnvironment)
		}
		if err := b.Breakable(); err != nil {
			return fmt.Errorf("failpoints: %w", err)
		}
		return nil
	}
)

// RoomFor returns an Ability that requires enough machines for the cluster to grow. nodes maps the current cluster size
// to the size that the fault needs.
func RoomFor(nodes func(now int) int) Ability {
	return func(c cluster.Cluster) error {
		now := len(c.Nodes())
		if b, bounded := c.(cluster.Bounded); bounded && nodes(now) > b.Most() {
			return fmt.Errorf("%s for %s: name more with --hosts, and set the initial cluster size with --nodes",
				format.Of(nodes(now), "machine"), format.Of(now, "node"))
		}
		return nil
	}
}

// RoomForOne requires a spare machine for one additional node.
var RoomForOne = RoomFor(func(now int) int { return now + 1 })

// ErrNoLeader means that no node claims to lead.
var ErrNoLeader = errors.New("there is no leader at the moment")

// ToLosePower requires coup's file system under the nodes. It is for faults that discard data in a way that no
// program's failpoints do.
var ToLosePower Ability = func(c cluster.Cluster) error {
	m, ok := c.(cluster.MachineBreaker)
	if !ok {
		return fmt.Errorf("disks that lose power, which the %s environment does not have: use %s", c.Environment(),
			RealEnvironment)
	}
	if err := m.ByMachine(cluster.Disk); err != nil {
		return fmt.Errorf("disks that lose power: %w", err)
	}
	return nil
}
