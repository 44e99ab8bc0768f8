package command

import (
	"fmt"
	"os"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"coup/cluster/netns"
)

// testApp returns the state of a program that is called "coup" and has no system of its own.
func testApp() *app { return newApp("coup", nil) }

// execute runs a command line in this process and returns its exit code.
func execute(args []string) int { return testApp().execute(args) }

func TestMain(m *testing.M) {
	netns.Init() // a probe of namespaces starts this program again, which must not run the tests there
	testscript.Main(m, map[string]func(){
		"coup":                func() { os.Exit(guardExitCode(func() int { return execute(os.Args[1:]) })) },
		"coup-with-own-set":   mainWithOwnSet,
		"coup-with-idle-cpus": mainWithIdleCPUs,
		// A static executable that is not a node.
		"raftnode": func() { os.Exit(7) },
	})
}

// Catches an invalid command line that starts a run, one that is rejected with the wrong exit code, and an error that
// does not say what to do.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir:             "testdata/script",
		ContinueOnError: true,
		Setup: func(env *testscript.Env) error {
			env.Setenv("NO_COLOR", "1")
			env.Setenv("COUP_SEED", os.Getenv("COUP_SEED"))
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			// code N COMMAND...: the exit code must be N.
			"code": func(ts *testscript.TestScript, _ bool, args []string) {
				err := ts.Exec(args[1], args[2:]...)
				got := "0"
				if exit, ok := err.(interface{ ExitCode() int }); ok {
					got = fmt.Sprint(exit.ExitCode())
				}
				if got != args[0] {
					ts.Fatalf("exit code %s, want %s", got, args[0])
				}
			},
		},
	})
}
