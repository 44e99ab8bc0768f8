package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"coup/checker/record"
	"coup/internal/judge/exits"
)

// recordVersion is the version of a run's records. Version 2 added incidents.jsonl. Earlier runs have no number, and
// store the findings about exits, logs and deadlines in run.json instead.
const recordVersion = 2

// Incident appends an incident, without buffering. It also works after Close, because nodes outlive the workload.
func (r *Run) Incident(incident record.Incident) error {
	file, err := os.OpenFile(filepath.Join(r.dir, fileIncidents), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	r.lines[fileIncidents]++
	return errors.Join(json.NewEncoder(file).Encode(incident), file.Close())
}

// searchRest adds the matching log lines that a killed run had not recorded yet. They get the time of its last event.
func searchRest(dir string, info Info, e *record.Evidence) {
	at := record.LoadPhase(record.Evidence{Ops: e.Ops}).To
	found, err := exits.OpenLogs(logsDir(dir), info.Check.Processes.Patterns).Rest(at)
	if e.Incidents = append(e.Incidents, found...); err != nil {
		e.Damage = append(e.Damage, fmt.Sprintf("The nodes' logs could not be searched: %v.", err))
	}
}
