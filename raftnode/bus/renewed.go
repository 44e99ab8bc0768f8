package bus

import (
	"crypto/tls"
	"log/slog"
	"os"
	"sync"
	"time"
)

// renewed is a certificate that is reloaded when its files change. It is safe for concurrent use.
type renewed struct {
	certificate, key string
	log              *slog.Logger

	mu   sync.Mutex
	last *tls.Certificate
	of   [2]time.Time // modification times of the files that last was loaded from
	bad  [2]time.Time // modification times of the last pair that failed to load
}

// get returns the current certificate. If the files do not load, for example because only one of them has been replaced
// so far, it returns the last valid certificate.
func (r *renewed) get() (*tls.Certificate, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var of [2]time.Time
	for i, name := range []string{r.certificate, r.key} {
		if info, err := os.Stat(name); err == nil {
			of[i] = info.ModTime()
		}
	}
	if r.last != nil && of == r.of {
		return r.last, nil
	}
	pair, err := tls.LoadX509KeyPair(r.certificate, r.key)
	if err != nil {
		if r.last == nil {
			return nil, err
		}
		if of != r.bad {
			r.bad = of
			r.log.Warn("could not reload the certificate; keeping the previous one", "certificate", r.certificate, "key", r.key, "error", err)
		}
		return r.last, nil
	}
	r.last, r.of = &pair, of
	return r.last, nil
}
