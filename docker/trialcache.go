package docker

import (
	"encoding/json"
	"fmt"
	"os"
	"sync"

	"coup/cluster"
	"coup/internal/process"
)

// trialResults holds the capabilities that trials have found, by trialKey.
var trialResults = struct {
	sync.Mutex
	found map[string][]cluster.Capability
}{found: inheritedTrials()}

// trialVariable passes the result of a trial to the coup processes that this one starts. Each cluster of a run would
// otherwise spend seconds on its own trial.
const trialVariable = "COUP_DOCKER_TRIAL"

// trialKey returns what the result of a trial depends on.
func (e Environment) trialKey(program string) string {
	return fmt.Sprintf("%s %t %s %s", program, e.DiskHelper, os.Getenv("DOCKER_HOST"), os.Getenv("DOCKER_CONTEXT"))
}

func inheritedTrials() map[string][]cluster.Capability {
	var found map[string][]cluster.Capability
	err := json.Unmarshal([]byte(os.Getenv(trialVariable)), &found)
	if err != nil || found == nil || os.Getenv(process.ChildVariable) == "" {
		return map[string][]cluster.Capability{}
	}
	return found
}

// shareTrial makes child processes inherit the result of a successful trial.
func shareTrial(key string, found []cluster.Capability) {
	text, err := json.Marshal(map[string][]cluster.Capability{key: found})
	if err == nil && cluster.RequireCapabilities(found) == nil {
		_ = os.Setenv(trialVariable, string(text)) // without it, they repeat the trial
	}
}
