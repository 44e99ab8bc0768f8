package file

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
)

// Accepted returns the value of accepted_doubts, and that it is not declared in Go.
func (s *System) Accepted() (doubts []string, inGo bool) { return s.AcceptedDoubts, false }

// Definitions returns a digest of each table that defines what a fault does, by its key. A failure that disappears
// after one of them has changed may merely no longer be provoked.
func (s *System) Definitions() map[string]string {
	all := map[string]string{"stop": tableDigest(s.Stop)}
	for name, f := range s.Fault {
		f.Does = "" // only a description
		all["fault."+name] = tableDigest(f)
	}
	for name, m := range s.Maintenance {
		all["maintenance."+name] = tableDigest(m)
	}
	return all
}

func tableDigest(table any) string {
	text, _ := json.Marshal(table) // it was decoded from TOML
	return fmt.Sprintf("%.6x", sha256.Sum256(text))
}
