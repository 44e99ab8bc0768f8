package migrate

import (
	"encoding/json"
	"regexp"
	"slices"

	"coup/checker/record"
)

// SoakRecords returns the format of the lines of one windows.jsonl, which must be decoded in order. A resumed soak may
// have lines of several versions. Version 1 lacks the gaps of reasons and the tested time. Version 2 has former flags
// and fault names.
func SoakRecords() Format {
	var system string
	var nodes []string
	return Format{Version: 3, field: "schema", convert: func(line jsonObject, version int) error {
		if begun := valueAt[jsonObject](line, "begun"); begun != nil {
			system = valueAt[string](begun, "info", "options", "system")
			nodes = stringsAt(begun, "info", "check", "members")
			resolveFaultsFile(valueAt[jsonObject](begun, "info"))
		}
		if version == 1 {
			addSoakGaps(line)
		}
		respell(line, system)
		addParentRestartTime(valueAt[jsonObject](line, "begun", "info", "check"))
		addParentRestartTime(valueAt[jsonObject](line, "ended"))
		addSoakAnomalies(valueAt[jsonObject](line, "window", "report"), nodes)
		addSoakAnomalies(valueAt[jsonObject](line, "ended"), nodes)
		return nil
	}}
}

// SoakPast returns the format of past.json, for a soak of a system. Version 1 has former fault names.
func SoakPast(system string) Format {
	return Format{Version: 2, field: "schema", convert: func(past jsonObject, _ int) error {
		respell(past, system)
		return nil
	}}
}

// SoakCourse is the format of course.json. Version 1 had no number, and already had today's fault names.
var SoakCourse = Format{Version: 2, field: "schema", unnumbered: true}

// addSoakAnomalies applies [Reasons] to the reasons of an object, which may be nil. The reader reports invalid ones.
func addSoakAnomalies(parent jsonObject, nodes []string) {
	var reasons []record.Reason
	text, _ := json.Marshal(parent["reasons"]) // it was read from JSON
	if json.Unmarshal(text, &reasons) == nil && slices.ContainsFunc(reasons, lacksAnomaly) {
		Reasons(reasons, nodes)
		parent["reasons"] = reasons
	}
}

// addSoakGaps completes a line of version 1.
func addSoakGaps(line jsonObject) {
	markSoakGaps(valueAt[[]any](line, "ended", "reasons"), nil)
	window := valueAt[jsonObject](line, "window")
	if window == nil {
		return
	}
	window["tested_ns"] = window["took_ns"]
	// The window's run.json lacks them too.
	window["gaps"] = markSoakGaps(valueAt[[]any](window, "report", "reasons"),
		stringsAt(window, "report", "coverage", "holes"))
}

// These match sentences of version 1, which can no longer change.
var (
	unfinishedSoakReason = regexp.MustCompile(`^(Interrupted |The run (was cut short|was interrupted|never reached)|` +
		`The last line of )|has lost \d+ of its|the run was interrupted\.$`)
	failedSoakReason = regexp.MustCompile(`, was not proven active: | ever changed anything`)
)

// markSoakGaps sets the gaps of reasons, and returns them by the text of the reason.
func markSoakGaps(reasons []any, holes []string) map[string]string {
	gaps := map[string]string{}
	for _, element := range reasons {
		reason := valueAt[jsonObject](element)
		text := valueAt[string](reason, "text")
		hasMore := reason["more"] != nil
		switch {
		case valueAt[string](reason, "verdict") != "inconclusive" || failedSoakReason.MatchString(text):
			continue
		case valueAt[string](reason, "checker") == "coverage" && (hasMore || slices.Contains(holes, text)):
			gaps[text] = "coverage"
		case unfinishedSoakReason.MatchString(text):
			gaps[text] = "unfinished"
		default:
			continue
		}
		reason["gap"] = gaps[text]
	}
	return gaps
}
