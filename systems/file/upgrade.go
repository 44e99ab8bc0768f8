package file

import (
	"fmt"
	"path/filepath"
	"reflect"
	"slices"

	"coup/cluster"
	"coup/nemesis"
)

// keysOfTheRun apply to a whole run, so an upgrade cannot change them.
var keysOfTheRun = []string{"nodes", "ready", "fault", "client", "workloads", "isolation",
	"consistency", "delivery", "ordering", "failover", "max_value_size", "max_clock_offset", "survives_disk_stall",
	"expected_errors", "accepted_doubts", "file_system", "maintenance", "sql", "known_failures", "max_growth"}

// UpgradeRules returns what the system file that the nodes are upgraded to adds to broken, and the warnings about that
// file. It returns nothing for another target, or for a file that Upgrade refuses to read.
func (s *System) UpgradeRules(to string) (broken, warnings []string) {
	if !Is(to) {
		return nil, nil
	}
	next, err := ReadAttached(to, cluster.Attachment{}, s.convert)
	if err != nil {
		return nil, nil
	}
	warnings = nemesis.Without(next.Warnings(), s.Warnings()...)
	for field, value := range reflect.ValueOf(next.description).Fields() {
		key, first := field.Tag.Get("toml"), reflect.ValueOf(s.description).FieldByIndex(field.Index)
		set := !value.IsZero() && (key != "workloads" || next.own.Workloads != nil) // only that key has a default
		if slices.Contains(keysOfTheRun, key) && set && !sameValue(key, value.Interface(), first.Interface()) {
			warnings = append(warnings, key+" has no effect, because the first system file decides it for the whole run.")
		}
	}
	for i, text := range warnings {
		warnings[i] = fmt.Sprintf("%s: %s", filepath.Base(to), text)
	}
	return nemesis.Without(next.Broken, s.Broken...), warnings
}
