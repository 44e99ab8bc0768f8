package sqlclient

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"coup/cluster"
	"coup/history"
	"coup/workload/sqlspec"
)

// barrierPoll is the time between two looks at a replica that is behind.
const barrierPoll = 20 * time.Millisecond

// compare checks that all nodes have the same rows as a writable one, and all acknowledged schema changes.
//
// It commits a barrier, and reads each node in a snapshot that includes it. A transaction whose client has given up may
// still commit meanwhile, so a difference counts only if it is the same after a second barrier.
func (c *client) compare(t *transaction, writer cluster.Node) {
	if t.isReadOnly() {
		t.err = errReadOnly
	}
	a := &audit{transaction: t, db: c.db, node: writer.ID}
	var samples []sample
	a.beginSnapshot()
	for _, of := range tables {
		samples = append(samples, a.sample(of))
	}
	a.do("COMMIT")
	if first := c.difference(a, writer, samples); first != "" {
		a.found = findings{} // the second pass finds them again
		if c.difference(a, writer, samples) == first {
			a.impossible(finding{Code: sqlspec.ReplicasDiffer}, "%s", first)
		} else if a.err == nil {
			a.err = errors.New("the data changed during the comparison")
		}
	}
	if a.config.Open != nil && a.err == nil { // a run requires a last audit only from the endpoints that accept writes
		c.auditReplicas(a, writer)
	}
	a.conclude()
}

// difference describes the first difference between the writer and another node after a new barrier, or returns "".
func (c *client) difference(a *audit, writer cluster.Node, samples []sample) string {
	changes := c.acknowledged(a.ctx)
	barrier := a.commitBarrier()
	want := a.contentAfter(barrier, samples, changes, true)
	for _, node := range c.nodes() {
		if node.ID == writer.ID || a.err != nil {
			continue
		}
		other := a.at(node)
		got := other.contentAfter(barrier, samples, changes, c.mustHaveTables(node))
		a.finish(other)
		for i := range min(len(want), len(got)) {
			if difference := differ(want[i], got[i]); difference != "" {
				return fmt.Sprintf("Compared with %s, the table %s of %s %s", writer.ID, samples[i].name, node.ID,
					difference)
			}
		}
	}
	return ""
}

// mustHaveTables reports whether a node is known to have received the tables. Endpoints are compared only once they
// have caught up.
func (c *client) mustHaveTables(node cluster.Node) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.node(node.ID).hasSchema || c.db.config.Open != nil
}

// auditReplicas runs those parts of an audit that a comparison does not include. The nodes must have caught up. They
// share one timeout, so they are audited at the same time.
func (c *client) auditReplicas(a *audit, writer cluster.Node) {
	var others []*audit
	var running sync.WaitGroup
	for _, node := range c.nodes() {
		if node.ID == writer.ID {
			continue
		}
		other := a.at(node)
		others = append(others, other)
		running.Go(func() {
			other.phase(func() {
				other.beginSnapshot()
				other.checkTables()
				other.do("COMMIT")
			}, corrupt, missing)
			other.phase(other.validate, corrupt, missing)
		})
	}
	running.Wait()
	for _, other := range others {
		a.finish(other)
	}
}

// at returns an audit of another node, in a new session. The caller must pass it to finish.
func (a *audit) at(node cluster.Node) *audit {
	return &audit{db: a.db, node: node.ID, transaction: &transaction{script: *a.db.open(a.ctx, node),
		features: a.features, random: rand.New(rand.NewPCG(a.random.Uint64(), 0))}}
}

// finish closes the audit of another node, and takes over its findings and its error.
func (a *audit) finish(other *audit) {
	other.close()
	for i, f := range other.found.all {
		other.found.all[i].Detail = strings.TrimPrefix(f.Detail+". The node is "+other.node, ". ")
	}
	if a.found.add(other.found); other.err != nil {
		a.log, a.err = other.log, fmt.Errorf("%w. The node is %s", other.err, other.node)
	}
}

// commitBarrier commits a number that is greater than all earlier ones, and returns it.
func (a *audit) commitBarrier() int64 {
	barrier := a.db.nextGeneration()
	a.do("UPDATE @meta SET value = %d WHERE name = '%s'", barrier, metaBarrier)
	return barrier
}

// configuredDelay returns for how long a replica holds back changes on purpose, or 0 if it does not tell.
func (s *script) configuredDelay() (delay time.Duration) {
	if s.config.Protocol == PostgreSQL {
		setting := s.do("SELECT setting FROM pg_settings WHERE name = 'recovery_min_apply_delay'").value()
		delay, _ = time.ParseDuration(setting + "ms")
	} else if status := s.do("SHOW REPLICA STATUS"); len(status.rows) > 0 {
		if i := slices.Index(status.columns, "SQL_Delay"); i >= 0 {
			delay, _ = time.ParseDuration(status.rows[0][i] + "s")
		}
	}
	if errors.As(s.err, new(*serverError)) { // the server lacks that statement, or the user the privilege
		s.err = nil
	}
	return delay
}

// refuseDelay fails the audit if its node is configured not to apply a barrier in time, and reports whether it is.
func (a *audit) refuseDelay() bool {
	delay := a.configuredDelay()
	end, limited := a.ctx.Deadline()
	if !limited || delay == 0 || delay < time.Until(end) {
		return false
	}
	a.err = fmt.Errorf("%s: a replica is configured to apply changes after %v", history.ErrorDelayedReplica, delay)
	return true
}

// contentAfter returns the rows of each sample, once the node has the barrier. It returns nil after an error.
func (a *audit) contentAfter(barrier int64, samples []sample, changes []acknowledgment,
	hasTables bool) (content [][][]string) {
	for first := true; a.err == nil; first = false {
		reached, _ := strconv.ParseInt(a.do("SELECT value FROM @meta WHERE name = '%s'", metaBarrier).value(), 10, 64)
		if !hasTables { // a replica that is behind is not damaged
			a.tolerate(missing)
		}
		if reached >= barrier || a.err != nil {
			break
		}
		if first && a.refuseDelay() {
			break
		}
		select {
		case <-time.After(barrierPoll):
		case <-a.ctx.Done():
			a.err = errors.New("a replica is behind, and did not catch up with the others")
		}
	}
	a.phase(func() {
		a.beginSnapshot()
		a.checkSchema(changes)
		for _, s := range samples {
			content = append(content, a.rows(s))
		}
		if a.do("COMMIT"); a.err != nil {
			content = nil
		}
	}, corrupt, missing) // even a replica now has no excuse for a missing table
	return content
}
