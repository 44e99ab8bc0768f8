package nats

import (
	"strings"
	"sync"
	"time"
)

// garbage provides the bodies of barriers in the retention workload. A server rewrites a block only if it exceeds 2 MiB
// and most of it has been removed, and no setting changes that. Large barriers, which later ones replace and reads
// never fetch, bring a short run to that point. Their amount follows the time, not the number of operations.
type garbage struct {
	mu                     sync.Mutex
	lastTrickle, lastBurst time.Time
}

const (
	// largestBody is below the server's limit of 1 MiB for a message.
	largestBody = 768 << 10
	// standaloneRate and clusterRate are in bytes per second. The second must not congest a slow network.
	standaloneRate, clusterRate = 512 << 10, 32 << 10
	// longestGap is the longest time for which one barrier makes up.
	longestGap = time.Second * largestBody / standaloneRate

	burstInterval = 2 * time.Second
	// lastWithBursts is the number of the last log that gets bursts, which may leave megabytes on the disk.
	lastWithBursts = 120
)

// trickle returns the body of a read's barrier. It fills the blocks of the shared stream, each of which the server
// rewrites once it has begun the next.
func (g *garbage) trickle(s logStore, standalone bool, now time.Time) string {
	if !s.shared() {
		return ""
	}
	rate := float64(clusterRate)
	if standalone {
		rate = standaloneRate
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	gap := max(0, min(now.Sub(g.lastTrickle), longestGap))
	g.lastTrickle = now
	return strings.Repeat("-", int(gap.Seconds()*rate))
}

// burst returns the bodies of the barriers to publish before a trim, if any. A log's own stream is too short-lived for
// a trickle, so some trims first fill its block, and then make the server rewrite it.
func (g *garbage) burst(s logStore, now time.Time) []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if s.shared() || s.number > lastWithBursts || now.Sub(g.lastBurst) < burstInterval {
		return nil
	}
	g.lastBurst = now
	body := strings.Repeat("-", largestBody)
	return []string{body, body, body, ""}
}
