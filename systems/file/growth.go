package file

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"coup/checker/growth"
	"coup/internal/plaintext"
)

// GrowthLimits implements systems.GrowthLimited.
func (s *System) GrowthLimits() map[string]float64 { return s.growthLimits }

// validateGrowth parses the table max_growth.
func (s *System) validateGrowth() error {
	s.growthLimits = map[string]float64{}
	for _, key := range slices.Sorted(maps.Keys(s.MaxGrowth)) {
		metric := growth.Metric(key)
		if !slices.Contains(growth.Metrics, metric) || metric == growth.Coup {
			return fmt.Errorf("max_growth: there is no measurement %q: use memory, files, threads, processes, data, "+
				"failover, start or latency", key)
		}
		limit, example := parseGrowth(metric, s.MaxGrowth[key])
		if !(limit > 0) || math.IsInf(limit, 0) {
			return fmt.Errorf("max_growth.%s: %q is no limit: give a positive value, such as %s", key,
				fmt.Sprint(s.MaxGrowth[key]), example)
		}
		s.growthLimits[key] = limit
	}
	return nil
}

// parseGrowth returns a limit in the unit of its metric, or 0 if it is invalid, and an example of a valid one.
func parseGrowth(metric growth.Metric, value any) (limit float64, example string) {
	text, _ := value.(string)
	switch {
	case metric.IsTime():
		d, _ := plaintext.ParseDuration(text)
		return d.Seconds(), `"2s"`
	case metric.IsSize():
		var unit string
		_, _ = fmt.Sscanf(text, "%g%s", &limit, &unit) // without a unit, the factor is 0
		factors := map[string]float64{"MB": 1e6, "GB": 1e9, "MIB": 1 << 20, "GIB": 1 << 30}
		return limit * factors[strings.ToUpper(unit)], `"200MB"`
	}
	count, _ := value.(int64)
	return float64(count), "100"
}
