package archive

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// Select resolves a comma-separated list of run names and patterns, without duplicates. Runs that match a pattern
// but have no verdict, and therefore no measurements, are returned in without. find resolves a single name.
func Select(results, names string, find func(results, name string) (dir string, err error)) (chosen,
	without []Run, err error) {
	var all []Run
	add := func(to *[]Run, r Run) {
		if !slices.ContainsFunc(*to, func(other Run) bool { return other.Name == r.Name }) {
			*to = append(*to, r)
		}
	}
	for name := range strings.SplitSeq(names, ",") {
		if !strings.ContainsAny(name, "*?[") {
			dir, err := find(results, strings.TrimSpace(name))
			if err != nil {
				return nil, nil, err
			}
			add(&chosen, At(dir))
			continue
		}
		if all == nil {
			if all, err = List(results); err != nil {
				return nil, nil, err
			}
		}
		fits := false
		for _, r := range all {
			matches, err := path.Match(strings.TrimSpace(name), r.Name)
			if err != nil {
				return nil, nil, fmt.Errorf("%q is not a valid pattern: use a name from `coup runs` with * as a wildcard", name)
			}
			switch {
			case !matches:
			case r.Verdict == UnderWay, r.Verdict == notChecked:
				add(&without, r)
			default:
				add(&chosen, r)
				fits = true
			}
		}
		if !fits {
			return nil, nil, fmt.Errorf("%q matches no run that has a verdict: see `coup runs`", name)
		}
	}
	return chosen, without, nil
}
