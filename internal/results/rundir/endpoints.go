package rundir

import (
	"coup/checker/record"
	"coup/internal/format"
)

// EndpointFlags returns the flags that name endpoints, each after a space.
func EndpointFlags(endpoints []record.Endpoint) (flags string) {
	for _, e := range endpoints {
		if e.Reader {
			flags += " --readers " + format.Quote(e.URL)
		} else {
			flags += " --endpoints " + format.Quote(e.URL)
		}
	}
	return flags
}
