package register

import (
	"cmp"
	"runtime"
	"time"

	"coup/history"
)

// Options limit the cost of checking registers. Zero values select the defaults.
type Options struct {
	Workers        int           // number of keys checked concurrently; default GOMAXPROCS
	KeyTimeout     time.Duration // time limit per key; default 30 s
	Timeout        time.Duration // time limit for all keys; default 5 min
	MaxMemory      int64         // bytes that the searches of all workers may cache; default 1 GiB
	Pages          string        // directory for visualizations of non-linearizable keys; empty for none
	Search         bool          // use Porcupine only
	SkipCrossCheck bool          // do not run Porcupine where the fast algorithm finds a linearization
	Initial        history.Value // value of every register before its first write; nil if it is absent
	Lease          *LeaseBound   // timing assumptions of leases; nil if there are no lease reads
}

// WithDefaults returns o with the defaults in place of zero values.
func (o Options) WithDefaults() Options { return o.withDefaults() }

func (o Options) withDefaults() Options {
	o.Workers = cmp.Or(max(0, o.Workers), runtime.GOMAXPROCS(0))
	o.KeyTimeout = cmp.Or(max(0, o.KeyTimeout), 30*time.Second)
	o.Timeout = cmp.Or(max(0, o.Timeout), 5*time.Minute)
	o.MaxMemory = cmp.Or(max(0, o.MaxMemory), 1<<30)
	return o
}
