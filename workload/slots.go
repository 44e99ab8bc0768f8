package workload

import (
	"math/rand/v2"
	"slices"

	"coup/history"
)

// stream returns the random stream number for a generator: the first eight bytes of its name. Separate streams keep one
// generator's random choices from affecting another's.
func stream(name string) (number uint64) {
	for _, letter := range []byte(name[:min(len(name), 8)]) {
		number = number<<8 | uint64(letter)
	}
	return number
}

// meanOpsPerNode is the mean number of operations after which a slot picks a random node, for variety.
const meanOpsPerNode = 20

// slots are the logical clients. A slot runs one process at a time. After an operation with an unknown outcome, that
// process is replaced with a new one, whose number is higher by stride and which picks a random node.
type slots struct {
	first           int             // lowest process number
	stride          int             // the number of slots, or more if other slots use the numbers in between
	stays           bool            // disables the occasional random change of node
	switchOnFailure bool            // a slot changes its node after a failed operation
	balances        bool            // see balance
	serving         map[string]bool // by node, whether its latest operation has succeeded
	process         []int
	node            []string
	busy            []bool
	free            []int // scratch space for claim
	nodes           []string
	random          *rand.Rand
	leaders         []leader
}

// A leader is a node that reports being one.
type leader struct {
	node string
	// After a failure there, wait operations pass before a slot is moved to it again. backoff is the next such number.
	wait, backoff int
}

// firstBackoff is the backoff of a leader whose latest operation has not failed.
const firstBackoff = 8

func newSlots(first, count int, nodes []string, random *rand.Rand) *slots {
	s := &slots{
		first: first, stride: count, process: make([]int, count), node: make([]string, count), busy: make([]bool, count),
		nodes: nodes, random: random, serving: map[string]bool{},
	}
	for i := range count {
		s.process[i] = first + i
		s.node[i] = s.randomNode()
	}
	return s
}

func (s *slots) randomNode() string { return s.nodes[s.random.IntN(len(s.nodes))] }

// setNodes replaces the set of nodes. A slot keeps its node if that is still in the set.
func (s *slots) setNodes(nodes []string) {
	s.nodes = nodes
	for i, node := range s.node {
		if !slices.Contains(nodes, node) {
			s.node[i] = s.randomNode()
		}
	}
}

// claim claims a random free slot.
func (s *slots) claim() (process int, node string, ok bool) {
	free := s.free[:0]
	for i, busy := range s.busy {
		if !busy {
			free = append(free, i)
		}
	}
	s.free = free
	if len(free) == 0 {
		return 0, "", false
	}
	i := free[s.random.IntN(len(free))]
	if !s.stays && s.random.IntN(meanOpsPerNode) == 0 {
		s.node[i] = s.randomNode()
	}
	if s.balances {
		s.balance(i)
	}
	s.coverLeaders(i)
	s.busy[i] = true
	return s.process[i], s.node[i], true
}

// balance moves a slot to a serving node that has fewer operations in flight than its own. Otherwise all slots would
// soon wait for their timeouts at one node that does not respond.
func (s *slots) balance(slot int) {
	for _, node := range s.nodes {
		if s.serving[node] && s.inFlight(node)+1 < s.inFlight(s.node[slot]) {
			s.node[slot] = node
		}
	}
}

func (s *slots) inFlight(node string) (count int) {
	for i, busy := range s.busy {
		if busy && s.node[i] == node {
			count++
		}
	}
	return count
}

// setLeaders replaces the nodes that report being the leader.
func (s *slots) setLeaders(nodes []string) {
	s.leaders = nil
	for _, node := range nodes {
		s.leaders = append(s.leaders, leader{node: node, backoff: firstBackoff})
	}
}

// coverLeaders moves a slot to a leader that has none, if it can be spared. Otherwise all slots would stay at a deposed
// leader for as long as that serves them, and nothing would contradict it. A single slot alternates between leaders.
func (s *slots) coverLeaders(slot int) {
	own := s.node[slot]
	leads := func(l leader) bool { return l.node == own }
	spare := slices.Contains(s.node[:slot], own) || slices.Contains(s.node[slot+1:], own) ||
		len(s.leaders) > 1 && (len(s.node) == 1 || !slices.ContainsFunc(s.leaders, leads))
	for i := range s.leaders {
		if l := &s.leaders[i]; l.wait > 0 {
			l.wait--
		} else if spare && !slices.Contains(s.node, l.node) && slices.Contains(s.nodes, l.node) {
			s.node[slot], spare = l.node, false
		}
	}
}

// served records whether a node has served an operation.
func (s *slots) served(node string, ok bool) {
	s.serving[node] = ok
	for i := range s.leaders {
		if l := &s.leaders[i]; l.node == node && ok {
			l.backoff = firstBackoff
		} else if l.node == node && l.wait == 0 {
			l.wait, l.backoff = l.backoff, 2*l.backoff
		}
	}
}

// slot returns the slot that a process occupies or occupied.
func (s *slots) slot(process int) int { return (process - s.first) % s.stride }

// release frees the slot of a process whose operation has completed, and reports whether the process held a slot. After
// an unknown outcome, the process is replaced.
func (s *slots) release(e history.Event) bool {
	i := s.slot(e.Process)
	if e.Process < s.first || i >= len(s.process) || s.process[i] != e.Process || !s.busy[i] {
		return false
	}
	s.busy[i] = false
	s.served(s.node[i], e.Type == history.OK || e.Error == history.ErrorMismatch)
	switch {
	case e.Type == history.Info:
		s.replaceProcess(i)
	case s.switchOnFailure && e.Type == history.Fail && e.Error != history.ErrorMismatch:
		s.move(e.Process)
	}
	return true
}

// replaceProcess replaces the process in a slot with a new one.
func (s *slots) replaceProcess(slot int) {
	s.process[slot] += s.stride
	s.node[slot] = s.randomNode()
}

// unused returns a process number that is higher than all those used so far.
func (s *slots) unused() int {
	highest := s.first
	for _, p := range s.process {
		highest = max(highest, p+1)
	}
	return highest
}

// move switches the slot of a process to a different node, if there is one.
func (s *slots) move(process int) {
	i := s.slot(process)
	for was := s.node[i]; len(s.nodes) > 1 && s.node[i] == was; {
		s.node[i] = s.randomNode()
	}
}
