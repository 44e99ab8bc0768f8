package command

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/campaign/batch"
	"coup/internal/campaign/knownbugs"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/systems"
	"coup/systems/file"
)

const root = "../.."

// manual returns the text of the pages about testing. The node's pages are tested with the node.
func manual(t *testing.T) (text string) {
	t.Helper()
	var pages []string
	for _, dir := range []string{"docs", "docs/guides", "docs/reference", "docs/design"} {
		found, err := filepath.Glob(root + "/" + dir + "/*.md")
		require.NoError(t, err)
		pages = append(pages, found...)
	}
	pages = slices.DeleteFunc(pages, func(page string) bool { return filepath.Base(page) == "cli.md" }) // generated
	for _, page := range append(pages, root+"/README.md", root+"/docs/node/simulator.md", root+"/docs/node/shrinking.md",
		root+"/docs/node/explore.md") {
		content, err := os.ReadFile(page)
		require.NoError(t, err)
		text += string(content) + "\n"
	}
	for _, bug := range knownbugs.All() { // the commands behind the track record
		text += "    coup run " + bug.Run + "\n    coup run " + bug.Control + "\n"
	}
	return text
}

// Catches a page that uses a command, a flag or a fault that does not exist.
func TestCommandsInDocsAreUpToDate(t *testing.T) {
	t.Parallel()
	text := strings.NewReplacer("\\\n", "", " -run ", " --run ").Replace(manual(t)) // execute accepts both forms
	text = strings.ReplaceAll(text, "script=examples/", "script="+root+"/examples/")
	commands := regexp.MustCompile(`(?m)^    (?:\$ )?(?:bin/)?coup ([a-z].*?)(?: \|\| .*| > [a-z]\S*)?$`).
		FindAllStringSubmatch(text, -1)
	require.Greater(t, len(commands), 60)
	for _, c := range commands {
		words, err := exec.Command("sh", "-c", `printf '%s\n' `+c[1]).Output() // without the comment
		require.NoError(t, err, c[0])
		all, _ := testApp().newRoot()
		command, rest, err := all.Find(strings.Split(strings.TrimSpace(string(words)), "\n"))
		require.NoError(t, err, c[0])
		require.True(t, command.HasParent(), c[0])
		require.NoError(t, command.ParseFlags(rest), c[0])
		require.NoError(t, command.ValidateArgs(command.Flags().Args()), c[0])
		if faults := command.Flags().Lookup("faults"); faults != nil && !strings.Contains(c[0], "sentinel") {
			var own []nemesis.Fault
			if name := command.Flags().Lookup("system"); name != nil {
				if system, err := testApp().FindSystem(name.Value.String()); err == nil { // not one of the reader's files
					own = systems.Faults(system)
				}
			}
			_, err := catalogue.Choose(faults.Value.String(), own...)
			require.NoError(t, err, c[0])
		}
	}
}

// Catches a page that shows a file which coup rejects.
func TestFilesInDocsAreUpToDate(t *testing.T) {
	t.Parallel()
	files := regexp.MustCompile("(?s)```toml\n(.*?)```").FindAllStringSubmatch(manual(t), -1)
	require.Greater(t, len(files), 5)
	for _, f := range files {
		text := f[1]
		if strings.Contains(text, "[[cells]]") {
			_, err := batch.Read("profile", []byte(text))
			require.NoError(t, err, text)
			continue
		}
		path := filepath.Join(t.TempDir(), "store.toml")
		endpoints := file.EndpointAccess{Name: "db", Workloads: []string{"set"},
			Endpoints: &cluster.Endpoints{Writers: []string{"postgresql://127.0.0.1/db"}}}
		if strings.HasPrefix(text, "# failover.toml") { // a faults file for endpoints
			system, err := file.ReadForEndpoints("", endpoints)
			require.NoError(t, err)
			_, err = system.DefineFaults([]byte(text), path)
			require.NoError(t, err, text)
			continue
		} else if strings.HasPrefix(text, "# managed.toml") { // a system file for endpoints
			require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
			_, err := file.ReadForEndpoints(path, endpoints)
			require.NoError(t, err, text)
			continue
		}
		if !regexp.MustCompile(`(?m)^(client|\[sql\])`).MatchString(text) { // a page may show only part of a file
			text = "client = [\"client\"]\n" + text
		}
		if !regexp.MustCompile(`(?m)^(start|unit|image|project)`).MatchString(text) {
			text = "start = [\"store\"]\n" + text
		}
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
		_, err := file.Read(path)
		require.NoError(t, err, text)
	}
}

