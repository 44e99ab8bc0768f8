package rundir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"coup/checker/record"
	"coup/internal/judge/exits"
)

// Incident appends an incident, without buffering. It also works after Close, because nodes outlive the workload.
func (r *Run) Incident(incident record.Incident) error {
	file, err := os.OpenFile(filepath.Join(r.dir, FileIncidents), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	r.lines[FileIncidents]++
	return errors.Join(newEncoder(file).Encode(incident), file.Close())
}

// searchRest adds the matching log lines that a killed run had not recorded yet. They get the time of its last event.
func (r *Record) searchRest() {
	at := record.LoadPhase(record.Evidence{Ops: r.Ops}).To
	found, err := exits.OpenLogs(LogsDir(r.Dir), r.Info.Check.Processes.Patterns).Rest(at)
	if r.Incidents = append(r.Incidents, found...); err != nil {
		r.Damage = append(r.Damage, fmt.Sprintf("The nodes' logs could not be searched: %v.", err))
	}
}
