package command

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"coup/cluster"
	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/command/testbed"
	"coup/internal/run/runner"
)

func (a *app) newDoctor() *cobra.Command {
	var asJSON bool
	var only string
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Check this machine, and the client and settings of your system",
		Long: `Report which environments work on this machine. With --system or a ./coup.toml, also start a cluster
of that system, try each request at each node, restart a node, and add and remove a member. Each check
gets one line, and a failed one names the key or method to change.`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			t := a.terminal(os.Stdout)
			t.Out = cmd.OutOrStdout()
			if asJSON {
				t = a.terminal(os.Stderr)
			}
			var found diagnosis
			if testbed.Entered() {
				_ = json.Unmarshal([]byte(os.Getenv(diagnosisVariable)), &found) // the first process has printed it
			}
			// The user may ask about other machines or servers without wanting to start anything there.
			elsewhere, system := a.NamesPods() || a.Endpoints.Given(), ""
			if !a.Endpoints.Given() {
				system, a.Endpoints.SystemFile = a.Endpoints.SystemFile, ""
			}
			if !elsewhere && !cmd.Flags().Changed("hosts") && only != testbed.Simulator {
				system = cmp.Or(system, a.defaultSystem())
			} else if system != "" && (elsewhere || only == testbed.Simulator) {
				return cli.Usagef("--system: doctor checks only nodes that it starts: use coup run --faults none")
			}
			if testbed.Entered() {
				return a.examineSystem(cmd, t, system, only, found, asJSON)
			}
			tried, err := a.OnlyEnvironment(only, a.ReachableEnvironments())
			if err != nil {
				return err
			}
			if err := a.checkEndpointFiles(); err != nil {
				return cli.Usage(err)
			}
			a.Pods.NoWait = true
			testbed.ForgetCapabilities()
			usable := false
			for _, e := range tried {
				t.Step(runner.Step{Name: "try " + e.Name, State: runner.StepBegan})
				capabilities := e.Capabilities(cmd.Context())
				works := diagnose(t, e.Name, capabilities)
				found.Environments = append(found.Environments, diagnosed{e.Name, works, capabilities})
				usable = works && (testbed.Real(e) || len(tried) == 1) || usable
			}
			if system != "" && usable {
				return a.examineSystem(cmd, t, system, only, found, asJSON)
			}
			if only != "" || elsewhere { // the question is not about the default system
				return concludeDiagnosis(found, usable, asJSON)
			}
			tested, err := a.FindSystem(a.OwnName())
			if err != nil {
				return err
			}
			t.Step(runner.Step{Name: "look for " + tested.Name(), State: runner.StepBegan})
			path, err := tested.Program(cmd.Context(), "")
			if found.System, found.Program = tested.Name(), path; err != nil {
				found.Missing = err.Error()
			}
			if asJSON {
				if err := cli.PrintJSON(found); err != nil {
					return err
				}
			}
			if err != nil {
				t.Printf("%s\n  %s %v\n", tested.Name(), t.Paint(terminal.Red, "✗"), err)
			} else {
				t.Printf("%s\n  %s %s\n", tested.Name(), t.Paint(terminal.Green, "✓"), path)
			}
			if !usable {
				return fmt.Errorf("real nodes cannot run here (tried %s): apply one of the remedies above, or use --env %s",
					testbed.Names(testbed.Real), testbed.Simulator)
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&only, "env", "", "check only this environment: "+testbed.Names(testbed.Any))
	a.bindHosts(cmd.Flags())
	a.bindPods(cmd.Flags())
	a.bindEndpointFiles(cmd.Flags())
	cmd.Flags().Lookup("system").Usage = "the system `file` to check (default: ./coup.toml, if it exists)"
	cmd.Flags().StringVar(&a.Endpoints.FaultsFile, "faults-file", "", faultsFileUsage)
	a.bindDiskHelper(cmd.Flags())
	cmd.Flags().BoolVar(&asJSON, "json", false, cli.JSONUsage)
	return cmd
}

// concludeDiagnosis ends the check of a single environment.
func concludeDiagnosis(found diagnosis, usable, asJSON bool) error {
	if asJSON {
		if err := cli.PrintJSON(found); err != nil {
			return err
		}
	}
	if !usable {
		return fmt.Errorf("%s cannot be used: apply the remedies above", found.Environments[0].Name)
	}
	return nil
}

// diagnosis is what `coup doctor --json` prints.
type diagnosis struct {
	Environments []diagnosed `json:"environments"`
	System       string      `json:"system"`            // the default system under test
	Program      string      `json:"program,omitempty"` // path of its binary
	Missing      string      `json:"missing,omitempty"` // why no binary was found
	// Checks holds the results of the system's requests. It is empty unless the user has a system.
	Checks []cluster.Capability `json:"checks,omitempty"`
}

type diagnosed struct {
	Name         string               `json:"name"`
	Usable       bool                 `json:"usable"`
	Capabilities []cluster.Capability `json:"capabilities"`
}

// diagnose prints an environment's requirements and whether each is met. It reports whether the environment is usable.
func diagnose(t *terminal.Terminal, name string, capabilities []cluster.Capability) bool {
	usable := len(capabilities) > 0
	for _, c := range capabilities {
		usable = usable && (c.OK || c.Optional)
	}
	state := t.Paint(terminal.Green, "usable")
	if !usable {
		state = t.Paint(terminal.Red, "not usable")
	}
	t.Printf("%s: %s\n", t.Paint(terminal.Bold, name), state)
	for _, c := range capabilities {
		mark := t.Paint(terminal.Green, "✓")
		switch {
		case !c.OK && c.Optional:
			mark = t.Paint(terminal.Dim, "-")
		case !c.OK:
			mark = t.Paint(terminal.Red, "✗")
		}
		t.Printf("  %s %-24s %s\n", mark, c.Name, c.Detail)
		if c.Remedy != "" {
			t.Printf("    %-24s %s\n", "", t.Paint(terminal.Yellow, "remedy: "+c.Remedy))
		}
	}
	return usable
}