// follow runs the steps in the paragraphs of a page that contain word, as a reader would, with a temporary directory in
// place of /tmp. Each run must have the result that the page states.
func follow(t *testing.T, word, environment string, instead ...string) {
	t.Helper()
	if testing.Short() {
		t.Skip("starts real clusters")
	}
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("no Python: ", err)
	}
	script, runs := "set -ex\ngo build -o /tmp/bin/ ./cmd/...\nPATH=/tmp/bin:$PATH\n", 0
	for _, paragraph := range regexp.MustCompile(`(?m)(?:^    .*\n)+`).FindAllString(manual(t), -1) {
		if !strings.Contains(paragraph, "/tmp/"+word) {
			continue
		}
		for line := range strings.Lines(paragraph) {
			command, verdict, reported := strings.Cut(strings.TrimSpace(line), "#")
			if reported {
				runs++
				code := map[string]string{"PASS": "0", "VIOLATION": "1"}[strings.TrimSpace(verdict)]
				require.NotEmpty(t, code, line)
				if code == "0" {
					command += " --warm-up 2s --interval 5s --duration 12s" // long enough for this test
				} else {
					command += " --stop-at-violation"
				}
				command = "code=0; " + command + " --env " + environment + " || code=$?; [ $code = " + code + " ]"
			}
			script += command + "\n"
		}
	}
	require.GreaterOrEqual(t, runs, 2)
	script = strings.NewReplacer(append(instead, "/tmp/", t.TempDir()+"/")...).Replace(script)
	shell := exec.CommandContext(t.Context(), "sh", "-c", script)
	shell.Dir, shell.Env = root, append(os.Environ(), "CGO_ENABLED=0")
	out, err := shell.CombinedOutput()
	require.NoError(t, err, string(out))
}

// Catches instructions that do not work, a correct store that fails, and a faulty one that passes.
func TestTheStoresOfPagesInNamespaces(t *testing.T) { follow(t, "stores", "netns") }

// Catches a script that is rejected because Docker is also available.
func TestAScriptRunsInNamespaces(t *testing.T) {
	dir := t.TempDir()
	program := filepath.Join(dir, "coup")
	out, err := exec.Command("go", "build", "-C", root, "-o", program, "./cmd/coup").CombinedOutput()
	require.NoError(t, err, string(out))
	for script, text := range map[string]string{"server.sh": "sleep 9",
		"client.sh": `while read asked; do echo '{"result":"ok"}'; done`} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, script), []byte("#!/bin/sh\n"+text+"\n"), 0o755))
	}
	path := filepath.Join(dir, "store.toml")
	require.NoError(t, os.WriteFile(path, []byte(`start = ["./server.sh"]`+"\n"+`client = ["./client.sh"]`), 0o644))
	out, err = exec.Command(program, "run", "--system", path, "--dry-run").CombinedOutput()
	if strings.Contains(string(out), "namespaces: ") {
		t.Skip(string(out))
	}
	require.NoError(t, err, string(out))
	require.Contains(t, string(out), "--env netns")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "client.sh"), []byte("#!/bin/sh\n"), 0o755))
	out, err = exec.Command(program, "run", "--system", path, "--dry-run").CombinedOutput()
	require.NoError(t, err, "a dry run has no use for the client")
	require.Contains(t, string(out), "A real run would stop here")
	out, err = exec.Command(program, "run", "--system", path).CombinedOutput()
	require.Error(t, err, string(out))
}
