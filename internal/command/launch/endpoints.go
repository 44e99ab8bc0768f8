package launch

import (
	"errors"
	"fmt"
	"os"

	"coup/internal/campaign/replay"
	"coup/internal/command/testbed"
	"coup/internal/format"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/internal/secret"
)

// commandLine returns the command line to record.
func (r *Run) commandLine() []string {
	if r.Options.Endpoints == nil {
		return os.Args
	}
	return format.Texts(os.Args, secret.Scrub)
}

// useGivenEndpoints adapts the options of the recorded run in dir to the endpoints on the command line. coup never
// connects to a server because a file names it.
func useGivenEndpoints(on *testbed.Testbed, o *runner.Options, dir string) error {
	switch given := on.Endpoints.Given(); {
	case o.Endpoints == nil && given:
		return errors.New("it did not test endpoints: omit --endpoints")
	case o.Endpoints == nil:
		return nil
	case !given:
		info, _ := rundir.LoadInfo(dir) // the caller has read it before
		return fmt.Errorf("coup connects only to endpoints that you name. The run had%s", rundir.EndpointFlags(info.Endpoints))
	}
	if err := on.CheckEndpoints(""); err != nil {
		return err
	}
	if path := o.Endpoints.FaultsFile; path != "" {
		on.Endpoints.FaultsFile = replay.Locate(path, dir)
	}
	o.Nodes, o.Endpoints.Writers, o.Endpoints.Readers = len(on.Endpoints.Writers)+len(on.Endpoints.Readers),
		on.Endpoints.Writers, on.Endpoints.Readers
	return nil
}
