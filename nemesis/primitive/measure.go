package primitive

import (
	"fmt"
	"math"
	"time"

	"coup/cluster"
)

// improbable is the probability, in each tail, that a correctly degraded link fails verification. It must be tiny
// because a sweep measures hundreds of links in each run.
const improbable = 1e-9

// rareEvents is the expected number of affected packets in a measurement. It is large enough that chance cannot explain
// seeing none, or only a quarter as many.
const rareEvents = 30

// sample returns how many datagrams are needed to verify a link.
func sample(d cluster.Degradation) int {
	switch d.Kind {
	case cluster.Limit:
		return 4*d.Rate + 20
	case cluster.Delay:
		return 50
	case cluster.Silence, cluster.Refuse:
		return 0
	}
	return max(200, int(math.Ceil(rareEvents/d.Share)))
}

// checkDegraded returns an error unless the measurement m shows the degradation d.
func checkDegraded(d cluster.Degradation, m cluster.Measurement) error {
	lost := m.Sent - m.Received
	switch d.Kind {
	case cluster.Loss, cluster.Duplicate:
		hit, what := affected(d, m)
		return checkPlausible(what, hit, m.Sent, d.Share)
	case cluster.Corrupt:
		if m.Damaged < lost {
			return fmt.Errorf("%d of %d datagrams did not arrive intact, but only %d were dropped for their checksums",
				lost, m.Sent, m.Damaged)
		}
		return checkPlausible("were corrupted", lost, m.Sent, d.Share)
	case cluster.Limit:
		most := cluster.Passes(d.Rate, m.Took)
		switch {
		case float64(m.Sent) < 1.2*most:
			return fmt.Errorf("%d datagrams in %v are too few to verify a limit of %d per second", m.Sent, m.Took, d.Rate)
		case float64(m.Received) > most:
			return fmt.Errorf("%d of %d datagrams arrived in %v: expected %d per second", m.Received, m.Sent, m.Took, d.Rate)
		case m.Received == 0:
			return fmt.Errorf("none of %d datagrams arrived: expected %d per second", m.Sent, d.Rate)
		}
	case cluster.Delay:
		if m.Received == 0 || m.Delay < d.Delay*7/10 || m.Delay > d.Delay+slack {
			return fmt.Errorf("%d of %d datagrams arrived, with a delay of %v: expected %v", m.Received,
				m.Sent, m.Delay, d.Delay)
		}
	case cluster.Reorder:
		// Datagrams are sent in bursts, and the last of a burst is never overtaken, so the count may be below the
		// binomial lower bound.
		if _, most := bounds(m.Sent, d.Share); float64(m.Late) < d.Share*float64(m.Sent)/2 || m.Late > most {
			return fmt.Errorf("%d of %d datagrams were reordered: expected %g%%", m.Late, m.Sent, 100*d.Share)
		}
	case cluster.Silence:
		return passages(m, cluster.Silent, cluster.Refused)
	case cluster.Refuse:
		return passages(m, cluster.Carries, cluster.Refused)
	}
	return nil
}

// slack is the delay that a busy machine may add.
const slack = 500 * time.Millisecond

// recovered returns an error if m shows that the link is still degraded. A busy machine can degrade a link by itself,
// so up to a quarter of the injected share is tolerated. A rate limit is gone if more datagrams arrive than it allowed.
func recovered(d cluster.Degradation, m cluster.Measurement) error {
	few := int(d.Share * float64(m.Sent) / 4)
	switch d.Kind {
	case cluster.Limit:
		if float64(m.Received) > cluster.Passes(d.Rate, m.Took) {
			return nil
		}
		few = m.Sent / 10
		fallthrough
	case cluster.Loss, cluster.Corrupt, cluster.Duplicate, cluster.Reorder:
		if hit, what := affected(d, m); hit > few {
			return fmt.Errorf("%d of %d datagrams %s: expected at most %d", hit, m.Sent, what, few)
		}
	case cluster.Delay:
		if m.Received == 0 || m.Delay > d.Delay/2 {
			return fmt.Errorf("%d of %d datagrams arrived, and the delay is still %v", m.Received, m.Sent, m.Delay)
		}
	case cluster.Silence:
		// An established connection may stay silent for a long time, because TCP backs off its retransmissions.
		if m.Fresh != cluster.Carries {
			return passages(m, m.Standing, cluster.Carries)
		}
	case cluster.Refuse:
		return passages(m, cluster.Carries, cluster.Carries)
	}
	return nil
}

func passages(m cluster.Measurement, standing, fresh cluster.Passage) error {
	if m.Standing != standing || m.Fresh != fresh {
		return fmt.Errorf("an existing connection is %q and a new one is %q: expected %q and %q", m.Standing,
			m.Fresh, standing, fresh)
	}
	return nil
}

// affected returns how many datagrams show the effect of d, and a description of that effect.
func affected(d cluster.Degradation, m cluster.Measurement) (hit int, what string) {
	switch d.Kind {
	case cluster.Duplicate:
		return m.Twice, "arrived twice"
	case cluster.Reorder:
		return m.Late, "were reordered"
	}
	return m.Sent - m.Received, "were lost"
}

// checkPlausible returns an error if k events in n trials are implausible for the probability p.
func checkPlausible(what string, k, n int, p float64) error {
	if least, most := bounds(n, p); k < least || k > most {
		return fmt.Errorf("%d of %d datagrams %s: at %g%%, expected %d to %d", k, n, what, 100*p, least, most)
	}
	return nil
}

// bounds returns the plausible range for the number of events in n trials with probability p. Each bound is exceeded
// with a probability of at most improbable.
func bounds(n int, p float64) (least, most int) {
	if p >= 1 {
		return n, n
	}
	// By Bernstein's inequality, values farther than this from the mean have negligible probability.
	mean := float64(n) * p
	far := 10*math.Sqrt(mean*(1-p)) + 30
	below, above := 0.0, 0.0
	for least = max(0, int(mean-far)); least < n; least++ {
		if below += binomial(n, least, p); below > improbable {
			break
		}
	}
	for most = min(n, int(mean+far)); most > 0; most-- {
		if above += binomial(n, most, p); above > improbable {
			break
		}
	}
	return least, most
}

// binomial returns the probability of exactly k events in n trials with probability p.
func binomial(n, k int, p float64) float64 {
	lgamma := func(x int) float64 { v, _ := math.Lgamma(float64(x) + 1); return v }
	return math.Exp(lgamma(n) - lgamma(k) - lgamma(n-k) + float64(k)*math.Log(p) + float64(n-k)*math.Log1p(-p))
}
