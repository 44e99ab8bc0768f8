package migrate

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"

	"coup/internal/plaintext"
)

// The formats of campaigns. Version 1 of Batch, Shard, Sweep and Minimized has former flags and fault names.
var (
	// Batch is the format of batch.json.
	Batch = Format{Version: 2, field: "schema", unnumbered: true, convert: func(batch jsonObject, _ int) error {
		respell(batch, "")
		return nil
	}}

	// Shard is the format of a shard's record, which contains its sweep or its batch.
	Shard = Format{Version: 2, field: "schema", convert: func(shard jsonObject, _ int) error {
		if sweep := valueAt[jsonObject](shard, "series"); sweep != nil {
			sweep["schema"] = Sweep.Version
			addComplete(sweep)
		}
		if batch := valueAt[jsonObject](shard, "cells"); batch != nil {
			batch["schema"] = Batch.Version
		}
		respell(shard, "")
		return nil
	}}

	// Sweep is the format of sweep.json.
	Sweep = Format{Version: 2, field: "schema", unnumbered: true, convert: func(sweep jsonObject, _ int) error {
		addComplete(sweep)
		respell(sweep, "")
		return nil
	}}

	// Clusters is the format of clusters.json. Version 1 had only planned clusters, and lacks their conditions. Version
	// 2 had no confined replays.
	Clusters = Format{Version: 3, field: "schema"}

	// ReplayOrigin is the format of replay.json.
	ReplayOrigin = Format{Version: 1, field: "schema"}

	// EndpointClaim is the format of the files in which runs note the namespaces that they create at endpoints.
	EndpointClaim = Format{Version: 1, field: "schema"}
)

// addComplete adds a field that the first sweeps lacked. Only a complete sweep can pass.
func addComplete(sweep jsonObject) {
	if valueAt[string](sweep, "verdict") == "pass" {
		sweep["complete"] = true
	}
}

// MinimizedVersion is the version of minimized.json.
const MinimizedVersion = 2

// Minimized returns the format of minimized.json, for the run in dir.
func Minimized(dir string) Format {
	return Format{Version: MinimizedVersion, field: "schema", convert: func(summary jsonObject, _ int) error {
		run, _ := storedRunIn(dir) // the steps are of use without it
		respell(summary, valueAt[string](run, "options", "system"))
		return nil
	}}
}

// SimulatedTest returns the format of test.json, for the run in dir. Version 1 left the schedule and the test binary to
// run.json. Version 2 had rounds.
func SimulatedTest(dir string) Format {
	return Format{Version: 3, field: "version", unnumbered: true, convert: func(test jsonObject, version int) error {
		defer func() {
			for _, entry := range valueAt[[]any](test, "schedule") {
				convertRound(valueAt[jsonObject](entry))
			}
		}()
		if version > 1 {
			return nil
		}
		run, err := storedRunIn(dir)
		if err != nil {
			return err
		}
		program := valueAt[jsonObject](run, "program")
		if program == nil {
			return errors.New("run.json does not name its test binary")
		}
		test["program"] = program["path"]
		test["sha256"] = program["sha256"]
		test["schedule"] = valueAt[any](run, "options", "schedule")
		return nil
	}}
}

// storedRunIn returns the run.json in dir as it was stored.
func storedRunIn(dir string) (run jsonObject, err error) {
	text, err := plaintext.ReadFile(filepath.Join(dir, "run.json"))
	if err != nil {
		return nil, err
	}
	var parts struct{ Options, Program json.RawMessage } // the rest may be large
	if err := json.Unmarshal(text, &parts); err != nil {
		return nil, fmt.Errorf("run.json: %w", err)
	}
	text, _ = json.Marshal(map[string]json.RawMessage{"options": parts.Options, "program": parts.Program}) // it is valid
	_, err = rewriteObject(text, func(decoded jsonObject) error {
		run = decoded
		return nil
	})
	return run, err
}
