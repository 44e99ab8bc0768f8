package catalogue

import (
	"coup/cluster/crashpoint"
	"coup/nemesis"
	"coup/nemesis/crashfault"
	"coup/nemesis/player"
)

// WithCoverage returns the fault that counts crash points in, and chooses them by, the coverage of a run.
func WithCoverage(f nemesis.Fault, coverage *crashpoint.Coverage) nemesis.Fault {
	f = player.CountingIn(f, coverage)
	return crashfault.Reconfigured(f, func(c *crashfault.Config) { c.Coverage = coverage })
}

// AsRecorded returns the fault that replays a recorded entry of a schedule. That differs from f only for the
// search, whose choices depend on its coverage and not only on the seed.
func AsRecorded(f nemesis.Fault, p nemesis.Planned) nemesis.Fault {
	if s := p.Steps(); len(s.Steps) > 0 {
		return player.Playing(f, s)
	}
	if p.CrashHits == nil || p.CrashHits.Install == nil {
		return f
	}
	return crashfault.Reconfigured(f, func(c *crashfault.Config) {
		if c.Repeat = p.CrashHits; p.State != nil {
			c.Seek = p.State.Seek
		}
	})
}
