package growth

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// A trendRule says how much a series must rise to have a trend.
type trendRule struct {
	Least float64 // the smallest rise that matters
	Share float64 // the same, as a fraction of the first level
	// Explained is the rise per second that the workload accounts for. It does not count toward Least.
	Explained float64
	// Noisy means that single values can be far too low as well as too high, as timings can. The level of a period is then
	// its median, and otherwise its minimum, which garbage collection and compaction return to.
	Noisy bool
	// Delayed means that faults and a busy machine add much to many values, as they do to a start. The faster values then
	// set the level, and a rank test replaces the comparison of successive periods. It also accepts growth that
	// slows down, as it does when slow starts leave less time for writes.
	Delayed bool
}

// A Rise is the steady growth of a series.
type Rise struct {
	From float64       `json:"from"`
	To   float64       `json:"to"`
	Over time.Duration `json:"over_ns"`
	// Excess is the part of the rise that the workload does not account for.
	Excess float64 `json:"excess"`
}

// Rate returns the rise per second.
func (r Rise) Rate() float64 { return (r.To - r.From) / r.Over.Seconds() }

const (
	// periods is the number of successive periods whose levels must rise.
	periods = 4
	// minPerPeriod is the number of buckets that a period needs, and minNoisy that for a noisy series.
	minPerPeriod, minNoisy = 2, 4
)

// detect returns the trend of a series. It ignores the first fifth as a warm-up, and divides the rest into periods. The
// level must rise from each period to the next without leveling off, and must end above the peaks of the beginning. So
// neither noise, a step, a cache that fills nor the sawtooth of a compaction is a trend. For growth that begins late,
// detect applies the same test to the second half.
func detect(s Series, r trendRule) (Rise, bool) {
	if rise, ok := r.detect(s.Buckets, s.warmUp()); ok {
		return rise, true
	}
	return r.detect(s.Buckets, len(s.Buckets)/2)
}

// detect looks for a trend after the first skip buckets.
func (r trendRule) detect(buckets []Bucket, skip int) (Rise, bool) {
	size := r.periodSize(len(buckets) - skip)
	if size == 0 {
		return Rise{}, false
	}
	first := len(buckets) - periods*size
	levelAt, peakAt := r.quantiles()
	var levels [periods]float64
	for i := range levels {
		levels[i] = quantile(buckets[first+i*size:][:size], levelAt)
	}
	rise := Rise{From: levels[0], To: levels[periods-1], Over: buckets[len(buckets)-size].At - buckets[first].At}
	rise.Excess = rise.To - rise.From - r.Explained*rise.Over.Seconds()
	large := rise.Excess >= r.Least && rise.To-rise.From >= r.Share*rise.From
	keepsRising := steady(levels)
	if r.Delayed {
		keepsRising = risesInRank(buckets[first:])
	}
	return rise, large && keepsRising && rise.To > quantile(buckets[:first+size], peakAt)
}

// warmUp returns how many buckets at the beginning of a series belong to no trend.
func (s Series) warmUp() int { return len(s.Buckets) / 5 }

// periodSize returns how many of some buckets each period gets, or 0 if those are too few to show a trend.
func (r trendRule) periodSize(buckets int) int {
	size := buckets / periods
	if size < minPerPeriod || r.Noisy && size < minNoisy {
		return 0
	}
	return size
}

// quantiles returns which of its values count as the level of a period, and as its peak.
func (r trendRule) quantiles() (level, peak float64) {
	switch {
	case r.Delayed:
		return 0.2, 0.5
	case r.Noisy:
		return 0.5, 0.9
	}
	return 0, 1
}

// steady reports whether each level rises by a fair part of the whole, and the last step is not much below the first.
func steady(levels [periods]float64) bool {
	mean := (levels[periods-1] - levels[0]) / (periods - 1)
	for i := 1; i < periods; i++ {
		if levels[i]-levels[i-1] < mean/4 {
			return false
		}
	}
	return levels[periods-1]-levels[periods-2] >= (levels[1]-levels[0])/2
}

// risesInRank is the Mann-Kendall test. It reports whether later values exceed earlier ones more often than chance
// explains.
func risesInRank(buckets []Bucket) bool {
	const deviations = 3
	score := 0
	for i, later := range buckets {
		for _, earlier := range buckets[:i] {
			score += cmp.Compare(later.Low, earlier.Low)
		}
	}
	n := float64(len(buckets))
	variance := n * (n - 1) * (2*n + 5) / 18
	return float64(score) > deviations*math.Sqrt(variance)
}

// quantile returns a quantile, from 0 to 1, of the lowest values of the buckets.
func quantile(buckets []Bucket, q float64) float64 {
	lows := make([]float64, len(buckets))
	for i, b := range buckets {
		lows[i] = b.Low
	}
	slices.Sort(lows)
	return lows[int(q*float64(len(lows)-1))]
}
